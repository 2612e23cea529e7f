import ChunkClient
import Encryption
import Manifests
import NIOCore
import ObjectStore
import StoreModel

/// The content of a new version, stored and not committed yet.
struct StoredBody: Sendable {
    let bytes: UInt64
    /// Empty for inline content that was taken over from another version.
    var etag = ""
    var content: VersionContent
    /// Keeps the content; nil if it is inline.
    var reference: ManifestReference?
    var encryption: VersionEncryption?

    /// An uploaded body; `dataKey` has encrypted its chunks, and encrypts inline content here.
    init(_ uploaded: UploadedContent<ManifestReference>, key: ContentKey?, dataKey: DataKey?) {
        self.bytes = uploaded.bytes
        self.etag = key?.etag(forMD5: uploaded.etag) ?? uploaded.etag
        self.encryption = key.map {
            VersionEncryption($0.wrapped, extent: dataKey?.extent(of: uploaded.bytes))
        }
        switch uploaded.content {
        case .inline(let bytes):
            let encrypted = bytes.isEmpty ? nil : dataKey?.encrypt(inline: bytes)
            self.content = .inline(encrypted?.ciphertext ?? bytes)
            self.encryption?.tag = encrypted?.tag
        case .chunks(let segments, let reference):
            (self.content, self.reference) = (reference.content(segments), reference)
        }
    }

    init(inline bytes: [UInt8], _ encryption: VersionEncryption) {
        self.bytes = UInt64(bytes.count)
        self.content = .inline(bytes)
        self.encryption = encryption
    }
}

/// Inline content as a body.
actor InlineBody: BodySource {
    private var bytes: ByteBuffer?

    init(_ bytes: ByteBuffer) { self.bytes = bytes.readableBytes > 0 ? bytes : nil }

    func next() -> ByteBuffer? { self.bytes.take() }
}
