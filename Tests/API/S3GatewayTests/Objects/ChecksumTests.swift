import S3Protocol
import StoreModel
import TestSupport
import Testing

/// Checksums of objects: computed, compared and returned as in S3.
@Suite(.sockets)
struct ChecksumTests {
    private static let header = "x-amz-checksum-crc64nvme"
    /// The CRC64NVME of `hello world`.
    private static let hello = "jSnVw/bqjr4="
    private static let shown: KeyValuePairs = ["x-amz-checksum-mode": "ENABLED"]

    @Test("An object uploaded without a checksum has a CRC64NVME in all responses")
    func computed() async throws {
        try await TestServer.run { server in
            let put = try await server.send("PUT", "/dst/a", body: TestServer.hello)
            #expect(put.header(Self.header) == Self.hello)
            #expect(put.header("x-amz-checksum-type") == "FULL_OBJECT")
            for method in ["HEAD", "GET"] {
                let asked = try await server.send(method, "/dst/a", Self.shown)
                #expect(asked.header(Self.header) == Self.hello)
                #expect(asked.header("x-amz-checksum-type") == "FULL_OBJECT")
                #expect(try await server.send(method, "/dst/a").header(Self.header) == nil)
            }
            let copy = try await server.copy("dst/a", "/dst/b")
            #expect(copy.element("ChecksumCRC64NVME") == Self.hello)
            for list in ["/dst", "/dst?list-type=2", "/dst?versions"] {
                let page = try await server.send("GET", list)
                let algorithms = page.elements("ChecksumAlgorithm")
                #expect(algorithms == ["CRC64NVME", "CRC64NVME"], "\(list)")
                #expect(page.elements("ChecksumType") == ["FULL_OBJECT", "FULL_OBJECT"], "\(list)")
            }
        }
    }

    @Test("An uploaded checksum replaces the computed one")
    func given() async throws {
        try await TestServer.run { server in
            let sum: KeyValuePairs = ["x-amz-checksum-crc32": "DUoRhQ=="]
            let put = try await server.send("PUT", "/dst/a", sum, body: TestServer.hello)
            #expect(put.status == 200 && put.header(Self.header) == nil)
            let head = try await server.send("HEAD", "/dst/a", Self.shown)
            #expect(head.header("x-amz-checksum-crc32") == "DUoRhQ==")
            #expect(head.header(Self.header) == nil)
            let page = try await server.send("GET", "/dst")
            #expect(page.elements("ChecksumAlgorithm") == ["CRC32"])
        }
    }

    @Test("A declared checksum must be present, and of the declared algorithm")
    func declared() async throws {
        try await TestServer.run { server in
            let name = "x-amz-sdk-checksum-algorithm"
            let crc32 = "x-amz-checksum-crc32"
            let upload = try await server.create("/dst/m")
            for target in ["/dst/a", "/dst/m?partNumber=1&uploadId=\(upload)"] {
                for (headers, code) in [
                    ([name: "CRC32"], "InvalidRequest"),
                    ([name: "SHA1", crc32: "DUoRhQ=="], "InvalidRequest"),
                    ([name: "FOO", crc32: "DUoRhQ=="], "InvalidRequest"),
                    ([name: "CRC32", crc32: "DUoRhQ=="], nil),
                    ([name: ""], nil),
                ] as [(KeyValuePairs<String, String>, String?)] {
                    let body = TestServer.hello
                    let response = try await server.send("PUT", target, headers, body: body)
                    #expect(response.code == code, "\(target) \(headers)")
                }
            }
            // s3cmd repeats the headers of HeadObject in a copy.
            #expect(try await server.copy("src/o", "/dst/b", [name: "CRC32"]).status == 200)
        }
    }

    @Test(
        "The checksum algorithms that S3 added in 2026 are verified, stored and returned",
        arguments: [
            (
                Checksum.Algorithm.sha512,
                "MJ7MSJwS1utMxA9QyQLytNDtd+5RGnx6m808qG1M2G+" + "YndNbxf9JlnDaNCVbRbDP2DDoH2Bdz33FVC6TrpzXbw=="
            ),
            (.md5, "XrY7u+Ae7tCTyyK7j1rNww=="), (.xxhash64, "RatnNLIeaWg="),
            (.xxhash3, "1Eex6kDmmIs="), (.xxhash128, "340J6T+HSQCpm4d1zBW2xw=="),
        ]
    )
    func later(algorithm: Checksum.Algorithm, value: String) async throws {
        try await TestServer.run { server in
            let name = "x-amz-checksum-\(algorithm.headerSuffix)"
            let put = try await server.send("PUT", "/dst/a", [name: value], body: TestServer.hello)
            #expect(put.status == 200 && put.header(name) == value)
            #expect(try await server.send("HEAD", "/dst/a", Self.shown).header(name) == value)
            let page = try await server.send("GET", "/dst")
            #expect(page.element("ChecksumAlgorithm") == algorithm.name)
            let other = Array("other".utf8)
            let wrong = try await server.send("PUT", "/dst/b", [name: value], body: other)
            #expect(wrong.code == "BadDigest")
            let copy = try await server.copy("src/o", "/dst/c", ["x-amz-checksum-algorithm": algorithm.name])
            #expect(copy.element("Checksum\(algorithm.name)") == value)
        }
    }

    @Test(
        "The algorithms added in 2026 are composite for multipart uploads",
        arguments: [Checksum.Algorithm.sha512, .md5, .xxhash64, .xxhash3, .xxhash128]
    )
    func composite(algorithm: Checksum.Algorithm) async throws {
        try await TestServer.run { server in
            let asked = ("x-amz-checksum-algorithm", algorithm.name)
            let whole = ("x-amz-checksum-type", "FULL_OBJECT")
            let refused = try await server.send("POST", "/dst/m?uploads", [asked, whole])
            #expect(refused.code == "InvalidRequest")
            let upload = try await server.create("/dst/m", [asked.0: asked.1])
            let digest = ComposedChecksum.composite(algorithm, of: [Array("x".utf8)])
            let sum: KeyValuePairs = ["x-amz-checksum-\(algorithm.headerSuffix)": Base64.text(digest)]
            let part = try await server.part("/dst/m", upload, 1, "x", sum)
            let element = "Checksum\(algorithm.name)"
            let page = try await server.send("GET", "/dst/m?uploadId=\(upload)")
            #expect(page.element(element) == Base64.text(digest), "\(page.text)")
            let list =
                "<Part><PartNumber>1</PartNumber><ETag>\(part.header("etag") ?? "")</ETag>"
                + "<\(element)>\(Base64.text(digest))</\(element)></Part>"
            let done = try await server.complete("/dst/m", upload, list: list)
            let expected = ComposedChecksum.composite(algorithm, of: [digest])
            #expect(done.element(element) == "\(Base64.text(expected))-1", "\(done.text)")
            #expect(done.element("ChecksumType") == "COMPOSITE")
        }
    }
}
