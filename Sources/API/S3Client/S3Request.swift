package import NIOCore
package import S3Protocol

/// A request for ``S3Client/send(_:)``, on a bucket or on one of its keys.
package struct S3Request: Sendable {
    package var method: String
    package var bucket: String
    /// The object's key; nil for a request on the bucket itself.
    package var key: String?
    package var query: [(String, String)] = []
    package var headers: [HeaderField] = []
    /// The request's body; nil if it has none.
    package var body: ByteBuffer?
    /// The SHA-256 of the body; nil if the signature does not cover the body.
    package var bodyHash: [UInt8]?

    package init(_ method: String, _ bucket: String, _ key: String? = nil) {
        self.method = method
        self.bucket = bucket
        self.key = key
    }
}
