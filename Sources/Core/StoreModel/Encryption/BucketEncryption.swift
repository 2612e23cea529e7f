/// The default encryption of a bucket: the bytes of its document.
///
///     name of a cluster key text? | bucket key flag
package struct BucketEncryption: Hashable, Sendable, BinaryRecord {
    /// The cluster key of SSE-KMS; nil for SSE-S3.
    package var keyName: String?
    /// S3's `BucketKeyEnabled`, which clients read back; it has no effect.
    package var isBucketKeyEnabled: Bool

    package init(keyName: String? = nil, isBucketKeyEnabled: Bool = false) {
        self.keyName = keyName
        self.isBucketKeyEnabled = isBucketKeyEnabled
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.keyName = try reader.readOptional { reader throws(RecordError) in
            try reader.readString(limit: KeyVersion.nameBytes)
        }
        self.isBucketKeyEnabled = try reader.readBool()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeOptional(self.keyName) { $0.writeString($1) }
        writer.write(self.isBucketKeyEnabled)
    }
}

extension BucketSettings {
    /// The default encryption; a document that cannot be read counts as SSE-S3, never as none.
    package var encryption: BucketEncryption? {
        self[.encryption].map { (try? BucketEncryption(decoding: $0)) ?? BucketEncryption() }
    }
}
