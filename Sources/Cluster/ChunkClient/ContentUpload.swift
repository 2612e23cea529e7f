import Cryptography
package import Encryption
import NIOCore
package import ObjectStore
import PeerProtocol
import Runtime
package import StoreModel
import Wire

/// An uploaded body.
package struct UploadedContent<Receipt: Sendable>: Sendable {
    package let bytes: UInt64
    /// MD5, 32 hexadecimal digits.
    package let etag: String
    package let content: Content

    package enum Content: Sendable {
        case inline([UInt8])
        /// All chunks are durable, and the upload has been finished; no runs if the body is empty.
        case chunks([SegmentRun], Receipt)
    }
}

/// Divides a body into chunks and stores them while it arrives.
///
/// At most ``ChunkSettings/parallelChunks`` chunks of one body are in flight, and one more is being
/// gathered. All uploads of a coordinator share ``ChunkReplicas/uploads`` (backpressure): no body
/// is read faster than the replicas store it.
package struct ContentUpload<Receipt: Sendable>: Sendable {
    /// Maximum size of a chunk that is encoded on the calling thread, in bytes.
    ///
    /// Encoding takes 7 us if incompressible and about 250 us otherwise; a thread hop up to 80 us.
    private static var encodedInlineBytes: Int { 64 << 10 }

    /// How long each chunk after the first of a body waits for memory.
    ///
    /// This stays within client timeouts. The first chunk waits less, as a retry is then cheap.
    private static var memoryTimeout: Duration { .seconds(60) }

    private let replicas: ChunkReplicas
    private let place: ChunkPlace
    /// Longest body, in bytes, that is returned instead of stored; nil stores all.
    private let inlineBytes: Int?
    /// Longest body, in bytes.
    private let bytesMax: UInt64
    /// Creates the manifest before the body has ended, for long bodies.
    private let open: @Sendable () async throws(ClusterError) -> Void
    /// Builds the manifest creation to piggyback on a short body's chunk; nil if impossible.
    private let creation: @Sendable ([SegmentRun]) -> ManifestCreation?
    /// Creates or seals the manifest with its segments, while the last chunks are being stored.
    private let finish:
        @Sendable ([SegmentRun], ManifestProgress) async throws(ClusterError) -> Receipt
    /// Records each chunk that nodes are storing.
    private let writes: ChunkWrites?
    /// Encrypts the chunks; it is used for this body only.
    private let key: DataKey?

    package init(
        replicas: ChunkReplicas,
        place: ChunkPlace,
        inlineBytes: Int?,
        bytesMax: UInt64,
        writes: ChunkWrites? = nil,
        key: DataKey? = nil,
        open: @escaping @Sendable () async throws(ClusterError) -> Void,
        creation: @escaping @Sendable ([SegmentRun]) -> ManifestCreation? = { _ in nil },
        finish:
            @escaping @Sendable ([SegmentRun], ManifestProgress) async throws(ClusterError) ->
            Receipt
    ) {
        self.replicas = replicas
        self.place = place
        self.inlineBytes = inlineBytes
        self.bytesMax = bytesMax
        self.writes = writes
        self.key = key
        self.open = open
        self.creation = creation
        self.finish = finish
    }

    /// Reads the body to its end.
    ///
    /// - Throws: the body's errors, and `ClusterError`. The caller deletes the chunks that were
    ///   stored by then.
    package func run(
        _ body: any BodySource,
        announced: UInt64?
    ) async throws -> UploadedContent<Receipt> {
        var pieces = BodyPieces(body)
        guard let inlineBytes = self.inlineBytes else {
            return try await self.upload(nil, pieces: &pieces, announced: announced)
        }
        let first = try await pieces.next(upTo: inlineBytes + 1)
        if first.readableBytes <= inlineBytes {
            let bytes = Array(first.readableBytesView)
            return UploadedContent(
                bytes: UInt64(bytes.count),
                etag: Hexadecimal.text(Digest.md5(of: bytes)),
                content: .inline(bytes)
            )
        }
        return try await self.upload(first, pieces: &pieces, announced: announced)
    }

    private func upload(
        _ first: ByteBuffer?,
        pieces: inout BodyPieces,
        announced: UInt64?
    ) async throws -> UploadedContent<Receipt> {
        try await withThrowingTaskGroup(of: Void.self) { group in
            var manifest = ManifestProgress.absent
            var hasher = BodyHasher(self.replicas.environment)
            var bytes: UInt64 = 0
            var start = first
            var index: UInt32 = 0
            while true {
                let piece = try await pieces.next(upTo: Limit.chunkBytes, after: start)
                start = nil
                if piece.readableBytes == 0 { break }
                bytes += UInt64(piece.readableBytes)
                guard bytes <= self.bytesMax else {
                    throw ClusterError(
                        .entityTooLarge,
                        "store a body",
                        facts: ["bytes": "\(bytes)"]
                    )
                }
                await hasher.add(piece)
                if case .absent = manifest,
                    max(announced ?? 0, bytes) > self.replicas.settings.openManifestBytes
                {
                    try await self.open()
                    manifest = .open
                }
                if index >= self.replicas.settings.parallelChunks { try await group.next() }
                try await self.reserveMemory(for: piece, isFirst: index == 0)
                let name = self.place.chunk(index)
                let offset = bytes - UInt64(piece.readableBytes)
                self.writes?.begin(name)
                if case .absent = manifest, bytes <= self.replicas.settings.piggybackBytes,
                    let creation = self.creation(self.place.runs(of: bytes))
                {
                    // The body has ended, since the piece is shorter than a chunk.
                    manifest = .proposed(
                        creation,
                        try await self.store(piece, at: offset, as: name, creation: creation)
                    )
                    break
                }
                group.addTask { _ = try await self.store(piece, at: offset, as: name) }
                index += 1
            }
            let segments = self.place.runs(of: bytes)
            let progress = manifest
            async let receipt = self.finish(segments, progress)
            try await group.waitForAll()
            return UploadedContent(
                bytes: bytes,
                etag: await hasher.etag,
                content: .chunks(segments, try await receipt)
            )
        }
    }

    /// Waits for the memory of one more chunk in flight.
    ///
    /// - Throws: `busy` if the replicas do not store earlier chunks in time.
    private func reserveMemory(for piece: ByteBuffer, isFirst: Bool) async throws(ClusterError) {
        let timeout = isFirst ? self.replicas.settings.admissionTimeout : Self.memoryTimeout
        let bytes = piece.readableBytes
        guard await self.replicas.uploads.take(bytes, within: timeout, self.replicas.environment)
        else {
            throw ClusterError(.busy, "store a body", facts: ["bytes": "\(bytes)"])
        }
    }

    /// Encodes a chunk once and sends it to its replicas.
    ///
    /// Its memory is released once all writes have ended, those of stragglers included.
    private func store(
        _ content: ByteBuffer,
        at offset: UInt64,
        as name: ChunkName,
        creation: ManifestCreation? = nil
    ) async throws(ClusterError) -> ChunkReplicas.Stored {
        let (bytes, codec) = (content.readableBytes, self.replicas.codec())
        let encode: @Sendable () -> StoredChunk = {
            let chunk = StoredChunk.encode(content, with: codec)
            return self.key?.encrypt(chunk, at: offset) ?? chunk
        }
        let threads = self.replicas.environment.threads
        let chunk = bytes <= Self.encodedInlineBytes ? encode() : await threads.run(encode)
        let observer = ChunkObserver(finished: {
            self.replicas.uploads.release(bytes)
            self.writes?.end()
        })
        return try await self.replicas.store(
            name,
            as: self.place.storageClass,
            transfer: .writeChunk(chunk, creation),
            observer: observer
        )
    }
}
