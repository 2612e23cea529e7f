import CommandSupport
import TestSupport
import Testing

@testable import NodeSettings
@testable import triolet

struct NodeTokenTests {
    private let directory: TemporaryDirectory

    init() throws { self.directory = try TemporaryDirectory() }

    private func address(_ text: String) throws -> SocketName { try #require(SocketName(text)) }

    @Test("Commands on a node's machine use the token of its settings, for this node only")
    func fromSettings() throws {
        let secret = try self.directory.file("admin.token", "t0ken\n")
        let settings = try self.directory.file(
            "triolet.yaml",
            "admin: { listen: \"10.0.0.1:7331\", token_file: \(secret) }\n"
        )
        for (address, expected) in [
            ("127.0.0.1:7331", "t0ken"), ("localhost:7331", "t0ken"), ("[::1]:7331", "t0ken"),
            ("10.0.0.1:7331", "t0ken"), ("10.0.0.2:7331", nil), ("127.0.0.1.example:7331", nil),
        ] {
            let address = try self.address(address)
            let standard = NodeToken(for: address, environment: [:], file: settings)
            #expect(standard.text == expected, "\(address)")
            let named = NodeToken(for: address, environment: ["TRIOLET_CONFIG": settings])
            #expect(named.text == expected, "\(address)")
        }
    }

    @Test("A node that does not listen on the loopback interface has its generated token in its data directory")
    func generated() throws {
        let file = try self.directory.file("admin_token", "t0ken\n")
        let environment = [
            "TRIOLET_NODE_DATA": String(file.dropLast("/admin_token".count)), "TRIOLET_ADMIN_LISTEN": "10.0.0.1:7331",
        ]
        for (address, expected) in [("10.0.0.1:7331", "t0ken"), ("10.0.0.2:7331", nil), ("127.0.0.1:9999", nil)] {
            #expect(NodeToken(for: try self.address(address), environment: environment, file: "/none").text == expected)
        }
    }

    @Test("An unreadable token is an error, a missing one is not")
    func missing() throws {
        let address = try self.address("127.0.0.1:7331")
        let none = NodeToken(for: address, environment: [:], file: "/nonexistent")
        #expect(none.text == nil && none.error == nil)
        let environment = ["TRIOLET_ADMIN_TOKEN_FILE": "/nonexistent"]
        let lost = NodeToken(for: address, environment: environment, file: "/nonexistent")
        #expect(lost.text == nil && lost.error?.contains("cannot read /nonexistent") == true)
    }
}
