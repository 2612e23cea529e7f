/// How a client has asked for SSE-KMS; responses repeat it, and it has no other effect.
///
///     key id text? | bucket key flag
package struct KeyLabel: Hashable, Sendable, BinaryRecord {
    /// Longest key id, in bytes: an ARN with the longest name of a key has about half of that.
    package static let idBytes = 256

    /// A name, an alias or an ARN, in visible ASCII; nil if the client has named no key.
    package var id: String?
    /// S3's `BucketKeyEnabled`.
    package var isBucketKeyEnabled: Bool

    package init(id: String? = nil, isBucketKeyEnabled: Bool = false) {
        self.id = id
        self.isBucketKeyEnabled = isBucketKeyEnabled
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.id = try reader.readOptional { reader throws(RecordError) in
            try reader.readString(limit: Self.idBytes)
        }
        self.isBucketKeyEnabled = try reader.readBool()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeOptional(self.id) { $0.writeString($1) }
        writer.write(self.isBucketKeyEnabled)
    }

    package var isEmpty: Bool { self == KeyLabel() }
}
