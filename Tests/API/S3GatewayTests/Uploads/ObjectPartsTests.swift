import Cryptography
import S3Protocol
import StoreModel
import TestSupport
import Testing

/// Parts of completed objects, compared with recorded responses of S3.
@Suite(.sockets)
struct ObjectPartsTests {
    private static func sha256(_ text: String) -> String {
        var digest = Digest(.sha256)
        digest.update(Array(text.utf8))
        return Base64.text(digest.finalize())
    }

    /// Completes an upload of these parts.
    ///
    /// The object has a composite SHA-256, a full-object CRC32, or for nil no checksum.
    private static func upload(
        _ texts: [(Int, String)],
        to path: String,
        _ type: ChecksumType?,
        at server: TestServer
    ) async throws {
        let id: String
        switch type {
        case .composite:
            id = try await server.create(path, ["x-amz-checksum-algorithm": "SHA256"])
        case .fullObject:
            id = try await server.create(
                path,
                ["x-amz-checksum-algorithm": "CRC32", "x-amz-checksum-type": "FULL_OBJECT"]
            )
        case nil: id = try await server.create(path)
        }
        var list = ""
        for (number, text) in texts {
            let checksum = Self.sha256(text)
            let part = try await server.part(
                path,
                id,
                number,
                text,
                type == .composite ? ["x-amz-checksum-sha256": checksum] : [:]
            )
            list += "<Part><PartNumber>\(number)</PartNumber><ETag>\(part.header("etag") ?? "")</ETag>"
            if type == .composite { list += "<ChecksumSHA256>\(checksum)</ChecksumSHA256>" }
            list += "</Part>"
        }
        let done = try await server.complete(path, id, list: list)
        #expect(done.status == 200, "\(done.text)")
    }

    private static func attributes(
        _ path: String,
        _ headers: KeyValuePairs<String, String> = [:],
        at server: TestServer
    ) async throws -> RawResponse {
        let wanted = [("x-amz-object-attributes", "Checksum,ObjectParts")]
        return try await server.send("GET", "\(path)?attributes", wanted + headers.map { ($0.key, $0.value) })
    }

    @Test("Each part is readable with its range and its checksum")
    func partsOfObjects() async throws {
        try await TestServer.run { server in
            let enabled = ["x-amz-checksum-mode": "ENABLED"] as KeyValuePairs
            #expect(try await server.send("PUT", "/dst/plain", body: [1, 2]).status == 200)
            let plain = try await server.send("GET", "/dst/plain?partNumber=1")
            #expect(plain.status == 206 && plain.header("content-range") == "bytes 0-1/2")
            #expect(plain.header("x-amz-mp-parts-count") == nil)
            let parts = [(1, "hello "), (2, "tail")]
            try await Self.upload(parts, to: "/dst/o", .composite, at: server)
            for method in ["GET", "HEAD"] {
                let part = try await server.send(method, "/dst/o?partNumber=2", enabled)
                #expect(part.status == 206)
                #expect(part.header("x-amz-checksum-sha256") == Self.sha256("tail"))
                #expect(part.header("x-amz-checksum-type") == "COMPOSITE")
            }
            let silent = try await server.send("GET", "/dst/o?partNumber=2")
            #expect(silent.header("x-amz-checksum-sha256") == nil)
            let about = try await Self.attributes("/dst/o", at: server)
            let checksums = about.elements("ChecksumSHA256")
            #expect(checksums.dropFirst() == [Self.sha256("hello "), Self.sha256("tail")])
            #expect(checksums.first?.hasSuffix("-2") == false, "The number stands elsewhere.")
        }
    }

    @Test("Parts are listed in pages, with the numbers of their upload")
    func pages() async throws {
        try await TestServer.run { server in
            let parts = [(2, "a"), (5, "bb"), (6, "ccc")]
            try await Self.upload(parts, to: "/dst/o", .composite, at: server)
            let all = try await Self.attributes("/dst/o", at: server)
            #expect(all.elements("PartNumber") == ["2", "5", "6"])
            #expect(all.elements("Size") == ["1", "2", "3"])
            #expect(all.element("PartsCount") == "3" && all.element("MaxParts") == "1000")
            #expect(all.element("IsTruncated") == "false")
            for (marker, numbers, next, isTruncated) in [
                ("0", ["2", "5"], "5", "true"), ("4", ["5", "6"], "6", "false"), ("10000", [], "0", "false"),
            ] as [(String, [String], String, String)] {
                let page = try await Self.attributes(
                    "/dst/o",
                    ["x-amz-max-parts": "2", "x-amz-part-number-marker": marker],
                    at: server
                )
                #expect(page.elements("PartNumber") == numbers)
                #expect(page.element("PartNumberMarker") == marker)
                #expect(page.element("NextPartNumberMarker") == next)
                #expect(page.element("IsTruncated") == isTruncated)
                #expect(page.element("MaxParts") == "2")
            }
            let wrong = try await Self.attributes("/dst/o", ["x-amz-max-parts": "x"], at: server)
            #expect(wrong.status == 400 && wrong.code == "InvalidArgument")
        }
    }

    @Test("A full-object checksum is returned with a part only if that is the complete object")
    func fullObject() async throws {
        try await TestServer.run { server in
            let enabled = ["x-amz-checksum-mode": "ENABLED"] as KeyValuePairs
            try await Self.upload([(1, "a"), (2, "b")], to: "/dst/two", .fullObject, at: server)
            let second = try await server.send("GET", "/dst/two?partNumber=2", enabled)
            #expect(second.status == 206 && second.header("x-amz-mp-parts-count") == "2")
            #expect(second.header("x-amz-checksum-type") == nil)
            let about = try await Self.attributes("/dst/two", at: server)
            #expect(about.element("ObjectParts") == "<PartsCount>2</PartsCount>")
            try await Self.upload([(1, "a")], to: "/dst/one", .fullObject, at: server)
            let only = try await server.send("GET", "/dst/one?partNumber=1", enabled)
            #expect(only.header("x-amz-checksum-type") == "FULL_OBJECT")
            #expect(only.header("x-amz-checksum-crc32") != nil)
            #expect(only.header("x-amz-mp-parts-count") == "1")
        }
    }

    @Test("The error for a missing part has the number of parts")
    func absent() async throws {
        try await TestServer.run { server in
            try await Self.upload([(1, "a"), (2, "b")], to: "/dst/o", nil, at: server)
            for (target, count) in [("/dst/o?partNumber=10", "2"), ("/src/o?partNumber=10", "1")] {
                let response = try await server.send("GET", target)
                #expect(response.status == 416 && response.code == "InvalidPartNumber")
                #expect(response.element("PartNumberRequested") == "10")
                #expect(response.element("ActualPartCount") == count)
            }
        }
    }

    @Test("Parts are found even if their sizes vary more than a version records")
    func manySizes() async throws {
        try await TestServer.run { server in
            let texts = (1...Limit.partSizes + 1).map { ($0, String(repeating: "x", count: $0)) }
            try await Self.upload(texts, to: "/dst/o", nil, at: server)
            let part = try await server.send("HEAD", "/dst/o?partNumber=3")
            #expect(part.status == 206 && part.header("content-length") == "3")
            #expect(part.header("x-amz-mp-parts-count") == "\(texts.count)")
            let about = try await Self.attributes("/dst/o", at: server)
            #expect(about.element("PartsCount") == "\(texts.count)")
            // A copy has one part.
            #expect(try await server.copy("dst/o", "/dst/copy").status == 200)
            #expect(try await Self.attributes("/dst/copy", at: server).element("PartsCount") == nil)
        }
    }
}
