import CommandSupport
import Foundation
import TestSupport
import Testing

@testable import NodeSettings
@testable import triolet

struct UsersFileTests {
    private static let key = "keys: [{ access_key: AKIA, secret_key: long-enough }]"

    private static func error(_ text: String) -> String? {
        do throws(SecretFile.Refused) {
            _ = try UsersFile(parsing: text, "users.yaml")
            return nil
        } catch { return error.description }
    }

    @Test("Ids and accounts of users are given or derived from their names")
    func users() throws {
        let text = """
            users:
              - { name: alice, \(Self.key) }
              - name: bob
                id: bobs-canonical-id
                account: "123456789012"
                email: bob@example.com
                keys:
                  - { access_key: AKIABOB1, secret_key: long-enough-1 }
                  - { access_key: AKIABOB2, secret_key: long-enough-2 }
            """
        let users = try UsersFile(parsing: text, "users.yaml").users
        try #require(users.count == 2)
        #expect(users[0].id.utf8.count == 64 && users[0].account.utf8.count == 12)
        #expect(users[1].id == "bobs-canonical-id" && users[1].keys.count == 2)
        #expect(users[1].email == "bob@example.com" && users[0].email == nil)
        #expect(try UsersFile(parsing: text, "users.yaml").users == users)
    }

    @Test(
        "Errors name the problem and contain no secret",
        arguments: [
            ("users: [{ name: a }]", "no access key"), ("", "missing users"), ("people: []", "valid: users"),
            ("users: [{ name: a, keys: [] }]", "no access key"), (": [", "no valid YAML"),
            ("users: [{ name: '', KEY }]", "line 1: missing name"),
            ("users: [{ name: a, account: '12', KEY }]", "12 digits"),
            ("users: [{ name: a, id: anonymous, KEY }]", "printable"),
            ("users: [{ name: a, keys: [{ access_key: AKIA, secret_key: secret }] }]", "at least 8"),
            ("users: [{ name: a, KEY }, { name: a, KEY }]", "duplicate name a"),
            ("users: [{ name: a, KEY }, { name: b, KEY }]", "duplicate access key AKIA"),
        ]
    )
    func refused(text: String, error: String) throws {
        let text = text.replacing("KEY", with: Self.key)
        let found = try #require(Self.error(text))
        #expect(found.contains(error), "\(found)")
        #expect(!found.contains("long-enough") && !found.contains("secret:"))
    }

    @Test("A file that all users can read is refused")
    func permissions() throws {
        let directory = try TemporaryDirectory()
        let file = try directory.file("users.yaml", "users: [{ name: a, \(Self.key) }]")
        _ = try NodeConfiguration.load(flags: ["--users-file", file], environment: [:])
        try FileManager.default.setAttributes([.posixPermissions: NSNumber(value: 0o644)], ofItemAtPath: file)
        #expect(throws: ConfigurationError.self) {
            _ = try NodeConfiguration.load(flags: ["--users-file", file], environment: [:])
        }
    }
}
