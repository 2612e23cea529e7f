package import Logging
package import Manifests
import MetadataClient
package import PeerProtocol
package import Runtime
package import StoreModel

/// Background work of one node on its own rows and chunks.
///
///     GarbageCollector     deletes what committed changes have dropped
///     ArchiveCompactor     moves old versions of keys to archive pages
///     TombstoneSettler     hides chosen tombstones from listings
///     OrphanSearch         deletes what crashed operations have left
///     AntiEntropy          fetches rows that the node has missed, repairs damaged ones
///     RecordCheck          reports records that no quorum can decode
///     ChunkRepair          replaces missing and damaged copies of chunks; scrubber
///     RedundancyMonitor    answers what may fail, from the surveys of all repair rounds
///     LifecycleExpiration  deletes what the lifecycle rules of buckets expire
///     KeyRotation          rewraps content keys with the current cluster keys
///     RevisionPruner       removes what only deleted snapshots have kept
///
/// Every part may run on several nodes at once and be repeated. Repair and anti-entropy request passes of each other
/// (``RepairState``); the other parts share nothing.
package final class Maintenance: Sendable {
    package let garbage: GarbageCollector
    package let orphans: OrphanSearch
    package let compactor: ArchiveCompactor
    package let tombstones: TombstoneSettler
    package let antiEntropy: AntiEntropy
    /// It changes nothing, so it runs with the workers that serve `triolet status`.
    package let records: RecordCheck
    package let repair: ChunkRepair
    package let redundancy: RedundancyMonitor
    package let lifecycle: LifecycleExpiration
    package let uploads: UploadCleaner
    private let context: MaintenanceContext

    /// `local` is the local node; `logger` writes nothing by default.
    package init(
        manifests: ManifestStore,
        local: any LocalStorage,
        settings: MaintenanceSettings,
        logger: Logger = .disabled("triolet.maintenance")
    ) {
        let context = MaintenanceContext(manifests: manifests, local: local, settings: settings, logger: logger)
        let repairState = RepairState()
        self.context = context
        self.uploads = UploadCleaner(context)
        self.compactor = ArchiveCompactor(context)
        self.tombstones = TombstoneSettler(context)
        self.orphans = OrphanSearch(context, uploads: self.uploads, compactor: self.compactor)
        self.antiEntropy = AntiEntropy(context, repairState: repairState)
        self.garbage = GarbageCollector(context, orphans: self.orphans, antiEntropy: self.antiEntropy)
        self.records = RecordCheck(context)
        self.redundancy = RedundancyMonitor(context, repairState: repairState)
        self.repair = ChunkRepair(
            context,
            state: repairState,
            redundancy: self.redundancy,
            antiEntropy: self.antiEntropy
        )
        self.lifecycle = LifecycleExpiration(context, redundancy: self.redundancy)
        manifests.metadata.writer.compactor = self
    }

    package var lostContent: LostContent {
        LostContent(context: self.context, monitor: self.redundancy)
    }

    /// The background jobs of all parts.
    package var workers: [any Worker] {
        let settings = self.context.settings
        // A read has its reference after half of the grace at the latest.
        let readAge = max(settings.releaseGrace / 4, .milliseconds(100))
        return self.repair.workers + [
            self.antiEntropy,
            self.garbage,
            self.orphans,
            self.lifecycle.worker, RevisionPruner(self.context),
            PeriodicWorker("settle-tombstones", every: settings.settlingInterval) {
                await self.tombstones.settle()
            },
            PeriodicWorker("protect-long-reads", every: readAge) {
                #if INJECTED_BUGS
                if settings.injects(.downloadWithoutReference) { return }
                #endif
                await self.context.manifests.protectLongReads(olderThan: readAge)
            },
        ] + KeyRotation(self.context, antiEntropy: self.antiEntropy).workers
    }
}

extension Maintenance: RecordCompactor {
    package func recordChanged(_ key: RegisterKey, to body: [UInt8], generation: UInt64) {
        self.compactor.recordChanged(key, to: body, generation: generation)
    }

    package func makeRoom(in key: RegisterKey, generation: UInt64) async {
        // Not cancelled with the request: its pages would stay in flight for ever.
        await self.garbage.environment.background.runLong {
            await self.garbage.collectCrowded(key, generation: generation)
            await self.compactor.compact(key, generation: generation)
        }?.value
    }
}
