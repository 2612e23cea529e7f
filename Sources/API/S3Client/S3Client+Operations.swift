package import NIOCore
package import S3Protocol

/// The operations that several commands need.
extension S3Client {
    /// Creates a bucket; succeeds if the user owns it already.
    package func createBucket(_ bucket: String) async throws {
        do {
            try await self.send(S3Request(.put, bucket))
        } catch let failure as S3Failure where failure.code == "BucketAlreadyOwnedByYou" {}
    }

    /// Stores an object of `count` bytes, which `body` returns piece by piece.
    ///
    /// If the caller passes the body's SHA-256, the server verifies the bytes that it receives.
    @discardableResult
    package func put(
        _ key: String,
        in bucket: String,
        count: UInt64,
        hash: [UInt8]? = nil,
        headers: [HeaderField] = [],
        body: @escaping @Sendable () async throws -> ByteBuffer?
    ) async throws -> S3Response {
        var request = S3Request(.put, bucket, key)
        request.headers = headers
        request.body = .content(bytes: count, sha256: hash, next: body)
        return try await self.send(request)
    }

    /// Reads an object, or the range in a `range` header.
    package func get<Result: Sendable>(
        _ key: String,
        in bucket: String,
        headers: [HeaderField] = [],
        receive: (S3Response, S3Stream) async throws -> Result
    ) async throws -> Result {
        var request = S3Request(.get, bucket, key)
        request.headers = headers
        let stream = try await self.open(request)
        guard stream.isSuccess else { throw await stream.failure() }
        return try await receive(S3Response(status: stream.status, fields: stream.headers, body: []), stream)
    }

    package func delete(_ key: String, in bucket: String) async throws {
        try await self.send(S3Request(.delete, bucket, key))
    }

    /// Copies an object on the server.
    @discardableResult
    package func copy(
        _ source: String,
        in sourceBucket: String,
        to target: String,
        in bucket: String,
        headers: [HeaderField] = []
    ) async throws -> S3Response {
        let path = PercentEncoding.encode("/\(sourceBucket)/\(source)".utf8, escapingSlash: false)
        var request = S3Request(.put, bucket, target)
        request.headers = headers + [HeaderField("x-amz-copy-source", path)]
        return try await self.send(request)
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
}
