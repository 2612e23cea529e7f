import ChunkClient
import Encryption
import Manifests
import ObjectStore
package import StoreModel

/// The content of a new version, with all that describes its bytes.
///
/// The stored bytes and their encryption are one value, so that no writer can commit one without the other.
package struct DraftContent: Sendable {
    /// The bytes that clients read.
    let size: UInt64
    package var etag: String
    package var hasOpaqueETag = false
    package var checksums: [Checksum] = []
    /// See ``Version/parts``.
    package var parts: [PartRun] = []
    var stored: VersionContent
    /// Nil if the stored bytes are unencrypted.
    var encryption: VersionEncryption?
}

extension DraftContent {
    /// The content of an existing version; a draft must share or copy it unless it is inline.
    init(of version: Version) {
        self.init(
            size: version.size,
            etag: version.etag,
            hasOpaqueETag: version.hasOpaqueETag,
            checksums: version.checksums,
            parts: version.parts,
            stored: version.content,
            encryption: version.encryption
        )
    }

    /// An uploaded body; `dataKey` has encrypted its chunks, and encrypts inline content here.
    init(_ uploaded: UploadedContent<ManifestReference>, key: ContentKey?, dataKey: DataKey?) {
        self.size = uploaded.bytes
        self.etag = key?.etag(forMD5: uploaded.etag) ?? uploaded.etag
        self.encryption = key.map {
            VersionEncryption($0.wrapped, extent: dataKey?.extent(of: uploaded.bytes))
        }
        switch uploaded.content {
        case .inline(let bytes):
            let encrypted = bytes.isEmpty ? nil : dataKey?.encrypt(inline: bytes)
            self.stored = .inline(encrypted?.ciphertext ?? bytes)
            self.encryption?.tag = encrypted?.tag
        case .chunks(let segments, let reference): self.stored = reference.content(segments)
        }
    }
}
