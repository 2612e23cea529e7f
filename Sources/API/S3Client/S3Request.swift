package import NIOCore
package import S3Protocol

/// A request for an ``S3Client``, on a bucket or on one of its keys.
package struct S3Request: Sendable {
    package enum Method: String, Sendable {
        case get = "GET"
        case head = "HEAD"
        case put = "PUT"
        case post = "POST"
        case delete = "DELETE"
    }

    package enum Body: Sendable {
        /// Bytes in memory, which are sent with their SHA-256 and their MD5.
        case document([UInt8])
        /// `next` returns exactly `bytes` in all, and then nil. The signature covers them only with `sha256`.
        case content(bytes: UInt64, sha256: [UInt8]? = nil, next: @Sendable () async throws -> ByteBuffer?)
    }

    package var method: Method
    /// Empty for a request on the store itself.
    package var bucket: String
    /// The object's key; nil for a request on the bucket itself.
    package var key: String?
    /// Parameters without a value are left out.
    package var query: [(String, String?)] = []
    package var headers: [HeaderField] = []
    package var body: Body?

    package init(_ method: Method, _ bucket: String, _ key: String? = nil, query: [(String, String?)] = []) {
        self.method = method
        self.bucket = bucket
        self.key = key
        self.query = query
    }

    /// The same request with other headers.
    package func with(_ headers: [HeaderField]) -> S3Request {
        var request = self
        request.headers = headers
        return request
    }

    /// Path-style.
    var target: RequestTarget {
        RequestTarget(
            path: Array(("/" + self.bucket + (self.key.map { "/" + $0 } ?? "")).utf8),
            query: self.query.compactMap { name, value in value.map { .init(name: name, value: $0) } }
        )
    }

    /// Whether the response has an object's content or its length.
    var readsObject: Bool {
        [.get, .head].contains(self.method) && self.key != nil
            && self.query.allSatisfy { ["versionId", "partNumber"].contains($0.0) }
    }

    /// Whether a store may send the status 200 and blanks before it knows the result, as for a copy or a completion.
    package var hasLateResult: Bool { self.method == .post || self.headers.first("x-amz-copy-source") != nil }
}
