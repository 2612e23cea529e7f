import S3Protocol
import Testing

/// Signatures of clients that deviate from Amazon's specification.
struct ClientSignatureTests {
    private static let key = SigningKey(SecretKey("SK"), CredentialScope(date: "20261223", region: "us-east-1"))
    /// The time of the last request.
    private static let now = CalendarTime(seconds: 1_797_999_545)

    /// A request as sent by Debian's curl 7.88.1 with `--aws-sigv4 aws:amz:us-east-1:s3`.
    private func curl(_ method: String, _ target: String, second: Int, _ signature: String) throws -> SignableRequest {
        SignableRequest(
            method: method,
            target: try RequestTarget(parsing: target),
            headers: [
                HeaderField("Host", "127.0.0.1:18999"),
                HeaderField(
                    "Authorization",
                    "AWS4-HMAC-SHA256 Credential=AK/20261223/us-east-1/s3/aws4_request, "
                        + "SignedHeaders=host;x-amz-date, Signature=\(signature)"
                ),
                HeaderField("X-Amz-Date", "20261223T04190\(second)Z"),
                HeaderField("User-Agent", "curl/7.88.1"),
            ],
            sentTarget: target
        )
    }

    @Test(
        "curl 7.88 signs path and query as it sends them, and the hash of an empty body for -T",
        arguments: [
            (
                "GET", "/b?list-type=2&prefix=a/b&delimiter=%2F", 3,
                "067d9d5eb3f5b9db28a9a0a83d24875603acf62abe1842fb8d9c4147836d50ad"
            ),
            ("GET", "/b?acl", 4, "47bf472e4ba81763dd565bcb9420bcc0da872e25aabae036052ef5b0f3524617"),
            ("PUT", "/b/k", 4, "1ba25a872dd151f7b1089f0456fa2fcd0ca68e5d72e26ad1c9256814fcd3bbae"),
        ]
    )
    func curl(method: String, target: String, second: Int, signature: String) throws {
        let request = try self.curl(method, target, second: second, signature)
        let claim = try #require(try SignatureClaim.find(in: request))
        let verified = try claim.verify(request, with: Self.key, at: Self.now)
        #expect(verified.payload == .unsigned && verified.signedPayload == .unsigned)
        let other = try self.curl("DELETE", target, second: second, signature)
        #expect(throws: S3Error.self) { try claim.verify(other, with: Self.key, at: Self.now) }
    }

    @Test("The signature of curl 7.88 with --data-binary is valid only for the signed body")
    func curlWithBody() throws {
        let request = try self.curl(
            "PUT",
            "/b/k%20x%2Fy",
            second: 5,
            "05642e29239b96dd19360921821527239af916518db3d4d7541164a47f28150b"
        )
        let claim = try #require(try SignatureClaim.find(in: request))
        #expect(claim.mayCoverBody)
        let error = #expect(throws: S3Error.self) {
            try claim.verify(request, with: Self.key, at: Self.now)
        }
        #expect(error?.code == .signatureDoesNotMatch)
        let hello = PayloadHash(of: Array("hello".utf8))
        let verified = try claim.verify(request, with: Self.key, at: Self.now, body: hello)
        #expect(verified.payload == hello && verified.signedPayload == hello)
        #expect(throws: S3Error.self) {
            let other = PayloadHash(of: Array("hellO".utf8))
            _ = try claim.verify(request, with: Self.key, at: Self.now, body: other)
        }
    }

    @Test("A signature does not verify if the signed payload hash is removed")
    func strippedHash() throws {
        let request = try AmazonExample.all[1].signed()
        let stripped = SignableRequest(
            method: request.method,
            target: request.target,
            headers: request.headers.filter { $0.name != "x-amz-content-sha256" }
        )
        let claim = try #require(try SignatureClaim.find(in: stripped))
        #expect(throws: S3Error.self) {
            try claim.verify(stripped, with: AmazonExample.key, at: AmazonExample.time)
        }
        #expect(throws: S3Error.self) {
            let body = PayloadHash(of: Array("Welcome to Amazon S3.".utf8))
            _ = try claim.verify(stripped, with: AmazonExample.key, at: AmazonExample.time, body: body)
        }
    }

    @Test(
        "git-annex signs the host without its port; another host is not believed",
        arguments: [
            ("localhost", "localhost:7330", true), ("[::1]", "[::1]:7330", true),
            ("localhost", "example.com:7330", false), ("localhost:7330", "localhost", false),
            ("localhost:7330", "localhost:7331", false), ("[:", "[::1]", false),
        ]
    )
    func portlessHost(signed: String, sent: String, isBelieved: Bool) throws {
        let target = try RequestTarget(parsing: "/b/k")
        let headers = AmazonExample.signer.signed(
            method: "GET",
            target: target,
            headers: [HeaderField("host", signed)],
            payload: .empty,
            at: AmazonExample.time
        )
        let request = SignableRequest(
            method: "GET",
            target: target,
            headers: headers.map { $0.name == "host" ? HeaderField("host", sent) : $0 }
        )
        let claim = try #require(try SignatureClaim.find(in: request))
        let verified = try? claim.verify(request, with: AmazonExample.key, at: AmazonExample.time)
        #expect((verified != nil) == isBelieved)
    }
}
