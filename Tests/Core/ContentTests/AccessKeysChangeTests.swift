import Content
import Register
import StoreModel
import Testing

struct AccessKeysChangeTests {
    private static let ballot = Ballot(round: 9, node: 0, incarnation: 1, sequence: 0)
    private static let alice = KeyUser(id: "a1", name: "alice", account: "000000000001")

    private static func key(_ id: String, _ user: KeyUser = alice) -> AccessKey {
        AccessKey(id: id, secret: SecretText("long-enough"), user: user)
    }

    /// A register, whose clock stands still.
    private final class Subject {
        var body: [UInt8]?
        var format = ClusterFormat.newest

        var identities: Identities {
            get throws { try AccessKeysRecord(body: self.body).identities }
        }

        @discardableResult
        func refusal(_ edit: @escaping AccessKeysChange.Edit) throws -> AccessKeysChange.Refusal? {
            let value = RegisterValue(changeNumber: 1, recentOperations: [], body: self.body, hasGarbage: false)
            let change = AccessKeysChange(at: HybridTime(microseconds: 7), format: self.format, edit: edit)
            switch try change.apply(to: value, ballot: AccessKeysChangeTests.ballot) {
            case .write(let body, _, _, _, _): self.body = body
            case .keep(.failure(let error)): return error as? AccessKeysChange.Refusal
            case .keep, .retry: break
            }
            return nil
        }
    }

    private let register = Subject()

    @Test("A key is created once, and deleting the last one leaves no record")
    func life() throws {
        #expect(try self.register.refusal { $0.keys += [Self.key("AKIA2"), Self.key("AKIA1")] } == nil)
        #expect(try AccessKeysRecord(body: self.register.body).keys.map(\.id) == ["AKIA1", "AKIA2"])
        #expect(try self.register.refusal { $0.keys.append(Self.key("AKIA1")) } == .idTaken("AKIA1"))
        try self.register.refusal { $0.keys = [] }
        #expect(self.register.body == nil)
    }

    @Test(
        "Names and ids belong to one user each, and so do the accounts of keys",
        arguments: [
            KeyUser(id: "a2", name: "alice", account: "000000000009"),
            KeyUser(id: "a1", name: "mallory", account: "000000000009"),
            KeyUser(id: "a2", name: "mallory", account: "000000000001"),
        ]
    )
    func users(other: KeyUser) throws {
        try self.register.refusal { $0.keys = [Self.key("AKIA1")] }
        #expect(try self.register.refusal { $0.keys.append(Self.key("AKIA2", other)) } == .userDiffers(Self.alice))
        #expect(
            try self.register.refusal { $0.identities.users[other.name] = UserRecord(other) }
                == (other.account == Self.alice.account ? nil : .userDiffers(Self.alice))
        )
    }

    @Test("There are at most 1,000 keys")
    func bound() throws {
        #expect(
            try self.register.refusal {
                $0.keys = (0..<Limit.accessKeys).map { Self.key("KEY\($0)") }
            } == nil
        )
        #expect(try self.register.refusal { $0.keys.append(Self.key("AKIA1")) } == .tooManyKeys)
    }

    @Test("A full record takes no further user, but one can still be disabled")
    func full() throws {
        let text = String(repeating: " ", count: Limit.identityBytes - 40)
        #expect(try self.register.refusal { $0.identities.policies["p"] = StoredPolicy(text) } == nil)
        for isDisabled in [false, true] {
            let refusal = try self.register.refusal {
                $0.identities.users["alice"] = UserRecord(Self.alice)
                $0.identities.users["alice"]?.isDisabled = isDisabled
            }
            #expect(refusal == (isDisabled ? nil : .tooLarge))
        }
    }

    @Test("While a node runs release 0.2.0 the record keeps version 1, and takes no restriction")
    func olderRelease() throws {
        self.register.format = .first
        try self.register.refusal { $0.keys = [Self.key("AKIA1")] }
        #expect(try self.register.refusal { $0.keys[0].expiry = 1 } == .olderRelease)
        #expect(try self.register.refusal { $0.keys[0].policy = .readWrite } == .olderRelease)
        #expect(try self.register.refusal { $0.identities.groups["g"] = GroupRecord() } == .olderRelease)
        #expect(self.register.body?.first == 1)
    }

    @Test("An epoch grows with each change of status or trust, also if the clock stands still")
    func epochs() throws {
        let edits: [AccessKeysChange.Edit] = [
            {
                $0.identities.users["alice"] = UserRecord(Self.alice)
                $0.identities.issuers["i"] = IssuerRecord(url: "https://a")
                $0.identities.roles["r"] = RoleRecord(trust: RoleTrust(issuer: "i", audience: "a", conditions: []))
            },
            { $0.identities.users["alice"]?.isDisabled = true },
            { $0.identities.users["alice"] = UserRecord(Self.alice) },
            { $0.identities.roles["r"]?.policies = ["readonly"] },
            { $0.identities.roles["r"]?.trust.conditions = ["sub=b"] },
            { $0.identities.roles["r"]?.isDisabled = true },
            { $0.identities.issuers["i"] = IssuerRecord(url: "https://b") },
        ]
        let epochs = try edits.map { edit in
            try self.register.refusal(edit)
            return try [self.register.identities.users["alice"]?.epoch, self.register.identities.roles["r"]?.epoch]
        }
        #expect(epochs == [[0, 7], [7, 7], [8, 7], [8, 7], [8, 8], [8, 9], [8, 10]])
    }
}
