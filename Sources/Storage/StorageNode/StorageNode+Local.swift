import ChunkStore
import MetadataStore
package import PeerProtocol
import Placement
package import Runtime
package import StoreModel
import Synchronization
package import Wire

extension StorageNode: LocalStorage {
    package var clusterFormat: ClusterFormat { self.rows.clusterFormat }

    package var blockCodec: BlockCodec { self.settings.codec.written(under: self.clusterFormat) }

    package var rowsScrubbed: HybridTime? { self.rows.scrubbed }

    package var suspects: SuspectRecords { self.rows.suspects }

    package var condition: StorageCondition {
        var condition = StorageCondition()
        // A scan numbers a loss before it ends, so this has to be read before the losses.
        condition.isScanning = self.chunks.isScanning
        condition.isStalled = self.chunks.disks.isAnyStalled
        condition.takesNoChunks = self.chunks.disks.takeNoChunks
        condition.disks = self.chunks.disks.configuredCount
        let losses = self.chunks.losses
        condition.events.incarnation = self.incarnation
        condition.events.diskLoss = losses.diskLoss
        condition.events.damage = losses.damage
        condition.isFull = self.reserve.isFull
        condition.refusedRows = self.refusedRows.load(ordering: .relaxed)
        condition.damagedPartitions = Set(self.rows.damagedRows.compactMap { try? RegisterKey(row: $0).partition })
        return condition
    }

    package func isSlow(_ chunk: ChunkName) async -> Bool {
        await self.chunks.disks.isSlow(chunk, beyond: self.settings.hedgeDelay)
    }

    package func fence(of bucket: BucketID) -> UInt64 { self.rows.fence(of: bucket) }

    package func raiseClusterFormat(to format: ClusterFormat) async throws(PeerCallError) {
        do throws(MetadataError) { try await self.rows.raiseClusterFormat(to: format) } catch {
            throw .failure(PeerFailure(error))
        }
    }

    package func takeUnsettledTombstones() -> [RowBallot] {
        self.rows.tombstoneStore.takeUnsettled().map {
            RowBallot(row: $0.row, accepted: $0.accepted)
        }
    }

    package func settle(_ tombstones: [RowBallot], under epoch: UInt64) async throws(PeerCallError) -> Int {
        guard self.isInService else { return 0 }
        do throws(MetadataError) {
            return try await self.rows.settle(
                tombstones.map { IndexedRow(row: $0.row, accepted: $0.accepted) },
                under: epoch
            )
        } catch {
            throw .failure(PeerFailure(error))
        }
    }

    package func perform(_ request: PeerRequest, under epoch: UInt64?) async throws(PeerCallError) -> PeerReply {
        let reply = await self.execute(request, under: epoch ?? self.layouts.epoch, from: self.id)
        switch reply {
        case .failure(let failure): throw .failure(failure)
        // The coordinator and the local node share one layout, so there is no layout to exchange.
        case .staleLayout, .needLayout: throw .staleLayout
        default: return reply
        }
    }
}
