import AdminAPI
import ArgumentParser
import CommandSupport
import Testing

@testable import NodeSettings
@testable import triolet

struct KeyTextTests {
    private let user = KeyReport.User(id: "alice-id", name: "alice", account: "000000000001")

    private var key: KeyReport {
        KeyReport(id: "TRIO1", name: "laptop", user: self.user, source: .cluster, created: 1_700_000_000.5)
    }

    @Test("The table of keys has no secrets")
    func table() {
        let root = KeyReport(id: "ROOT", name: "", user: self.user, source: .root)
        #expect(
            TextTable.lines(KeyText.table([root, self.key])) == [
                "key    name    user   from      created               expires",
                "ROOT   -       alice  root key  -                     -",
                "TRIO1  laptop  alice  cluster   2023-11-14T22:13:20Z  -",
            ]
        )
        #expect(KeyText.lines(root).last == "may:      everything")
    }

    @Test("A grant is one line with user, bucket and permissions")
    func grant() {
        var grant = GrantReport(bucket: "photos", user: self.user, read: true, write: true, owner: false)
        #expect(KeyText.line(grant) == "alice on photos: read, write")
        (grant.read, grant.write, grant.user.name) = (false, false, "")
        #expect(KeyText.line(grant) == "alice-id on photos: nothing granted")
    }

    @Test("The output for a new key has the secret and says that it is not shown again")
    func new() {
        let lines = KeyText.lines(NewKey(key: self.key, secretKey: "s3cret"))
        #expect(lines.contains("secret key:  s3cret"))
        #expect(lines.contains { $0.contains("not shown again") })
    }

    @Test("The output for a bucket has its owner and its grants")
    func bucket() {
        var report = BucketReport(
            name: "photos",
            created: 1_700_000_000,
            owner: .init(id: "gone", name: "", account: ""),
            versioning: "never",
            settings: []
        )
        report.grants = [GrantReport(bucket: "photos", user: self.user, read: false, write: false, owner: true)]
        let lines = BucketText.lines(report)
        #expect(lines.contains("owner:       gone") && lines.contains("settings:    none"))
        #expect(lines.last == "grant:       alice on photos: owner")
    }

    @Test(
        "Missing and contradictory arguments are errors before a request is sent",
        arguments: [
            ["key", "grant", "TRIO1", "photos"], ["key", "grant", "TRIO1", "--read"],
            ["key", "create", "--access-key", "AKIA1"], ["key", "delete"], ["bucket", "create"],
        ]
    )
    func usage(arguments: [String]) {
        #expect(throws: (any Error).self) { try Triolet.parseAsRoot(arguments) }
    }

    @Test("Deletions need --yes", arguments: ["key", "bucket"])
    func confirmation(noun: String) async throws {
        var command = try Triolet.parseAsRoot([noun, "delete", "TRIO1"])
        do {
            if var command = command as? any AsyncParsableCommand {
                try await command.run()
            } else {
                try command.run()
            }
            Issue.record("It was deleted.")
        } catch let failure as Failure {
            #expect(failure.kind == .usage && failure.description.contains("--yes"))
        }
    }
}
