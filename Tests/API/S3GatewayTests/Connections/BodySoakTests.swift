import HTTPServer
import S3Gateway
import S3Protocol
import TestSupport
import Testing

@Suite(.sockets, .soak)
struct BodySoakTests {
    @Test("A body at the minimum rate is accepted")
    func patientBody() async throws {
        var settings = S3Settings()
        settings.limits.bodyWindow = .seconds(1)
        settings.limits.bodyRate = 1
        try await TestServer.run(settings) { server in
            let head = try server.head("PUT", "/dst/slow", payload: .unsigned, length: 300)
            try await RawConnection.with(port: server.port) { connection in
                try await connection.send(head)
                // Longer than one window.
                for _ in 0..<300 {
                    try await connection.send("a")
                    try await Task.sleep(for: .milliseconds(5))
                }
                #expect(try await connection.response().status == 200)
            }
        }
    }
}
