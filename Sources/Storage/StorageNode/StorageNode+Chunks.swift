import ChunkStore
import Logging
import PeerProtocol
import Runtime
import StoreModel

/// Requests of chunk repair.
///
/// Source: docs/protocol/content.md.
extension StorageNode {
    func dispatchChunks(_ request: PeerRequest, from node: NodeID) async throws(PeerFailure) -> PeerReply {
        switch request {
        case .haveChunks(let names):
            return .chunkNames(
                try await onChunks { () async throws(ChunkStoreError) in
                    try await self.chunks.missing(names)
                }
            )
        case .listChunks(let after, let limit):
            return .chunkNames(
                try await onChunks { () async throws(ChunkStoreError) in
                    try await self.chunks.names(after: after, limit: limit)
                }
            )
        case .dropCopies(let names):
            // Other nodes may drop only chunks of multipart upload parts, such as aborted ones.
            if !names.allSatisfy({ $0.partNumber > 0 }) { try self.checkIsOwn(node) }
            let dropped = try await onChunks { () async throws(ChunkStoreError) in
                try await self.chunks.drop(names)
            }
            self.compactSparseVolumes()
            return .done(UInt64(dropped))
        case .scrubChunks(let request):
            try self.checkIsOwn(node)
            return .scrubbed(try await self.scrub(request))
        default:
            throw PeerFailure(.badRequest, "no request about chunks")
        }
    }

    /// Rejects a request that comes from another node.
    ///
    /// Only the local node knows whether it still needs its copies, and how busy its disk is.
    private func checkIsOwn(_ node: NodeID) throws(PeerFailure) {
        guard node == self.id else {
            throw PeerFailure(.badRequest, "only the local coordinator may send this request")
        }
    }

    private func scrub(_ request: ScrubRequest) async throws(PeerFailure) -> ScrubbedPage {
        try await onChunks { () async throws(ChunkStoreError) in
            let found = try await self.chunks.scrub(bytes: request.bytes, startsOver: request.startsOver)
            return ScrubbedPage(
                read: (found.bytes, UInt64(found.chunks)),
                isLast: found.isLast,
                passBytes: found.passBytes,
                totalBytes: self.chunks.statistics.recordBytes,
                damaged: found.damaged
            )
        }
    }

    /// Starts compaction in the background if there are sparse volumes.
    func compactSparseVolumes() {
        guard self.chunks.hasSparseVolume else { return }
        self.environment.background.runLong {
            guard self.isInService else { return }
            do throws(ChunkStoreError) {
                let volumes = try await self.chunks.compactSparseVolumes()
                self.instruments.compacted(volumes: volumes)
                guard volumes > 0 else { return }
                self.logger.info(
                    "sparse volumes compacted: their files are removed",
                    metadata: ["volumes": "\(volumes)"]
                )
            } catch {
                // If the store has failed, the next request takes the node out of service.
                self.logger.warning(
                    "compaction of sparse volumes failed: trying again after the next deletion",
                    metadata: ["error": "\(error)"]
                )
            }
        }
    }
}
