import HTTPServer
import Logging
import ObjectStore
import S3Gateway
import S3Protocol
import ServiceLifecycle
import TestSupport
import Testing

/// The server as a whole: logs and shutdown.
@Suite(.sockets)
struct ServerTests {
    @Test("Each request has one log line with its properties")
    func log() async throws {
        try await TestServer.run { server in
            let response = try await server.copy("src/o", "/dst/c%0Ad", ["user-agent": "tester"])
            _ = try await server.send("GET", "/src/none")
            let copies = try await server.lines.lines(of: "CopyObject")
            #expect(copies.count == 1)
            let copy = try #require(copies.first)
            for (name, value) in [
                ("op", "CopyObject"), ("code", "200"), ("bucket", "dst"), ("key", "c%0Ad"), ("source", "src/o"),
                ("copy_mode", "reference"), ("chunks_pulled", "0"), ("access_key", TestServer.accessKey),
                ("user_agent", "tester"), ("bytes_in", "0"), ("bytes_out", "\(response.body.count)"),
                ("request_id", try #require(response.header("x-amz-request-id"))),
            ] {
                #expect(copy[name]?.description == value, "\(name)")
            }
            let reads = try await server.lines.lines(of: "GetObject")
            #expect(reads.count == 1)
            let failed = try #require(reads.first)
            #expect(failed["code"]?.description == "404")
            #expect(failed["error"]?.description == "NoSuchKey")
        }
    }

    @Test("The log has the internal cause of a failure")
    func cause() async throws {
        try await TestServer.run { server in
            await server.store.inject(.init(openFailure: .quorumUnavailable))
            #expect(try await server.send("GET", "/src/o").status == 503)
            let line = try await server.lines.lines(of: "GetObject").first
            #expect(line?["cause"]?.description == "quorumUnavailable: open")
        }
    }

    @Test("Malformed input is logged with the request id of its response")
    func malformed() async throws {
        try await TestServer.run { server in
            let response = try await server.exchange(Array("rubbish\r\n\r\n".utf8))
            #expect(response.status == 400)
            let line = try await server.lines.lines(of: "Unknown").first
            #expect(line?["error"]?.description == "BadRequest")
            #expect(line?["request_id"]?.description == response.header("x-amz-request-id"))
        }
    }

    @Test("Secrets and signatures are neither logged nor returned")
    func secrets() async throws {
        try await TestServer.run { server in
            let target = try server.presigned("GET", "/src/o")
            let head = "GET \(target) HTTP/1.1\r\nHost: \(server.host)\r\n\r\n"
            #expect(try await server.exchange(Array(head.utf8)).status == 200)
            let wrong = head.replacing("X-Amz-Signature=", with: "X-Amz-Signature=00")
            _ = try await server.exchange(Array(wrong.utf8))
            let unsigned = try await server.send("GET", "/src/o", unsigned: ["x-amz-a": "b"])
            _ = try await server.lines.lines(of: "GetObject")
            let text = "\(server.lines.all)"
            for secret in ["wJalrXUtnFEMI", "Signature", "AWS4-HMAC"] {
                #expect(!text.contains(secret))
            }
            #expect(!unsigned.text.contains("wJalrXUtnFEMI"))
        }
    }

    @Test("Graceful shutdown completes the request in flight, and accepts no other")
    func stops() async throws {
        try await TestServer.run { server in
            await server.store.inject(MemoryStore.Faults(copyDelay: .untilReleased))
            async let slow = server.copy("src/o", "/dst/c")
            try await server.store.waitForCopies(1)
            await server.services.triggerGracefulShutdown()
            #expect(try await eventually { (try? await server.send("GET", "/src/o")) == nil })
            try await server.waitForEventLoops()
            await server.store.releaseCopies()
            let response = try await slow
            #expect(response.status == 200 && response.header("connection") == "close")
            await #expect(throws: (any Error).self) { try await server.send("GET", "/src/o") }
        }
    }

    @Test("Graceful shutdown has a time limit")
    func stopsAnyway() async throws {
        var settings = S3Settings()
        settings.limits.stopTimeout = .milliseconds(50)
        settings.keepAliveDelay = .seconds(60)
        try await TestServer.run(settings) { server in
            await server.store.inject(MemoryStore.Faults(copyDelay: .untilReleased))
            async let slow = server.copy("src/o", "/dst/c")
            try await server.store.waitForCopies(1)
            await server.services.triggerGracefulShutdown()
            // The copy is cancelled. Its error may or may not leave before the connection closes.
            let status = try? await slow.status
            #expect(status == nil || status == 503)
        }
    }
}
