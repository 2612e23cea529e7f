import NIOHTTP1
import S3Gateway
import S3Protocol
import TestSupport
import Testing

/// Range headers in copy requests.
@Suite(.sockets)
struct CopyRangeTests {
    @Test(
        "A CopyObject with a range is rejected, as in S3, since it would copy the complete source",
        arguments: [
            ("Range", "RANGE is not supported in Copy!"),
            ("x-amz-copy-source-range", "The specified header is not valid in this context"),
        ]
    )
    func object(name: String, message: String) async throws {
        try await TestServer.run { server async throws in
            let response = try await server.copy("src/o", "/dst/c", [(name): "bytes=0-2"])
            #expect(response.status == 400 && response.code == "InvalidArgument")
            #expect(response.element("Message") == message)
            #expect(response.element("ArgumentName") == name)
            #expect(try await server.send("GET", "/dst/c").status == 404)
            #expect(try await server.copy("src/o", "/dst/c", [(name): ""]).status == 200)
        }
    }

    @Test("UploadPartCopy has its range in its own header, and ignores Range as S3 does")
    func part() async throws {
        try await TestServer.run { server async throws in
            let upload = try await server.create("/dst/m")
            let target = "/dst/m?partNumber=1&uploadId=\(upload)"
            let response = try await server.copy("src/o", target, ["Range": "bytes=0-2"])
            #expect(response.status == 200)
            let parts = try await server.send("GET", "/dst/m?uploadId=\(upload)")
            let source = try await server.send("HEAD", "/src/o")
            #expect(parts.elements("Size") == source.headers["content-length"])
        }
    }
}
