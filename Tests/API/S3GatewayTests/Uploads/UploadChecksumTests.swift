import S3Protocol
import StoreModel
import TestSupport
import Testing

/// Checksums of uploads that were created without an algorithm.
@Suite(.sockets)
struct UploadChecksumTests {
    private static let hello = "jSnVw/bqjr4="

    private static func crc32(_ text: String) -> String {
        Base64.text(ComposedChecksum.composite(.crc32, of: [Array(text.utf8)]))
    }

    /// An upload of `hello world` in two parts with a CRC32 each.
    private func upload(_ server: TestServer) async throws -> (id: String, parts: [(number: Int, etag: String?)]) {
        let id = try await server.create("/dst/m")
        var parts: [(number: Int, etag: String?)] = []
        for (number, text) in [(1, "hello "), (2, "world")] {
            let sum: KeyValuePairs = ["x-amz-checksum-crc32": Self.crc32(text)]
            let part = try await server.part("/dst/m", id, number, text, sum)
            #expect(part.header("x-amz-checksum-crc32") == Self.crc32(text))
            #expect(part.header("x-amz-checksum-crc64nvme") == nil)
            parts.append((number, part.header("etag")))
        }
        return (id, parts)
    }

    @Test("The object has the CRC64NVME of its content, its parts have none")
    func combined() async throws {
        try await TestServer.run { server in
            let upload = try await self.upload(server)
            let page = try await server.send("GET", "/dst/m?uploadId=\(upload.id)")
            #expect(page.elements("ETag").count == 2 && !page.text.contains("Checksum"))
            let done = try await server.complete("/dst/m", upload.id, upload.parts)
            #expect(done.element("ChecksumCRC64NVME") == Self.hello, "\(done.text)")
            #expect(done.element("ChecksumType") == "FULL_OBJECT")
            #expect(done.element("ChecksumCRC32") == nil)
            let shown: KeyValuePairs = ["x-amz-checksum-mode": "ENABLED"]
            let head = try await server.send("HEAD", "/dst/m", shown)
            #expect(head.header("x-amz-checksum-crc64nvme") == Self.hello)
        }
    }

    @Test("A full-object checksum in the completion is verified")
    func compared() async throws {
        try await TestServer.run { server in
            let (id, parts) = try await self.upload(server)
            for (headers, code) in [
                (["x-amz-checksum-crc64nvme": "AAAAAAAAAAA="], "BadDigest"),

                (["x-amz-checksum-xxhash64": "AAAAAAAAAAA="], "InvalidRequest"),
                (["x-amz-checksum-type": "FULL_OBJECT"], "InvalidRequest"),
            ] as [(KeyValuePairs<String, String>, String)] {
                let response = try await server.complete("/dst/m", id, parts, headers)
                #expect(response.status == 400 && response.code == code, "\(headers)")
            }
            let right: KeyValuePairs = ["x-amz-checksum-crc64nvme": Self.hello]
            #expect(try await server.complete("/dst/m", id, parts, right).status == 200)
        }
    }

    @Test(
        "A checksum that does not follow from the parts is ignored, as in S3",
        arguments: [("crc32", "AAAAAA==-2"), ("crc32c", "AAAAAA==")]
    )
    func ignored(name: String, value: String) async throws {
        try await TestServer.run { server in
            let (id, parts) = try await self.upload(server)
            let sum: KeyValuePairs = ["x-amz-checksum-\(name)": value]
            let done = try await server.complete("/dst/m", id, parts, sum)
            #expect(done.element("ChecksumCRC64NVME") == Self.hello, "\(done.text)")
        }
    }

    /// Copies ranges of `hello world` into an upload, and completes it.
    private func copy(_ server: TestServer, _ ranges: [String]) async throws -> RawResponse {
        let upload = try await server.create("/dst/m")
        var parts: [(number: Int, etag: String?)] = []
        for (index, range) in ranges.enumerated() {
            let part = try await server.copy(
                "src/o",
                "/dst/m?partNumber=\(index + 1)&uploadId=\(upload)",
                ["x-amz-copy-source-range": "bytes=\(range)"]
            )
            #expect(part.header("x-triolet-copy-mode") == "reference")
            #expect(!part.text.contains("Checksum"))
            parts.append((index + 1, part.element("ETag")))
        }
        return try await server.complete("/dst/m", upload, parts)
    }

    @Test("An object copied in ranges by reference has the checksum of its source")
    func ranges() async throws {
        try await TestServer.run { server in
            for ranges in [["0-10"], ["0-5", "6-10"], ["0-0", "1-9", "10-10"]] {
                let done = try await self.copy(server, ranges)
                #expect(done.element("ChecksumCRC64NVME") == Self.hello, "\(ranges)")
            }
            let twice = try await self.copy(server, ["0-5", "6-10", "0-10"])
            let field = CRCField.crc64nvme
            let expected = field.checksum(of: Array("hello worldhello world".utf8))
            let value = (0..<8).map { UInt8(truncatingIfNeeded: expected >> UInt64(56 - 8 * $0)) }
            #expect(twice.element("ChecksumCRC64NVME") == Base64.text(value))
        }
    }

    @Test("Ranges that are not a complete source leave the object without a checksum")
    func incomplete() async throws {
        try await TestServer.run { server in
            for ranges in [["0-5"], ["6-10", "0-5"], ["0-5", "7-10"], ["0-5", "6-9"], ["1-10"]] {
                let done = try await self.copy(server, ranges)
                #expect(done.status == 200 && !done.text.contains("Checksum"), "\(ranges)")
                let head = try await server.send("HEAD", "/dst/m", ["x-amz-checksum-mode": "ENABLED"])
                #expect(head.header("x-amz-checksum-type") == nil)
            }
        }
    }

    @Test("Checksums of uploaded and copied parts are combined")
    func mixed() async throws {
        try await TestServer.run { server in
            let world = try await server.send("PUT", "/src/world", body: Array("world".utf8))
            #expect(world.status == 200)
            let upload = try await server.create("/dst/m")
            let first = try await server.part("/dst/m", upload, 1, "hello ")
            #expect(first.header("x-amz-checksum-crc64nvme") == nil)
            let second = try await server.copy("src/world", "/dst/m?partNumber=2&uploadId=\(upload)")
            let parts = [(1, first.header("etag")), (2, second.element("ETag"))]
            let done = try await server.complete("/dst/m", upload, parts)
            #expect(done.element("ChecksumCRC64NVME") == Self.hello, "\(done.text)")
        }
    }
}
