import Content
import Coordinator
import ObjectStore
import SimulatedRuntime
import StoreModel
import Testing

@testable import ClusterSupport

struct AccessKeyTests {
    private static func user(_ name: String) -> KeyUser {
        let account = String(repeating: "0", count: 9) + "\(100 + name.utf8.count)"
        return KeyUser(id: "id-of-\(name)", name: name, account: account)
    }

    private static func key(_ id: String, of user: KeyUser = user("alice")) -> AccessKey {
        AccessKey(id: id, secret: SecretText("secret-of-\(id)"), user: user)
    }

    @Test("An access key created or deleted through one node is visible through all")
    func everywhere() throws {
        try TestCluster.run { cluster in
            for node in cluster.nodes {
                #expect(try await node.coordinator.accessKeys().keys == [])
            }
            #expect(try await cluster[0].create(Self.key("AKIA2")))
            #expect(try await cluster[1].create(Self.key("AKIA1")))
            for node in cluster.nodes {
                let keys = try await node.coordinator.accessKeys().keys
                #expect(keys.map(\.id) == ["AKIA1", "AKIA2"])
                #expect(keys.map(\.secret.revealed) == ["secret-of-AKIA1", "secret-of-AKIA2"])
                #expect(keys.allSatisfy { $0.created.microseconds > 0 })
            }
            #expect(try await cluster[2].create(Self.key("AKIA1")) == false)
            #expect(try await cluster[2].deleteKey("AKIA1"))
            #expect(try await cluster[0].deleteKey("AKIA1") == false)
            for node in cluster.nodes {
                #expect(try await node.coordinator.accessKeys().keys.map(\.id) == ["AKIA2"])
            }
        }
    }

    @Test(
        "Of two concurrent creations of one access key, one succeeds; no other change is lost",
        arguments: UInt64(1)...20
    )
    func races(seed: UInt64) throws {
        try TestCluster.run(seed: seed) { cluster in
            let (alice, bob) = (Self.user("alice"), Self.user("bob"))
            async let first = cluster[0].create(Self.key("SAME", of: alice))
            async let second = cluster[1].create(Self.key("SAME", of: bob))
            async let third = cluster[2].create(Self.key("OTHER", of: bob))
            let outcomes = [try await first, try await second]
            #expect(try await third)
            #expect(outcomes.count { $0 == true } == 1)
            #expect(outcomes.count { $0 == false } == 1)
            let winner = outcomes[0] ? alice : bob
            for node in cluster.nodes {
                let keys = try await node.coordinator.accessKeys().keys
                #expect(keys.map(\.id) == ["OTHER", "SAME"])
                #expect(keys.map(\.user) == [bob, winner])
            }
        }
    }

    @Test("A policy is either attached or deleted, also if two nodes try both at once", arguments: UInt64(1)...10)
    func danglingPolicy(seed: UInt64) throws {
        try TestCluster.run(seed: seed) { cluster in
            try await cluster[0].changeAccessKeys {
                $0.identities.policies["deny"] = StoredPolicy("{}")
                $0.identities.users["alice"] = UserRecord(Self.user("alice"))
            }
            async let attached = try? cluster[1].changeAccessKeys {
                $0.identities.users["alice"]?.policies = ["deny"]
            }
            async let deleted = try? cluster[2].changeAccessKeys { $0.identities.policies = [:] }
            let succeeded = await [attached, deleted].map { $0 != nil }
            let identities = try await cluster[0].accessKeys().identities
            #expect(succeeded == [!identities.policies.isEmpty, identities.policies.isEmpty])
            #expect(identities.users["alice"]?.policies == Array(identities.policies.keys))
        }
    }

    @Test("Access keys survive the loss of a node; without a majority reading them fails")
    func loss() throws {
        try TestCluster.run { cluster in
            #expect(try await cluster[0].create(Self.key("AKIA1")))
            cluster.nodes[1].machine.crash()
            #expect(try await cluster[0].accessKeys().keys.map(\.id) == ["AKIA1"])
            #expect(try await cluster[2].create(Self.key("AKIA2")))
            cluster.nodes[2].machine.crash()
            let unread = await code { _ = try await cluster[0].accessKeys().keys }
            #expect(unread == .quorumUnavailable)
            let refused = await code { _ = try await cluster[0].deleteKey("AKIA1") }
            #expect(refused == .quorumUnavailable)
            let again = try await cluster.restarted(2)
            #expect(try await again[0].accessKeys().keys.map(\.id) == ["AKIA1", "AKIA2"])
        }
    }

    @Test("Reading all access keys takes one round trip, and creating one takes two")
    func cost() throws {
        try TestCluster.run(countsRoundTrips: true) { cluster in
            let made = try await cluster.roundTrips {
                _ = try await cluster[0].create(Self.key("AKIA1"))
            }
            #expect(made == 2)
            let read = try await cluster.roundTrips {
                _ = try await cluster[1].accessKeys().keys
            }
            #expect(read == 1)
        }
    }
}

extension Coordinator {
    /// Returns false if the id is taken.
    fileprivate func create(_ key: AccessKey) async throws -> Bool {
        do { try await self.changeAccessKeys { $0.keys.append(key) } } catch AccessKeysChange.Refusal.idTaken {
            return false
        }
        return true
    }

    /// Returns whether the key has existed.
    fileprivate func deleteKey(_ id: String) async throws -> Bool {
        try await self.changeAccessKeys { $0.keys.removeAll { $0.id == id } }.keys.contains {
            $0.id == id
        }
    }
}
