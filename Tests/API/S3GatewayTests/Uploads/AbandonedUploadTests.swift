import Logging
import S3Protocol
import StoreModel
import TestSupport
import Testing

/// Uploads whose clients disconnect before the response.
@Suite(.sockets)
struct AbandonedUploadTests {
    private static func partHead(
        _ server: TestServer,
        _ upload: String,
        _ body: [UInt8],
        announced: Int
    ) throws -> [UInt8] {
        let head = try server.head(
            "PUT",
            "/dst/m?partNumber=1&uploadId=\(upload)",
            payload: .unsigned,
            length: announced
        )
        return Array(head.utf8) + body
    }

    private static func parts(_ server: TestServer, _ upload: String) async throws -> [String] {
        try await server.send("GET", "/dst/m?uploadId=\(upload)").elements("PartNumber")
    }

    @Test("An upload interrupted in its body stores neither an object nor a part")
    func middle() async throws {
        try await TestServer.run { server in
            let upload = try await server.create("/dst/m")
            let part = try Self.partHead(server, upload, [1, 2, 3], announced: 1_000)
            let put = try server.head("PUT", "/dst/o", payload: .unsigned, length: 1_000)
            for bytes in [part, Array(put.utf8) + [1, 2, 3]] {
                try await RawConnection.with(port: server.port) { try await $0.send(bytes) }
            }
            #expect(try await server.lines.lines(of: "UploadPart").first?["error"] != nil)
            func isRefused() -> Bool {
                server.lines.all.contains { $0["key"]?.description == "o" && $0["error"] != nil }
            }
            #expect(try await eventually { isRefused() })
            #expect(try await Self.parts(server, upload) == [])
            #expect(try await server.send("GET", "/dst/o").status == 404)
        }
    }

    @Test("A part whose client has disconnected is not stored, since the client will retry")
    func end() async throws {
        try await TestServer.run { server in
            let upload = try await server.create("/dst/m")
            await server.store.inject(MemoryStore.Faults(keepsPartsWaiting: true))
            let part = try Self.partHead(server, upload, [1, 2, 3], announced: 3)
            try await RawConnection.with(port: server.port) { try await $0.send(part) }
            #expect(try await server.lines.lines(of: "UploadPart").first?["error"] != nil)
            await server.store.inject(MemoryStore.Faults())
            #expect(try await Self.parts(server, upload) == [])
            #expect(try await server.part("/dst/m", upload, 1, "again").status == 200)
        }
    }
}
