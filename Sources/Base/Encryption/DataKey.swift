import Cryptography
package import NIOCore
package import StoreModel
package import Wire

/// The key that encrypts the blocks of one request body, and nothing else.
///
/// The nonce of a block is its position in that body, so no nonce repeats, and a block in another place is not
/// authentic. Source: docs/protocol/encryption.md.
package struct DataKey: Sendable {
    let key: SymmetricKey
    /// The key as an ``Extent`` stores it.
    package let wrapped: WrappedBytes

    /// The extent of a whole body; nil if that is empty.
    package func extent(of bytes: UInt64) -> Extent? {
        bytes > 0 ? Extent(key: self.wrapped, length: bytes) : nil
    }

    /// Encrypts the stored bytes of an unencrypted chunk that begins at this offset of the body.
    package func encrypt(_ chunk: StoredChunk, at offset: UInt64) -> StoredChunk {
        let first = offset / UInt64(Limit.blockBytes)
        let encrypted = chunk.whole.transformed { index, entry, contentBytes, stored in
            let data = Self.associatedData(entry.codec, contentBytes)
            let tag = unsafe stored.withUnsafeMutableReadableBytes {
                unsafe self.key.encrypt($0, nonce: first + UInt64(index), authenticating: data)
            }
            return AuthenticationTag(exactly: tag)
        }
        return StoredChunk(encrypted)
    }

    /// The content of encrypted blocks, the first of which has the byte at this offset of the body.
    ///
    /// - Throws: ``BlockError/notAuthentic(block:)``, also for an unencrypted block.
    package func content(of slice: ChunkSlice, at offset: UInt64) throws(BlockError) -> ByteBuffer {
        let first = offset / UInt64(Limit.blockBytes)
        return try slice.content { index, entry, contentBytes, stored, target in
            let data = Self.associatedData(entry.codec, contentBytes)
            let nonce = first + UInt64(index)
            let tag = entry.tag?.encoded ?? []
            var isAuthentic = false
            _ = unsafe stored.withUnsafeReadableBytes { source in
                unsafe target.writeWithUnsafeMutableBytes(minimumWritableBytes: source.count) {
                    isAuthentic = unsafe self.key.decrypt(
                        source,
                        into: $0,
                        nonce: nonce,
                        authenticating: data,
                        tag: tag
                    )
                    return source.count
                }
            }
            return isAuthentic
        }
    }

    /// Encrypts inline content like a chunk of one uncompressed block.
    ///
    /// - Precondition: the content is not empty.
    package func encrypt(inline bytes: [UInt8]) -> (ciphertext: [UInt8], tag: AuthenticationTag?) {
        let chunk = self.encrypt(.encode(ByteBuffer(bytes: bytes), with: .raw), at: 0)
        return (Array(chunk.blocks.readableBytesView), chunk.table[0].tag)
    }

    private static func associatedData(_ codec: BlockCodec, _ contentBytes: Int) -> [UInt8] {
        var writer = ByteWriter(reserving: 5)
        writer.write(codec.rawValue)
        writer.write(UInt32(contentBytes))
        return writer.bytes
    }
}

extension StoredChunk {
    /// Inline content as a chunk, with its tag if it is encrypted; this needs no key.
    ///
    /// - Precondition: the content is not empty.
    package init(inline bytes: [UInt8], tag: AuthenticationTag?) {
        let plain = StoredChunk.encode(ByteBuffer(bytes: bytes), with: .raw)
        self.init(plain.whole.transformed { _, _, _, _ in tag })
    }
}

extension BinaryRecord {
    /// Decodes bytes that the cipher has produced, which have the right length.
    init(exactly bytes: [UInt8]) {
        guard let record = try? Self(decoding: bytes) else {
            preconditionFailure("The cipher's output has a fixed length.")
        }
        self = record
    }
}
