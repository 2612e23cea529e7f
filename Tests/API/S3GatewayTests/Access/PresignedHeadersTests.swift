import S3Gateway
import S3Protocol
import TestSupport
import Testing

/// Presigned URLs with headers in the query, as by the SDKs for JavaScript, PHP and Java.
@Suite(.sockets)
struct PresignedHeadersTests {
    /// Sends a presigned request, with unsigned headers.
    private func send(
        _ server: TestServer,
        _ method: String,
        _ target: String,
        _ headers: KeyValuePairs<String, String> = [:],
        body: [UInt8] = []
    ) async throws -> RawResponse {
        let presigned = try server.presigned(method, target)
        return try await server.as(nil).send(method, presigned, headers, body: body)
    }

    @Test("Headers in the query of a presigned URL take effect")
    func headers() async throws {
        try await TestServer.run { server async throws in
            try await server.enableACLs(in: "src")
            let storageClass = "x-amz-storage-class=REDUCED_REDUNDANCY"
            let query = "x-amz-acl=public-read&x-amz-meta-owner=ann&X-Amz-Tagging=k%3Dv&\(storageClass)"
            let put = try await self.send(server, "PUT", "/src/p?\(query)", body: [1])
            #expect(put.status == 200, "\(put.text)")
            #expect(try await server.as(nil).send("GET", "/src/p").body == [1])
            let shown = try await server.send("HEAD", "/src/p")
            #expect(shown.header("x-amz-meta-owner") == "ann")
            #expect(shown.header("x-amz-storage-class") == "REDUCED_REDUNDANCY")
            #expect(shown.header("x-amz-tagging-count") == "1")
            let upload = try await self.send(server, "POST", "/src/u?uploads&\(storageClass)")
            #expect(upload.status == 200)
            let uploads = try await server.send("GET", "/src?uploads")
            #expect(uploads.element("StorageClass") == "REDUCED_REDUNDANCY")
            let copy = try await self.send(server, "PUT", "/dst/c?x-amz-copy-source=/src/p")
            #expect(copy.status == 200)
            #expect(try await server.send("GET", "/dst/c").body == [1])
        }
    }

    @Test("Unsupported headers in the query are rejected, and checksums ignored")
    func others() async throws {
        try await TestServer.run { server async throws in
            let lock = "x-amz-object-lock-event-hold=ON"
            #expect(try await self.send(server, "PUT", "/src/p?\(lock)").status == 501)
            let sum = "x-amz-checksum-crc32=AAAAAA%3D%3D&x-amz-sdk-checksum-algorithm=CRC32"
            #expect(try await self.send(server, "PUT", "/src/p?\(sum)", body: [1]).status == 200)
        }
    }

    @Test("A condition in the query replaces an unsigned header")
    func condition() async throws {
        try await TestServer.run { server async throws in
            let target = "/src/n?If-None-Match=%2A"
            #expect(try await self.send(server, "PUT", target, body: [1]).status == 200)
            for headers in [[:], ["If-None-Match": ""], ["If-Match": "\"x\""]] as [KeyValuePairs<String, String>] {
                let response = try await self.send(server, "PUT", target, headers, body: [2])
                #expect(response.status == (headers.first?.key == "If-Match" ? 501 : 412))
            }
            #expect(try await server.send("GET", "/src/n").body == [1])
        }
    }

    @Test("Parameters that are not signed have no effect")
    func unsigned() async throws {
        try await TestServer.run { server async throws in
            for target in ["/src/p", "/src/p?x-amz-acl=private"] {
                let response = try await self.send(server, "PUT", target, ["x-amz-acl": "public-read"])
                #expect(response.status == 403 && response.element("HeadersNotSigned") == "x-amz-acl")
            }
            let added = try server.presigned("PUT", "/src/p") + "&x-amz-acl=public-read"
            #expect(try await server.as(nil).send("PUT", added).code == "SignatureDoesNotMatch")
            #expect(try await server.send("GET", "/src/p").status == 404)
        }
    }

    @Test("This server's own headers must be signed, too")
    func ownHeaders() async throws {
        try await TestServer.run { server async throws in
            let target = "/dst/c?x-amz-copy-source=/src/o"
            let mode = ["x-triolet-copy-mode": "independent"] as KeyValuePairs
            let added = try await self.send(server, "PUT", target, mode)
            #expect(added.status == 403 && added.element("HeadersNotSigned") == mode.first?.key)
            #expect(try await server.send("GET", "/dst/c").status == 404)
        }
    }

    @Test("The hash of a body may be unsigned, but must match")
    func payload() async throws {
        try await TestServer.run { server async throws in
            let right = PayloadHash(of: TestServer.hello).text
            for (text, code) in [
                ("UNSIGNED-PAYLOAD", nil), (right, nil), (PayloadHash.empty.text, "XAmzContentSHA256Mismatch"),
                ("STREAMING-UNSIGNED-PAYLOAD-TRAILER", "NotImplemented"), ("x", "InvalidArgument"),
            ] as [(String, String?)] {
                let response = try await self.send(
                    server,
                    "PUT",
                    "/src/p",
                    ["x-amz-content-sha256": text],
                    body: TestServer.hello
                )
                #expect(response.code == code, "\(text)")
                let stored = try await server.send("DELETE", "/src/p", ["If-Match": "*"])
                #expect(stored.status == (code == nil ? 204 : 404), "\(text)")
            }
        }
    }
}
