/// A key of 256 bits under AES key wrap (RFC 3394): 40 bytes.
///
/// Equal keys under one wrapping key give equal bytes. It holds no reference, so versions stay cheap to copy.
package struct WrappedBytes: Hashable, Sendable, BinaryRecord {
    package static let byteCount = 40

    private let first: UInt64
    private let second: UInt64
    private let third: UInt64
    private let fourth: UInt64
    private let fifth: UInt64

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.first = try reader.read()
        self.second = try reader.read()
        self.third = try reader.read()
        self.fourth = try reader.read()
        self.fifth = try reader.read()
    }

    package func encode(into writer: inout ByteWriter) {
        for word in [self.first, self.second, self.third, self.fourth, self.fifth] {
            writer.write(word)
        }
    }
}

/// The authentication tag of AES-GCM: 16 bytes.
package struct AuthenticationTag: Hashable, Sendable, BinaryRecord {
    package static let byteCount = 16

    private let high: UInt64
    private let low: UInt64

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.high = try reader.read()
        self.low = try reader.read()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.high)
        writer.write(self.low)
    }
}

/// The content key of a version or an upload, wrapped by a cluster key or by a customer's key.
///
///     kind u8 (bit 7: with a label; bit 6: `hidesPartETags != (kind == .customer)`)
///     | id of the cluster key u64 | wrapped bytes | label
///
/// Source: docs/protocol/encryption.md.
package struct WrappedKey: Hashable, Sendable, BinaryRecord {
    /// The kind of server-side encryption that the client has asked for.
    package enum Kind: UInt8, Hashable, Sendable {
        /// SSE-S3: the default cluster key.
        case managed = 1
        /// SSE-KMS: a cluster key that the client names.
        case named = 2
        /// SSE-C: a key that the client sends with each request.
        case customer = 3
    }

    private static let labelFlag: UInt8 = 0x80
    private static let partsFlag: UInt8 = 0x40

    package let kind: Kind
    /// The ``KeyVersion/id`` of the cluster key; 0 for a customer's key.
    package let keyID: UInt64
    package let bytes: WrappedBytes
    /// Empty unless the kind is SSE-KMS.
    package var label = KeyLabel()
    /// Whether the content key encrypts the ETags of parts, because a customer's key has wrapped it first.
    package var hidesPartETags: Bool

    package init(_ kind: Kind, keyID: UInt64, bytes: WrappedBytes, label: KeyLabel = KeyLabel()) {
        self.hidesPartETags = kind == .customer
        self.kind = kind
        self.keyID = keyID
        self.bytes = bytes
        self.label = label
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let tag: UInt8 = try reader.read()
        guard let kind = Kind(rawValue: tag & ~(Self.labelFlag | Self.partsFlag)) else { throw .unknownTag(tag) }
        self.hidesPartETags = (kind == .customer) == (tag & Self.partsFlag == 0)
        self.kind = kind
        self.keyID = try reader.read()
        self.bytes = try WrappedBytes(from: &reader)
        guard tag & Self.labelFlag != 0 else { return }
        self.label = try KeyLabel(from: &reader)
        guard !self.label.isEmpty else { throw .invalid("label of a key") }
    }

    package func encode(into writer: inout ByteWriter) {
        let parts = self.hidesPartETags == (self.kind == .customer) ? 0 : Self.partsFlag
        writer.write(self.kind.rawValue | parts | (self.label.isEmpty ? 0 : Self.labelFlag))
        writer.write(self.keyID)
        self.bytes.encode(into: &writer)
        if !self.label.isEmpty { self.label.encode(into: &writer) }
    }
}

/// How the content of a version is encrypted.
///
///     wrapped key | is partial flag | extent? | tag?
package struct VersionEncryption: Hashable, Sendable, BinaryRecord {
    package var key: WrappedKey
    /// Whether some extents are unencrypted: the upload was unencrypted, and some of its parts were copies of encrypted
    /// objects.
    package var isPartial = false
    /// The only extent; nil if the content is empty, or if the manifest lists several.
    package var extent: Extent?
    /// The tag of inline content.
    package var tag: AuthenticationTag?

    package init(_ key: WrappedKey, extent: Extent? = nil) {
        self.key = key
        self.extent = extent
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.key = try WrappedKey(from: &reader)
        self.isPartial = try reader.readBool()
        self.extent = try reader.readOptional()
        self.tag = try reader.readOptional()
    }

    package func encode(into writer: inout ByteWriter) {
        self.key.encode(into: &writer)
        writer.write(self.isPartial)
        writer.writeOptional(self.extent)
        writer.writeOptional(self.tag)
    }
}

/// The secret of an access key, encrypted with a content key of its own.
///
///     wrapped key | tag | ciphertext: bytes
package struct EncryptedSecret: Hashable, Sendable, BinaryRecord {
    package let key: WrappedKey
    package let tag: AuthenticationTag
    package let ciphertext: [UInt8]

    package init(key: WrappedKey, tag: AuthenticationTag, ciphertext: [UInt8]) {
        self.key = key
        self.tag = tag
        self.ciphertext = ciphertext
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.key = try WrappedKey(from: &reader)
        self.tag = try AuthenticationTag(from: &reader)
        self.ciphertext = try reader.readBytes(limit: Limit.secretBytes)
    }

    package func encode(into writer: inout ByteWriter) {
        self.key.encode(into: &writer)
        self.tag.encode(into: &writer)
        writer.writeBytes(self.ciphertext)
    }
}
