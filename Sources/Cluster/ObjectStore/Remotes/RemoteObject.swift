package import Encryption
package import StoreModel

/// What another store says about a version; nothing of it is verified.
package struct RemoteObject: Hashable, Sendable {
    package var versionID = RemoteVersion.nullID
    /// Without quotes, at most `Version.etagBytes`; nil if the store has none.
    package let etag: String?
    /// At most `Limit.assembledBytes`.
    package let size: UInt64
    /// In whole seconds, except in lists.
    package let modified: HybridTime
    /// The ACL is empty.
    package var attributes = ObjectAttributes(metadata: ObjectMetadata())
    package var checksum: Checksum?
    /// SSE-S3, or SSE-KMS with the name of the other store's key; nil if the object is unencrypted.
    package var encryption: EncryptionRequest?

    package init(etag: String?, size: UInt64, modified: HybridTime) {
        self.etag = etag
        self.size = size
        self.modified = modified
    }

    /// Whether two answers are about the same bytes.
    package func isSameVersion(as other: RemoteObject) -> Bool {
        (self.versionID, self.etag, self.size, self.modified) == (
            other.versionID, other.etag, other.size, other.modified
        )
    }

    /// The number of parts with which the ETag ends, 1 to `Limit.parts`; nil if it has none.
    package var partCount: Int? {
        let halves = self.etag?.split(separator: "-") ?? []
        guard halves.count == 2, let count = Int(halves[1]), (1...Limit.parts).contains(count) else { return nil }
        return count
    }
}

extension RemoteObject {
    /// The ETag without its quotes; nil if there is none that headers and conditions can carry.
    package static func etag(in text: String?) -> String? {
        let bytes = (text ?? "").utf8.filter { $0 != UInt8(ascii: "\"") }
        guard (1...Version.etagBytes).contains(bytes.count), bytes.allSatisfy({ (0x2D...0x7A).contains($0) }) else {
            return nil
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}
