import Cryptography
import NIOCore
package import Runtime
package import StoreModel
import Wire

/// The key of a version or an upload, which wraps the data keys of its extents.
///
///     cluster key, or customer's key ─wraps─► content key ─wraps─► data keys ─encrypt─► blocks
///
/// A copy by reference shares it, so a copy and a rotation rewrap one key at any size.
/// Source: docs/protocol/encryption.md.
package struct ContentKey: Sendable {
    let key: SymmetricKey
    /// The key as a version stores it.
    package private(set) var wrapped: WrappedKey
    /// Set if a customer's key wraps it.
    let customer: CustomerKey?

    /// A new key.
    package init(wrappedBy wrapper: WrappingKey, _ random: any RandomSource) {
        self.init(SymmetricKey(drawing: random.next), wrappedBy: wrapper)
    }

    init(_ key: SymmetricKey, wrappedBy wrapper: WrappingKey) {
        let bytes = WrappedBytes(exactly: wrapper.key.wrap(key))
        self.key = key
        self.wrapped = WrappedKey(wrapper.kind, keyID: wrapper.id, bytes: bytes, label: wrapper.label)
        self.customer = wrapper.customer
    }

    /// Nil unless `wrapper` has wrapped the key.
    package init?(_ wrapped: WrappedKey, wrappedBy wrapper: WrappingKey) {
        guard let key = wrapper.key.unwrap(wrapped.bytes.encoded) else { return nil }
        self.key = key
        self.wrapped = wrapped
        self.customer = wrapper.customer
    }

    /// The same key under another wrapping key.
    package func rewrapped(by wrapper: WrappingKey) -> ContentKey {
        var key = ContentKey(self.key, wrappedBy: wrapper)
        key.wrapped.hidesPartETags = self.wrapped.hidesPartETags
        return key
    }

    // MARK: Data keys

    /// A new key for one body.
    package func newDataKey(_ random: any RandomSource) -> DataKey {
        self.wrap(SymmetricKey(drawing: random.next))
    }

    /// The data key of an extent; nil unless this key has wrapped it.
    package func dataKey(_ wrapped: WrappedBytes) -> DataKey? {
        self.key.unwrap(wrapped.encoded).map { DataKey(key: $0, wrapped: wrapped) }
    }

    /// Extents of other content, with their data keys wrapped by this key; nil if one is damaged.
    package func adopt(_ extents: [Extent], of owner: ContentKey) -> [Extent]? {
        var extents = extents
        for index in extents.indices {
            guard let wrapped = extents[index].key else { continue }
            guard let data = owner.dataKey(wrapped) else { return nil }
            extents[index].key = self.wrap(data.key).wrapped
        }
        return extents
    }

    private func wrap(_ key: SymmetricKey) -> DataKey {
        DataKey(key: key, wrapped: WrappedBytes(exactly: self.key.wrap(key)))
    }

    /// Decrypts the inline content of a version; nil if it is not authentic.
    package func content(inline bytes: [UInt8], _ encryption: VersionEncryption) -> [UInt8]? {
        guard !bytes.isEmpty else { return [] }
        let chunk = StoredChunk(inline: bytes, tag: encryption.tag)
        let content = try? encryption.extent?.key.flatMap(self.dataKey)?.content(of: chunk.whole, at: 0)
        return content.map { Array($0.readableBytesView) }
    }

    // MARK: ETags

    /// The ETag for an MD5: under a customer's key it is encrypted, otherwise it is the same.
    ///
    /// The ETag of an object of parts is no MD5 of content, and stays as it is.
    package func etag(forMD5 md5: String) -> String {
        self.customer?.etags.permute(digits: md5, isInverse: false) ?? md5
    }

    /// The inverse of ``etag(forMD5:)``.
    package func md5(ofETag etag: String) -> String {
        self.customer?.etags.permute(digits: etag, isInverse: true) ?? etag
    }

    /// The ETag of a part for its MD5: encrypted if the content was first stored under a customer's key.
    ///
    /// The content key encrypts it, and not the customer's key. Copies by reference share the list of parts, and so
    /// can decrypt its ETags under any later key.
    package func partETag(forMD5 md5: String) -> String { self.permuted(part: md5, isInverse: false) }

    /// The inverse of ``partETag(forMD5:)``.
    package func md5(ofPartETag etag: String) -> String { self.permuted(part: etag, isInverse: true) }

    private func permuted(part digits: String, isInverse: Bool) -> String {
        guard self.wrapped.hidesPartETags else { return digits }
        return SymmetricKey(from: self.key, for: "part etag").permute(digits: digits, isInverse: isInverse)
    }
}

extension SymmetricKey {
    /// Encrypts or decrypts 32 hexadecimal digits, and returns any other text unchanged.
    fileprivate func permute(digits: String, isInverse: Bool) -> String {
        guard let bytes = Hexadecimal.bytes(digits), bytes.count == 16 else { return digits }
        return Hexadecimal.text(self.permute(bytes, isInverse: isInverse))
    }
}
