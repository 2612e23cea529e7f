import Cryptography
package import Encryption
import NIOCore
package import ObjectStore
import PeerProtocol
import Placement
import Runtime
package import StoreModel
import Synchronization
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
/// While one chunk is gathered, ``ChunkSettings/parallelChunks`` are encoded and written locally. More would only wait
/// for the disk; ``UploadWindow`` says how many may wait for their quorum. All uploads of a coordinator share
/// ``ChunkReplicas/uploads`` (backpressure): no body is read faster than the replicas store it. A body with a code goes
/// to a ``StripeWriter``.
package struct ContentUpload<Receipt: Sendable>: Sendable {
    /// Maximum size of a chunk that is encoded on the calling thread, in bytes.
    ///
    /// Encoding takes 7 us if incompressible and about 250 us otherwise; a thread hop up to 80 us.
    private static var encodedInlineBytes: Int { 64 << 10 }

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
    private let finish: @Sendable ([SegmentRun], ManifestProgress) async throws(ClusterError) -> Receipt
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
        finish: @escaping @Sendable ([SegmentRun], ManifestProgress) async throws(ClusterError) -> Receipt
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
    /// - Throws: the body's errors, and `ClusterError`. The caller deletes the chunks that were stored by then.
    package func run(_ body: any BodySource, announced: UInt64?) async throws -> UploadedContent<Receipt> {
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
        guard let code = self.place.code else {
            return try await self.replicate(first, pieces: &pieces, announced: announced)
        }
        // The form is decided before the first chunk, which is short in a coded body (rule E37).
        let bytesMax = self.replicas.settings.replicatedBytesMax
        let start = announced == nil ? try await pieces.next(upTo: bytesMax + 1, after: first) : first
        guard announced ?? UInt64(start?.readableBytes ?? 0) > bytesMax else {
            return try await self.replicate(start, pieces: &pieces, announced: announced)
        }
        if let start { pieces.putBack(start) }
        return try await self.encode(&pieces, with: code, announced: announced)
    }

    /// Stores the body in stripes, and finishes once all of them are acknowledged.
    private func encode(
        _ pieces: inout BodyPieces,
        with code: ErasureCode,
        announced: UInt64?
    ) async throws -> UploadedContent<Receipt> {
        let chunkBytes = code.chunkBytes(for: announced, blocksMax: self.replicas.settings.codedChunkBlocks)
        let first = self.place.chunk(0).nextStripe(of: code)
        var writer = StripeWriter(from: first, chunkBytes: chunkBytes, sender: pieces.sender, replicas: self.replicas) {
            [writes] stripe in
            for name in stripe.chunks { writes?.begin(name) }
            return ChunkObserver(finished: { for _ in stripe.chunks { writes?.end() } })
        }
        defer { writer.abandon() }
        var body = Progress(hasher: BodyHasher(self.replicas.environment))
        while true {
            let piece = try await pieces.next(upTo: chunkBytes)
            let offset = body.bytes
            if piece.readableBytes == 0 { break }
            try await self.add(piece, to: &body, announced: announced)
            try await writer.add(
                bytes: piece.readableBytes,
                within: self.memoryTimeout(isFirst: offset == 0),
                self.encoder(of: piece, at: offset)
            )
            #if INJECTED_BUGS
            if self.replicas.settings.injects(.codedBodyPiggybacked), body.bytes <= 256 << 10 {
                break
            }
            #endif
        }
        try await writer.finish()
        let segments =
            body.bytes == 0 ? [] : [SegmentRun(from: first.first, chunkBytes: chunkBytes, length: body.bytes)]
        let receipt = try await self.finish(segments, body.manifest)
        return UploadedContent(bytes: body.bytes, etag: await body.hasher.etag, content: .chunks(segments, receipt))
    }

    /// What has been read of a body.
    private struct Progress {
        var hasher: BodyHasher
        var bytes: UInt64 = 0
        var manifest = ManifestProgress.absent
    }

    /// Counts and hashes a piece, and creates the manifest once the body is known to be long.
    private func add(_ piece: ByteBuffer, to body: inout Progress, announced: UInt64?) async throws(ClusterError) {
        body.bytes += UInt64(piece.readableBytes)
        guard body.bytes <= self.bytesMax else {
            throw ClusterError(.entityTooLarge, "store a body", facts: ["bytes": "\(body.bytes)"])
        }
        await body.hasher.add(piece)
        if case .absent = body.manifest, max(announced ?? 0, body.bytes) > self.replicas.settings.openManifestBytes {
            try await self.open()
            body.manifest = .open
        }
    }

    private func replicate(
        _ first: ByteBuffer?,
        pieces: inout BodyPieces,
        announced: UInt64?
    ) async throws -> UploadedContent<Receipt> {
        try await withThrowingTaskGroup(of: Duration.self) { group in
            var body = Progress(hasher: BodyHasher(self.replicas.environment))
            var start = first
            var index: UInt32 = 0
            var window = UploadWindow(self.replicas.settings)
            let local = AsyncSemaphore(permits: self.replicas.settings.parallelChunks)
            let hasFailed = Atomic(false)
            while true {
                let piece = try await pieces.next(upTo: Limit.chunkBytes, after: start)
                start = nil
                if piece.readableBytes == 0 { break }
                let offset = body.bytes
                try await self.add(piece, to: &body, announced: announced)
                while !window.tryAdd(), let took = try await group.next() {
                    window.remove(after: took)
                }
                await local.acquire()
                // The error of a chunk ends the upload before more of the body is stored in vain.
                if hasFailed.load(ordering: .relaxed) { for try await _ in group {} }
                try await self.replicas.reserveUploadMemory(
                    piece.readableBytes,
                    within: self.memoryTimeout(isFirst: index == 0)
                )
                let name = self.place.chunk(index)
                self.writes?.begin(name)
                if case .absent = body.manifest, body.bytes <= self.replicas.settings.piggybackBytes,
                    let creation = self.creation(self.place.runs(of: body.bytes))
                {
                    // The body has ended, since the piece is shorter than a chunk.
                    body.manifest = .proposed(
                        creation,
                        try await self.store(piece, at: offset, as: name, releasing: local) {
                            .writeChunk($0, creation)
                        }
                    )
                    break
                }
                let length = announced ?? body.bytes
                group.addTask { @Sendable in
                    let began = self.replicas.environment.time.now
                    do throws(ClusterError) {
                        _ = try await self.store(piece, at: offset, as: name, releasing: local) {
                            self.replicas.transfer(of: $0, inBodyOf: length)
                        }
                    } catch {
                        hasFailed.store(true, ordering: .relaxed)
                        throw error
                    }
                    return self.replicas.environment.time.now.elapsed(since: began)
                }
                index += 1
            }
            let segments = self.place.runs(of: body.bytes)
            let progress = body.manifest
            async let receipt = self.finish(segments, progress)
            try await group.waitForAll()
            return UploadedContent(
                bytes: body.bytes,
                etag: await body.hasher.etag,
                content: .chunks(segments, try await receipt)
            )
        }
    }

    private func memoryTimeout(isFirst: Bool) -> Duration {
        isFirst ? self.replicas.settings.admissionTimeout : ChunkSettings.memoryTimeout
    }

    /// The work that compresses and encrypts the content at an offset of the body.
    private func encoder(of content: ByteBuffer, at offset: UInt64) -> @Sendable () -> StoredChunk {
        let codec = self.replicas.local.blockCodec
        let key = self.key
        return {
            let chunk = StoredChunk.encode(content, with: codec)
            return key?.encrypt(chunk, at: offset) ?? chunk
        }
    }

    /// Encodes a chunk once and sends it to its replicas.
    ///
    /// Its memory is released once all writes have ended, those of stragglers included. The permit of `local` is
    /// released as soon as this node has no work left for the chunk.
    private func store(
        _ content: ByteBuffer,
        at offset: UInt64,
        as name: ChunkName,
        releasing local: AsyncSemaphore,
        transfer: (StoredChunk) -> ChunkTransfer
    ) async throws(ClusterError) -> ChunkReplicas.Stored {
        let bytes = content.readableBytes
        let encode = self.encoder(of: content, at: offset)
        let threads = self.replicas.environment.threads
        let chunk = bytes <= Self.encodedInlineBytes ? encode() : await threads.run(encode)
        let hasPermit = Atomic(true)
        @Sendable func release() {
            if hasPermit.exchange(false, ordering: .relaxed) { local.release() }
        }
        defer { release() }
        let own = self.replicas.caller.own
        let nodes = self.replicas.layouts.layout?.primaryReplicas(of: name, as: self.place.storageClass)
        if nodes?.contains(own) != true { release() }
        let observer = ChunkObserver(
            stored: { node, _ in if node == own { release() } },
            finished: {
                self.replicas.uploads.release(bytes)
                self.writes?.end()
            }
        )
        return try await self.replicas.store(
            name,
            as: self.place.storageClass,
            transfer: transfer(chunk),
            observer: observer
        )
    }
}
