import ChunkStore
import Cryptography
import NIOCore
import PeerProtocol
import Runtime
import StoreModel
import Wire

/// Server-side composition: chunks made of pieces of others.
extension ChunkPuller {
    /// Stores a chunk that consists of the requested pieces, durably.
    ///
    /// Only the blocks that contain the pieces are transferred, and a repeated request transfers nothing.
    func compose(_ request: ComposeRequest) async throws(PeerFailure) -> ComposedChunk {
        let (fetched, isOwn) = try await self.coalesced(request.target) { () throws(PeerFailure) in
            try await self.composed(request)
        }
        guard let digest = fetched.digest else {
            throw PeerFailure(.badRequest, "the chunk is being pulled")
        }
        return ComposedChunk(bytesMoved: isOwn ? fetched.bytes : 0, digest: digest)
    }

    private func composed(_ request: ComposeRequest) async throws(PeerFailure) -> Fetched {
        if try await self.isStored(request.target) {
            let chunk = try await onChunks { () async throws(ChunkStoreError) in
                try await self.chunks.chunk(request.target)
            }
            let digest = await self.threads.run {
                (try? chunk.content()).map { Self.digest(of: $0) }
            }
            if let digest { return Fetched(bytes: 0, digest: digest) }
        }
        let start = self.time.now
        var content = ByteBufferAllocator().buffer(capacity: request.pieces.reduce(0) { $0 + $1.range.count })
        var moved: UInt64 = 0
        for piece in request.pieces {
            let (bytes, stored) = try await self.fetch(piece, since: start)
            content.writeImmutableBuffer(bytes)
            moved += stored
        }
        let whole = content
        let (chunk, digest) = await self.threads.run {
            (StoredChunk.encode(whole, with: self.codec()), Self.digest(of: whole))
        }
        try await self.write(request.target, chunk)
        return Fetched(bytes: moved, digest: digest)
    }

    /// The bytes of a piece from the first source that has them intact, and the stored bytes transferred for it.
    private func fetch(
        _ piece: ChunkPiece,
        since start: MonotonicInstant
    ) async throws(PeerFailure) -> (ByteBuffer, moved: UInt64) {
        try await self.hedged(piece.sources, since: start) { source throws(PeerFailure) in
            let blocks = piece.blocks
            let slice: ChunkSlice
            if source == self.own {
                slice = try await self.reader.source(piece.source, blocks: blocks)
            } else {
                slice = try await self.request(piece.source, blocks: blocks, from: source)
                guard slice.header.blocks == blocks else {
                    throw PeerFailure(.sourceUnavailable, "reply has other blocks")
                }
            }
            let content = await self.threads.run { try? slice.content() }
            guard let bytes = content.flatMap(piece.bytes(in:)) else {
                throw PeerFailure(.sourceUnavailable, "no such bytes, or damaged")
            }
            guard source != self.own else { return (bytes, moved: 0) }
            self.instruments.pulled(storedBytes: slice.header.storedBytes)
            return (bytes, moved: UInt64(slice.header.storedBytes))
        }
    }

    private static func digest(of content: ByteBuffer) -> [UInt8] {
        unsafe content.withUnsafeReadableBytes { bytes in
            var digest = Digest(.md5)
            unsafe digest.update(bytes)
            return digest.finalize()
        }
    }
}
