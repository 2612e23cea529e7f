/// The encryption setting of a bucket: the bytes of its document.
///
///     name of a cluster key text? | flags u8 | if bit 2: blocks SSE-C flag | if bit 3: key id text
///
/// Bit 0 of the flags is `BucketKeyEnabled`, and bit 1 says that there is no default.
package struct BucketEncryption: Hashable, Sendable, BinaryRecord {
    /// Whether new objects are encrypted without a header; a setting may only block SSE-C.
    package var hasDefault = true
    /// The cluster key of SSE-KMS; nil for SSE-S3.
    package var keyName: String?
    package var label = KeyLabel()
    /// Whether new objects under SSE-C are refused; nil if the client has not said.
    package var blocksCustomerKeys: Bool?

    /// SSE-S3 by default.
    package init() {}

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.keyName = try reader.readOptional { reader throws(RecordError) in
            try reader.readString(limit: KeyVersion.nameBytes)
        }
        let flags: UInt8 = try reader.read()
        guard flags < 16 else { throw .unknownTag(flags) }
        self.label.isBucketKeyEnabled = flags & 1 != 0
        self.hasDefault = flags & 2 == 0
        if flags & 4 != 0 { self.blocksCustomerKeys = try reader.readBool() }
        if flags & 8 != 0 { self.label.id = try reader.readString(limit: KeyLabel.idBytes) }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeOptional(self.keyName) { $0.writeString($1) }
        var flags: UInt8 = self.label.isBucketKeyEnabled ? 1 : 0
        if !self.hasDefault { flags |= 2 }
        if self.blocksCustomerKeys != nil { flags |= 4 }
        if self.label.id != nil { flags |= 8 }
        writer.write(flags)
        if let blocks = self.blocksCustomerKeys { writer.write(blocks) }
        if let id = self.label.id { writer.writeString(id) }
    }
}

extension BucketSettings {
    /// The encryption setting; a document that cannot be read counts as SSE-S3, never as none.
    package var encryption: BucketEncryption? {
        self[.encryption].map { (try? BucketEncryption(decoding: $0)) ?? BucketEncryption() }
    }
}
