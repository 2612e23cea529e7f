import AdminAPI
import CommandSupport
import S3Gateway
import StoreModel
import Testing

@testable import AdminCore
@testable import Administration
@testable import NodeSettings
@testable import triolet

struct KeyRosterTests {
    private static func settings() throws -> KeyRoster.Settings {
        let text = """
            users:
              - name: alice
                id: alice-id
                keys: [{ access_key: FILE1, secret_key: long-enough }]
            """
        return KeyRoster.Settings(rootKey: "ROOTKEY", users: try UsersFile(parsing: text, "users.yaml").roster)
    }

    private static func key(_ id: String, _ user: String = "bob") -> AccessKey {
        let made = KeyUser.identity(of: user)
        return AccessKey(
            id: id,
            secret: SecretText("long-enough"),
            user: KeyUser(id: made.id, name: user, account: made.account),
            created: HybridTime(microseconds: 1_700_000_000_000_000)
        )
    }

    private static func roster(_ keys: [AccessKey] = []) throws -> KeyRoster {
        KeyRoster(try Self.settings(), AccessKeysRecord(keys))
    }

    private static func new(_ request: KeyRequest, _ keys: [AccessKey] = []) throws -> AccessKey {
        try Self.roster(keys).newKey(request, generated: ("TRIONEW", Secret("new-secret")))
    }

    private static func refusal(_ body: () throws -> Void) -> AdminError? {
        do { try body() } catch { return error as? AdminError }
        return nil
    }

    @Test("A new key has a new user, or the given one")
    func users() throws {
        let own = try Self.new(KeyRequest())
        #expect(own.id == "TRIONEW" && own.user.name == "TRIONEW")
        #expect(own.secret.revealed == "new-secret" && own.label.isEmpty)
        let named = try Self.new(KeyRequest(name: "backup"))
        #expect(named.user.name == "backup" && named.label == "backup")
        let carol = try Self.new(KeyRequest(user: "carol", name: "laptop"))
        let again = try Self.new(KeyRequest(user: "carol"), [Self.key("OTHER", "carol")])
        #expect(again.user == Self.key("OTHER", "carol").user)
        // Each user that is created under a name is another one.
        let next = try Self.new(KeyRequest(user: "carol"))
        #expect(
            carol.user.id.utf8.count == 64 && carol.user.id != next.user.id && carol.user.account != next.user.account
        )
        let filed = try Self.new(KeyRequest(user: "alice"))
        #expect(filed.user.id == "alice-id")
        let given = try Self.new(KeyRequest(accessKey: "AKIA1", secretKey: "given-secret"))
        #expect(given.id == "AKIA1" && given.secret.revealed == "given-secret")
    }

    @Test("Invalid keys are refused, and the errors contain no secret")
    func refused() throws {
        let keys = [Self.key("BOB1"), Self.key("BOB2")]
        let cases: [(KeyRequest, AdminError.Kind, String)] = [
            (KeyRequest(user: "root"), .invalid, "setting"), (KeyRequest(user: "a/b"), .invalid, "invalid user name"),
            (KeyRequest(user: "anonymous"), .invalid, "invalid user name"),
            (KeyRequest(name: "bob"), .conflict, "the user bob already exists"),
            (KeyRequest(accessKey: "AKIA1"), .invalid, "need each other"),
            (KeyRequest(accessKey: "A,B,C", secretKey: "given-secret"), .invalid, "access key: 3"),
            (KeyRequest(accessKey: "AKIA1", secretKey: "s3cret"), .invalid, "secret key: 8"),
            (KeyRequest(accessKey: "ROOTKEY", secretKey: "given-secret"), .conflict, "root key"),
            (KeyRequest(accessKey: "FILE1", secretKey: "given-secret"), .conflict, "users file"),
            (KeyRequest(accessKey: "BOB1", secretKey: "given-secret"), .conflict, "delete it"),
        ]
        for (request, kind, part) in cases {
            let refusal = Self.refusal { _ = try Self.new(request, keys) }
            #expect(refusal?.kind == kind, "\(part)")
            #expect(refusal?.message.contains(part) == true, "\(part)")
            #expect(refusal?.message.contains("given-secret") == false)
        }
    }

    @Test("A key is found by its id or by a unique prefix of four characters")
    func names() throws {
        let roster = try Self.roster([Self.key("TRIOAB12"), Self.key("TRIOAC34"), Self.key("ROOTKEY")])
        #expect(roster.keys.map(\.id) == ["ROOTKEY", "FILE1", "TRIOAB12", "TRIOAC34"])
        #expect(roster.keys.map(\.source) == [.root, .file, .cluster, .cluster])
        #expect(try roster.key("TRIOAB12").user.name == "bob")
        #expect(try roster.key("TRIOAC").id == "TRIOAC34")
        #expect(try roster.key("FILE").user.id == "alice-id")
        #expect(try roster.key("ROOT").source == .root)
        #expect(Self.refusal { _ = try roster.key("TRIOA") }?.kind == .conflict)
        #expect(Self.refusal { _ = try roster.key("FIL") }?.kind == .unknown)
        #expect(Self.refusal { _ = try roster.key("NONE") }?.kind == .unknown)
    }

    @Test("Canonical ids have the names of their users, also of those in the settings")
    func owners() throws {
        let roster = try Self.roster([Self.key("BOB1")])
        #expect(roster.user("").name == "root")
        #expect(roster.user("alice-id").name == "alice")
        #expect(roster.user(KeyUser.identity(of: "bob").id).name == "bob")
        #expect(roster.user("gone").name.isEmpty)
    }
}
