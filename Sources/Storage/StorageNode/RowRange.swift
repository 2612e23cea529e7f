import StoreModel

/// Key prefixes of rows by sort.
enum RowRange {
    /// The tag of an object's key (``RegisterKey``).
    static let objects = RegisterKey.objectRows.start
    /// The tag of a part of an upload.
    static let parts: [UInt8] = [0x18]
    /// The tag of a manifest.
    static let manifests: [UInt8] = [0x20]
    /// The tag of a dead letter.
    static let deadLetters: [UInt8] = [0x30]
    /// The tag of a bucket's name (``RegisterKey``).
    static let buckets: [UInt8] = [0x40]

    static func objects(of bucket: BucketID) -> [UInt8] { Self.objects + bucket.encoded }

    static func uploads(of bucket: BucketID) -> [UInt8] { [0x14] + bucket.encoded }

    static func parts(of upload: UploadID, in bucket: BucketID) -> [UInt8] {
        Self.parts + bucket.encoded + upload.encoded
    }
}
