import NIOCore
package import ObjectStore
import Placement
import Runtime
package import StoreModel
package import Wire

/// Writes of coded runs, and copies of stored blocks through the coordinator.
extension ChunkReplicas {
    /// The code of new content in a bucket; nil if it is replicated (rule E34).
    package func code(in bucket: BucketRecord, as storageClass: StorageClass) -> ErasureCode? {
        storageClass == .standard ? self.layouts.layout?.record.code(of: bucket.settings) : nil
    }

    /// The present layout, which has the code of the stripe.
    func layout(for stripe: Stripe) throws(ClusterError) -> Layout {
        guard let layout = self.layouts.layout, layout.record.sets(of: stripe.code) != nil else {
            throw ClusterError(.notReady, "find the locations of stripe \(stripe)")
        }
        return layout
    }

    /// Ensures that a stored stripe survives the loss of any node of the present layout.
    ///
    /// Each location verifies its chunk or pulls it; a chunk that no node has is queued for repair.
    ///
    /// - Throws: as ``store(_:as:_:)``.
    package func ensureStored(_ sized: SizedStripe) async throws(ClusterError) {
        let layout = try self.layout(for: sized.stripe)
        let write = StripeWrite(sized.stripe, by: layout, replicas: self, observer: ChunkObserver())
        write.addStored(sized.places)
        try await write.wait(dataChunks: sized.dataChunks)
    }

    /// Stores the chunks of a coded run, which `chunk` returns by their index, with their parity.
    ///
    /// - Throws: the error of `chunk`, or as ``store(_:as:_:)``. The names of the run must not be used again, because
    ///   other stored bytes would not match the parity (rule E8).
    package func store(
        coded run: SegmentRun,
        _ chunk: (Int) async throws(ClusterError) -> StoredChunk
    ) async throws(ClusterError) {
        try await self.store(coded: run, observer: { _ in ChunkObserver() }, chunk)
    }

    func store(
        coded run: SegmentRun,
        observer: @escaping (Stripe) -> ChunkObserver,
        _ chunk: (Int) async throws(ClusterError) -> StoredChunk
    ) async throws(ClusterError) {
        guard let (first, place) = run.chunk(0).coded, place == 0 else {
            preconditionFailure("A coded run begins with a stripe.")
        }
        var writer = StripeWriter(from: first, chunkBytes: run.bytes(ofChunk: 0), replicas: self, observer: observer)
        defer { writer.abandon() }
        for index in 0..<run.count {
            guard !Task.isCancelled else { throw ClusterError(.cancelled) }
            let stored = try await chunk(index)
            try await writer.add(bytes: stored.blocks.readableBytes, within: ChunkSettings.memoryTimeout) { stored }
        }
        try await writer.finish()
    }

    /// Reads whole blocks of a run as they are stored, and joins them to one chunk (rule E36).
    ///
    /// - Precondition: the range of the run's content begins at a block, and fits into a chunk.
    func storedChunk(_ range: Range<UInt64>, of run: SegmentRun) async throws(ClusterError) -> StoredChunk {
        var plan = BlockRangePlan([run], range, blocks: Limit.chunkBlocks)
        var slices: [ChunkSlice] = []
        while let step = plan.next() {
            slices.append(
                try await self.read(step.chunk, blocks: step.blocks) { slice in
                    slice.header.contentRange.count == step.part.count && (try? slice.verify()) != nil ? slice : nil
                }
            )
        }
        return StoredChunk(joining: slices)
    }
}
