import S3Gateway
import S3Protocol
import StoreModel
import TestSupport
import Testing

/// Conditional deletes, which S3 has since September 2025.
@Suite(.sockets)
struct ConditionalDeleteTests {
    private static let etag = "\"\(TestServer.helloETag)\""

    private func isThere(_ server: TestServer) async throws -> Bool {
        try await server.send("GET", "/src/o").status == 200
    }

    @Test("If-Match: * deletes an existing object, and fails without one")
    func any() async throws {
        try await TestServer.run { server async throws in
            let header = ["If-Match": "*"] as KeyValuePairs
            #expect(try await server.send("DELETE", "/src/o", header).status == 204)
            let again = try await server.send("DELETE", "/src/o", header)
            #expect(again.status == 404 && again.code == "NoSuchKey")
            #expect(try await server.send("DELETE", "/src/o").status == 204)
        }
    }

    @Test("An object with another ETag, size or time is not deleted")
    func headers() async throws {
        try await TestServer.run { server async throws in
            let later = CalendarTime(seconds: server.now.seconds + 1).httpDate
            let time = "x-amz-if-match-last-modified-time"
            for (name, value) in [("If-Match", "\"x\""), ("x-amz-if-match-size", "12"), (time, later)] {
                let response = try await server.send("DELETE", "/src/o", [(name): value])
                #expect(response.status == 412 && response.element("Condition") == name, "\(name)")
            }
            let wrong = try await server.send("DELETE", "/src/o", ["x-amz-if-match-size": "big"])
            #expect(wrong.code == "InvalidArgument")
            #expect(try await self.isThere(server))
            let right =
                ["If-Match": Self.etag, "x-amz-if-match-size": "11", time: server.now.httpDate] as KeyValuePairs
            #expect(try await server.send("DELETE", "/src/o", right).status == 204)
            #expect(try await !self.isThere(server))
        }
    }

    @Test("DeleteObjects evaluates the condition of each key")
    func many() async throws {
        try await TestServer.run { server async throws in
            func delete(_ conditions: String) async throws -> RawResponse {
                let keys = ["<Key>o</Key>\(conditions)", "<Key>p</Key>"]
                let objects = keys.map { "<Object>\($0)</Object>" }.joined()
                let body = Array("<Delete>\(objects)</Delete>".utf8)
                return try await server.send("POST", "/src?delete", body: body)
            }
            for wrong in [
                "<ETag>\"00000000000000000000000000000000\"</ETag>", "<Size>12</Size>",
                "<LastModifiedTime>2001-01-01T00:00:00Z</LastModifiedTime>",
            ] {
                let response = try await delete(wrong)
                #expect(response.code == "PreconditionFailed", "\(wrong)")
                #expect(response.elements("Deleted").count == 1, "\(wrong)")
                #expect(try await self.isThere(server), "\(wrong)")
            }
            let time = server.now.iso8601
            let right = try await delete(
                "<ETag>\(Self.etag)</ETag><Size>11</Size>" + "<LastModifiedTime>\(time)</LastModifiedTime>"
            )
            #expect(right.elements("Deleted").count == 2 && right.code == nil)
            #expect(try await !self.isThere(server))
            #expect(try await delete("<ETag>*</ETag>").code == "NoSuchKey")
        }
    }
}
