package import NIOCore
import NIOHTTP1
package import OutgoingHTTP
package import S3Protocol

/// S3 client for one endpoint: path-style requests, one connection each.
///
/// For the command line and for tests: it does not retry, and throws the server's errors unchanged.
package struct S3Client: Sendable {
    package let origin: HTTPOrigin
    package var http: HTTPEndpoint
    private let signer: RequestSigner
    private let now: @Sendable () -> CalendarTime

    /// Creates a client.
    ///
    /// `now` returns the time for signatures; servers reject a time that is off by 15 minutes.
    package init(_ origin: HTTPOrigin, signer: RequestSigner, now: @escaping @Sendable () -> CalendarTime) {
        self.origin = origin
        self.http = HTTPEndpoint(origin)
        self.signer = signer
        self.now = now
    }

    /// Sends any request whose body and response fit into memory.
    ///
    /// The function also throws if a response has the status 200 but an error in its body.
    package func send(_ request: S3Request) async throws -> S3Response {
        let answer = try await self.send(
            request.method,
            RequestTarget(
                path: self.target(request.bucket, request.key).path,
                query: request.query.map { .init(name: $0.0, value: $0.1) }
            ),
            request.headers,
            payload: request.body == nil ? .empty : request.bodyHash.map { .sha256($0) } ?? .unsigned,
            body: request.body.map { .whole($0) }
        ) { head, body in S3Response(head, text: try await body.text()) }
        if let failure = S3Failure(status: answer.status, text: answer.text) { throw failure }
        return answer
    }

    // MARK: Buckets

    /// Creates a bucket.
    ///
    /// Succeeds if the user owns the bucket already.
    package func createBucket(_ bucket: String) async throws {
        do {
            try await self.simple("PUT", self.target(bucket))
        } catch let failure as S3Failure where failure.code == "BucketAlreadyOwnedByYou" {}
    }

    package func deleteBucket(_ bucket: String) async throws {
        try await self.simple("DELETE", self.target(bucket))
    }

    /// Names of all buckets, sorted.
    package func buckets() async throws -> [String] {
        let answer = try await self.simple("GET", RequestTarget(path: [0x2F]))
        return try answer.document().all("Buckets").flatMap(\.children).compactMap { $0["Name"] }
    }

    // MARK: Objects

    /// Stores an object of `count` bytes, which `body` returns piece by piece.
    ///
    /// If the caller passes the body's SHA-256, the server verifies the bytes that it receives.
    @discardableResult
    package func put(
        _ key: String,
        in bucket: String,
        query: [(String, String)] = [],
        count: UInt64,
        hash: [UInt8]? = nil,
        headers: [HeaderField] = [],
        body: @escaping @Sendable () async throws -> ByteBuffer?
    ) async throws -> S3Response {
        try await self.send(
            "PUT",
            RequestTarget(path: self.target(bucket, key).path, query: query.map { .init(name: $0.0, value: $0.1) }),
            headers,
            payload: hash.map { .sha256($0) } ?? .unsigned,
            body: .stream(bytes: count, next: body)
        ) { head, body in S3Response(head, text: try await body.text()) }
    }

    /// Reads an object, or the range in a `range` header.
    package func get<Result: Sendable>(
        _ key: String,
        in bucket: String,
        headers: [HeaderField] = [],
        receive: (S3Response, inout HTTPResponseBody) async throws -> Result
    ) async throws -> Result {
        try await self.send("GET", self.target(bucket, key), headers) { head, body in
            try await receive(S3Response(head, text: ""), &body)
        }
    }

    package func head(_ key: String, in bucket: String) async throws -> S3Response {
        try await self.simple("HEAD", self.target(bucket, key))
    }

    package func delete(_ key: String, in bucket: String) async throws {
        try await self.simple("DELETE", self.target(bucket, key))
    }

    /// Copies an object on the server.
    ///
    /// The function also throws if the response has the status 200 but an error in its body.
    @discardableResult
    package func copy(
        _ source: String,
        in sourceBucket: String,
        to target: String,
        in bucket: String,
        headers: [HeaderField] = []
    ) async throws -> S3Response {
        let path = PercentEncoding.encode("/\(sourceBucket)/\(source)".utf8, escapingSlash: false)
        let answer = try await self.simple(
            "PUT",
            self.target(bucket, target),
            headers + [HeaderField("x-amz-copy-source", path)]
        )
        if let failure = S3Failure(status: answer.status, text: answer.text) { throw failure }
        return answer
    }

    /// Lists one page of a bucket's keys.
    package func list(
        _ bucket: String,
        prefix: String = "",
        after token: String? = nil
    ) async throws -> (keys: [String], next: String?) {
        let request = ObjectPage.request(in: bucket, query: [("prefix", prefix)], after: token)
        let page = try ObjectPage(try await self.send(request).document())
        return (keys: page.entries.map(\.name), next: page.next)
    }

    // MARK: Requests

    private func target(_ bucket: String, _ key: String? = nil) -> RequestTarget {
        RequestTarget(path: Array((key.map { "/\(bucket)/\($0)" } ?? "/\(bucket)").utf8))
    }

    /// Sends a request without a body, whose response fits into memory.
    @discardableResult
    private func simple(
        _ method: String,
        _ target: RequestTarget,
        _ headers: [HeaderField] = []
    ) async throws -> S3Response {
        try await self.send(method, target, headers) { head, body in
            S3Response(head, text: try await body.text())
        }
    }

    private func send<Result: Sendable>(
        _ method: String,
        _ target: RequestTarget,
        _ headers: [HeaderField],
        payload: PayloadHash = .empty,
        body: HTTPEndpoint.Body? = nil,
        receive: (HTTPResponseHead, inout HTTPResponseBody) async throws -> Result
    ) async throws -> Result {
        let signed = self.signer.signed(
            method: method,
            target: target,
            headers: headers + [HeaderField("host", self.origin.description)],
            payload: payload,
            at: self.now()
        )
        return try await self.http.send(
            HTTPMethod(rawValue: method),
            target.text,
            headers: HTTPHeaders(signed.map { ($0.name, $0.value) }),
            body: body
        ) { head, body in
            guard (200..<300).contains(head.status.code) else {
                let text = try await body.text(limit: 64 << 10)
                let status = Int(head.status.code)
                var failure = S3Failure(status: status, text: text) ?? S3Failure(status: status)
                failure.retryAfter = head.headers.first(name: "retry-after").flatMap { Int($0) }
                throw failure
            }
            return try await receive(head, &body)
        }
    }
}
