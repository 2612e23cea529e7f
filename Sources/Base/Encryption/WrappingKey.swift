import Cryptography
package import StoreModel

/// A key that wraps content keys: a version of a cluster key, or a customer's key.
package struct WrappingKey: Sendable {
    let key: SymmetricKey
    let kind: WrappedKey.Kind
    /// The ``KeyVersion/id`` of a cluster key; 0 for a customer's key.
    package let id: UInt64
    var customer: CustomerKey?
    /// The label of the keys that it wraps.
    package var label = KeyLabel()
}

/// The key of SSE-C, which a client sends with each request; nodes never store it.
package struct CustomerKey: Hashable, Sendable {
    private let wrapping: SymmetricKey
    /// The key that encrypts ETags.
    let etags: SymmetricKey

    /// Nil unless there are 32 bytes.
    package init?(_ bytes: [UInt8]) {
        guard let key = SymmetricKey(bytes) else { return nil }
        self.wrapping = SymmetricKey(from: key, for: "wrap")
        self.etags = SymmetricKey(from: key, for: "etag")
    }

    package var wrapper: WrappingKey {
        WrappingKey(key: self.wrapping, kind: .customer, id: 0, customer: self)
    }

    /// The content key; nil unless this key has wrapped it.
    package func unwrap(_ wrapped: WrappedKey) -> ContentKey? {
        ContentKey(wrapped, wrappedBy: self.wrapper)
    }
}

/// The server-side encryption that a request asks for.
package enum EncryptionRequest: Hashable, Sendable {
    /// SSE-S3.
    case managed
    /// SSE-KMS, with the name of a cluster key.
    case named(String, label: KeyLabel = KeyLabel())
    /// SSE-C.
    case customer(CustomerKey)

    /// What the default of a bucket asks for; nil if the setting has no default.
    package init?(_ setting: BucketEncryption) {
        guard setting.hasDefault else { return nil }
        self = setting.keyName.map { .named($0, label: setting.label) } ?? .managed
    }

    /// Writes what tells it from other requests; a customer's key cannot be derived from that.
    package func writeIdentity(to writer: inout ByteWriter) {
        switch self {
        case .managed: writer.write(UInt8(1))
        case .named(let name, let label):
            writer.write(UInt8(2))
            writer.writeString(name)
            label.encode(into: &writer)
        case .customer(let key):
            writer.write(UInt8(3))
            writer.write(key.etags.fingerprint)
        }
    }

    /// The default of a bucket, else that of a cluster that `encryptsAll`; nil if there is none.
    package init?(defaultOf bucket: BucketSettings, encryptsAll: Bool) {
        let own = bucket.encryption.flatMap { EncryptionRequest($0) }
        guard let request = own ?? (encryptsAll ? .managed : nil) else { return nil }
        self = request
    }
}
