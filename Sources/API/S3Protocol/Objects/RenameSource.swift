package import StoreModel

/// The source key of a rename: the value of `x-amz-rename-source`.
///
/// Source: S3 API Reference, "RenameObject".
package struct RenameSource: Hashable, Sendable {
    package static let header = "x-amz-rename-source"

    package let key: ObjectKey
    /// Whether the key begins with the bucket's name, so that the client may have meant another.
    package let isAmbiguous: Bool

    /// Parses `/bucket/key`, or else a literal key, even if that begins with the bucket's name.
    ///
    /// Decoded once; a plus is not a space.
    ///
    /// - Parameters:
    ///   - text: The value of the header; nil if there is none.
    ///   - bucket: The bucket of the request.
    /// - Throws: `InvalidRequest` and `InvalidArgument` for invalid names and for other buckets.
    package init(parsing text: String?, in bucket: BucketName) throws(S3Error) {
        guard let text, !text.isEmpty else {
            throw S3Error(.invalidRequest, "Missing required header for this request: \(Self.header)")
        }
        guard let bytes = PercentEncoding.decode(Array(text.utf8)[...]), UTF8.isText(bytes) else {
            throw Self.invalid("Invalid rename source encoding", text)
        }
        let isAbsolute = bytes.first == UInt8(ascii: "/")
        let path = bytes.dropFirst(isAbsolute ? 1 : 0)
        let isInBucket = path.starts(with: "\(bucket.text)/".utf8)
        guard isInBucket || !isAbsolute else {
            throw S3Error(.invalidRequest, "The source and the destination of a rename must be in the same bucket.")
        }
        let name = Array(isAbsolute ? path.dropFirst(bucket.text.utf8.count + 1) : path)
        guard let key = ObjectKey(name) else {
            throw Self.invalid("Invalid rename source object key", text)
        }
        self.key = key
        self.isAmbiguous = isInBucket && !isAbsolute
    }

    private static func invalid(_ message: String, _ text: String) -> S3Error {
        .invalidArgument(message, Self.header, text)
    }
}
