import S3Gateway
import S3Protocol
import TestSupport
import Testing

/// Requests of `curl --aws-sigv4` up to version 7.88, which lack `x-amz-content-sha256`.
///
/// `signed` is the body whose hash the signature covers, `host` the host that it covers.
@Suite(.sockets)
struct CurlTests {
    /// `signed` is the body whose hash the signature covers, `host` the one that it covers.
    private func send(
        _ server: TestServer,
        _ method: String,
        _ path: String,
        body: [UInt8] = [],
        signed: [UInt8] = [],
        host: String? = nil
    ) async throws -> RawResponse {
        let time = server.now.basic
        let scope = CredentialScope(date: String(time.prefix(8)), region: "local")
        let target = path.split(separator: "?", maxSplits: 1)
        let canonical = """
            \(method)
            \(target[0])
            \(target.count > 1 ? target[1] : "")
            host:\(host ?? server.host)
            x-amz-date:\(time)

            host;x-amz-date
            \(PayloadHash(of: signed).text)
            """
        let digest = PayloadHash(of: Array(canonical.utf8)).text
        let signature = SigningKey(TestServer.secret, scope).sign("AWS4-HMAC-SHA256\n\(time)\n\(scope)\n\(digest)").map
        { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
        let head = """
            \(method) \(path) HTTP/1.1\r
            Host: \(server.host)\r
            Authorization: AWS4-HMAC-SHA256 Credential=\(TestServer.accessKey)/\(scope), \
            SignedHeaders=host;x-amz-date, Signature=\(signature)\r
            X-Amz-Date: \(time)\r
            Content-Length: \(body.count)\r
            \r\n
            """
        return try await server.exchange(Array(head.utf8) + body)
    }

    @Test("GET, DELETE and -T are accepted without a signed body")
    func unsignedBody() async throws {
        try await TestServer.run { server async throws in
            #expect(try await self.send(server, "PUT", "/src/c", body: [1, 2]).status == 200)
            #expect(try await self.send(server, "GET", "/src/c").body == [1, 2])
            #expect(try await self.send(server, "DELETE", "/src/c").status == 204)
            #expect(try await server.send("GET", "/src/c").status == 404)
        }
    }

    @Test("--data-binary stores only the body that was signed")
    func signedBody() async throws {
        try await TestServer.run { server async throws in
            let other = try await self.send(server, "PUT", "/src/c", body: [1, 3], signed: [1, 2])
            #expect(other.status == 403 && other.code == "SignatureDoesNotMatch")
            #expect(try await server.send("GET", "/src/c").status == 404)
            let put = try await self.send(server, "PUT", "/src/c", body: [1, 2], signed: [1, 2])
            #expect(put.status == 200, "\(put.text)")
            #expect(try await server.send("GET", "/src/c").body == [1, 2])
        }
    }

    @Test("A document must be signed: an eavesdropper could add one to a request without a body")
    func document() async throws {
        try await TestServer.run { server async throws in
            let tag = "<Tag><Key>a</Key><Value>b</Value></Tag>"
            let body = Array("<Tagging><TagSet>\(tag)</TagSet></Tagging>".utf8)
            let added = try await self.send(server, "PUT", "/src?tagging", body: body)
            #expect(added.status == 403 && added.code == "SignatureDoesNotMatch")
            #expect(try await self.send(server, "GET", "/src?tagging").code == "NoSuchTagSet")
            let put = try await self.send(server, "PUT", "/src?tagging", body: body, signed: body)
            #expect(put.code == nil, "\(put.text)")
            #expect(try await self.send(server, "GET", "/src?tagging").text.contains(tag))
        }
    }

    @Test("A body that is signed like this has at most 4 MiB")
    func longBody() async throws {
        try await TestServer.run { server async throws in
            let body = [UInt8](repeating: 1, count: 4 << 20)
            #expect(try await self.send(server, "PUT", "/src/c", body: body, signed: body).status == 200)
            let longer = body + [1]
            let response = try await self.send(server, "PUT", "/src/d", body: longer, signed: longer)
            #expect(response.status == 400 && response.code == "InvalidRequest")
            #expect(try await server.send("GET", "/src/d").status == 404)
        }
    }

    @Test("A host signed without its port, as by git-annex, is accepted")
    func portlessHost() async throws {
        try await TestServer.run { server async throws in
            let get = try await self.send(server, "GET", "/src/o", host: "127.0.0.1")
            #expect(get.body == TestServer.hello)
            let other = try await self.send(server, "GET", "/src/o", host: "127.0.0.2")
            #expect(other.code == "SignatureDoesNotMatch")
        }
    }
}
