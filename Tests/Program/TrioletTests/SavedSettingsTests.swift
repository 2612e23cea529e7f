import CommandSupport
import TestSupport
import Testing

@testable import NodeSettings

/// Settings as templates, here-documents and editors write them.
struct SavedSettingsTests {
    private let directory: TemporaryDirectory

    init() throws { self.directory = try TemporaryDirectory() }

    private func load(_ yaml: String, _ environment: [String: String] = [:]) throws -> NodeConfiguration {
        try NodeConfiguration.load(environment: environment, file: self.directory.file("triolet.yaml", yaml))
    }

    private func error(_ yaml: String, _ environment: [String: String] = [:]) -> String {
        #expect(throws: ConfigurationError.self) { try self.load(yaml, environment) }?.description ?? ""
    }

    @Test("Null is no value, and a section may have only comments")
    func nulls() throws {
        let token = try self.directory.file("token", "from-the-file\n")
        let loaded = try self.load(
            "admin: {token: null, token_file: \(token)}\nlog:\n  audit_file: ~\nconsole:\n#  listen: none\nbuckets:\n"
        )
        #expect(loaded.admin.token == Secret("from-the-file"))
        #expect(loaded.log.auditFile == nil)
        #expect(try self.load("admin: {token: null}").admin.token == nil)
        #expect(try self.load("node: {name: 'null'}").node.name == "null")
        #expect(self.error("admin: {tokn: null}").contains("unknown setting admin.tokn"))
    }

    @Test(
        "What a template leaves for a missing value is no secret",
        arguments: ["null", "None", "<no value>", "${TOKEN}", "$ADMIN_TOKEN", "$(cat token)", "{{ .Values.token }}"]
    )
    func placeholders(text: String) throws {
        let file = try self.directory.file("token", text + "\n")
        #expect(self.error("admin: {token_file: \(file)}").contains("\(file) is a placeholder"))
        #expect(self.error("admin: {token: '\(text)'}").contains("is a placeholder"))
        #expect(self.error("", ["TRIOLET_PEER_SECRET": text]).contains("TRIOLET_PEER_SECRET is a placeholder"))
        #expect(try self.load("admin: {token: 'a\(text)'}").admin.token == Secret("a" + text))
    }

    @Test("A token that no header can carry is refused")
    func tokenWithLines() {
        #expect(self.error("admin:\n  token: |\n    one\n    two\n").contains("admin.token has several lines"))
    }

    @Test("A Boolean may have capitals, and a secret keeps them")
    func capitals() throws {
        let loaded = try self.load("s3: {signature_v2: True, minio_admin: TRUE}\nadmin: {token: True}")
        #expect(loaded.s3.acceptsSignatureV2 && loaded.s3.answersMinIOAdmin)
        #expect(loaded.admin.token == Secret("True"))
    }

    @Test("A secret ends before its line break, and a path with one is refused")
    func lineBreaks() throws {
        for loaded in [
            try self.load("admin:\n  token: |\n    the token\n"),
            try self.load("", ["TRIOLET_ADMIN_TOKEN": "the token\r"]),
        ] {
            #expect(loaded.admin.token == Secret("the token"))
            #expect(loaded.startupLog.contains { $0.message.contains("another secret") })
        }
        #expect(self.error("", ["TRIOLET_NODE_DATA": "/data\r"]).contains("line break"))
        #expect(self.error("", ["TRIOLET_ADMIN_TOKEN": "\n"]).contains("is empty"))
    }

    @Test(
        "A secret is the first line of its file, with a warning where an earlier release has read more",
        arguments: [
            ("the token", false), ("\nthe token \nnote\n", false), ("the token\r\n\r\n", false),
            ("\u{FEFF}the token\n", true), ("the token\r\nnote\r\n", true),
        ]
    )
    func secretFiles(text: String, warns: Bool) throws {
        let loaded = try self.load("admin: {token_file: \(try self.directory.file("token", text))}")
        #expect(loaded.admin.token == Secret("the token"))
        #expect(loaded.startupLog.contains { $0.message.contains("another secret") } == warns)
    }

    @Test("An error has the line of its file, and a valid example")
    func errors() {
        let text = self.error(
            "# sizes\nnode:\n  capacity: 1,5TB\ntuning:\n  scrub_period: 1M\ns3:\n  domains: [a.b:9000]\n"
        )
        for part in [
            "line 3", "for example 1.5TB", "line 5", "for example 1h30m", "line 7", "without a scheme or a port",
        ] {
            #expect(text.contains(part), "\(part) in \(text)")
        }
        #expect(self.error("node:\n  name: a\nnode.name: b\n").contains("lines 2 and 3"))
    }

    @Test("The users file refuses a field that it does not know, and does not show it")
    func users() {
        let key = "{access_key: anna, secret_key: secret-of-anna}"
        for (text, line) in [
            ("users:\n- name: anna\n  disabled: true\n  keys: [\(key)]\n", 3), ("users: []\ngroups: []\n", 2),
            ("users:\n- name: anna\n  keys: [{access_key: anna, secret_key: secret-of,disabled}]\n", 3),
        ] {
            let error = #expect(throws: SecretFile.Refused.self) { try UsersFile(parsing: text, "users.yaml") }
            #expect(error?.description.contains("line \(line): unknown field") == true)
            #expect(error?.description.contains("disabled") == false)
        }
    }
}
