package import ChunkClient
import Logging
import Manifests
import MetadataClient
import PeerProtocol
import Placement
package import Runtime
package import StoreModel

/// Chunk repair: every chunk of live manifests and open uploads is intact on its primary replicas.
///
/// Problem: writes are acknowledged before all replicas have them, and disks lose and damage chunks. Idea: manifests
/// say which chunks must exist and the layout says where, so any node can find what is missing and have it pulled from
/// a copy or rebuilt from its stripe.
///
///     repair queue    copies that reads, writes and the scrubber have found damaged or missing
///     repair round    copies that any primary replica lacks; returns handoffs at the end
///     scrubber        verifies every chunk of the local node
///
/// Invariant: repair deletes a handoff copy only after its primary replica has an intact one. That concerns several
/// nodes, so the simulation checks it.
///
/// Source: docs/protocol/content.md, "Repair".
package final class ChunkRepair: MaintenancePart {

    let context: MaintenanceContext
    let state: RepairState
    package let queue: RepairQueue
    package let redundancy: RedundancyMonitor
    let antiEntropy: AntiEntropy
    let window: RepairWindow
    /// Limits the warnings about copies that cannot be repaired.
    let failureLimiter: LogLimiter

    init(_ context: MaintenanceContext, state: RepairState, redundancy: RedundancyMonitor, antiEntropy: AntiEntropy) {
        self.redundancy = redundancy
        self.antiEntropy = antiEntropy
        self.context = context
        self.state = state
        self.queue = context.manifests.chunks.repairs
        self.window = RepairWindow(
            chunks: context.manifests.chunks.settings.parallelPulls,
            environment: context.manifests.metadata.environment
        )
        self.failureLimiter = LogLimiter(
            context.manifests.metadata.environment.time,
            messagesMax: 1,
            interval: .seconds(600)
        )
        let stored = context.local.repairRow.record
        state.update { state in
            state.scrub.isForced = stored.isScrubForced
            state.scrubRequests = stored.isScrubPending ? 1 : 0
        }
    }

    /// The scrubber, the repair queue and repair rounds.
    package var workers: [any Worker] {
        #if INJECTED_BUGS
        if self.settings.injects(.noRepair) { return [] }
        #endif
        return [
            ScrubWorker(repair: self),
            PeriodicWorker("repair-queue", every: self.settings.repairPause) {
                await self.drainQueue()
            },
            RepairRoundWorker(self), self.redundancy.worker,
        ]
    }

    /// One round: has missing copies made, then returns handoffs.
    ///
    /// Each node is responsible for the manifests of its share. Two nodes that disagree on their shares do the same
    /// work twice.
    package func runRound() async -> RepairSummary {
        guard let redundancy = await self.redundancy.check() else { return RepairSummary() }
        return await self.runRound(after: redundancy)
    }

    /// `redundancy` is the result of a check that has just ended; a cancelled round is not counted.
    func runRound(after redundancy: Redundancy) async -> RepairSummary {
        let copiesLeft = self.local.repairRow.record.copiesLeft
        self.state.update {
            $0.repair.isRunning = true
            $0.repair.partitions = 0
            $0.repair.copiesFound = 0
            $0.repair.copiesInherited = Int(copiesLeft)
            $0.repair.copiesMade = 0
            $0.repair.isInLastPass = false
            $0.repair.bytes = 0
            $0.count = .running
        }
        self.window.reset()
        let epoch = self.manifests.chunks.placementEpoch
        var summary = await self.repairMissing(after: redundancy, under: epoch)
        await self.returnHandoffs(under: epoch, into: &summary)
        let completed = summary
        guard !Task.isCancelled else {
            self.state.update { $0.repair.isRunning = false }
            self.instruments.recordCopies(summary)
            return summary
        }
        self.state.update { state in
            state.repair.isRunning = false
            state.repair.rounds += 1
            state.repair.last = completed
            state.repair.lastEnd = self.environment.time.wallMicroseconds
        }
        self.instruments.recordRound(summary)
        return summary
    }
}

// MARK: - Status and requests

extension ChunkRepair {
    package var status: RepairStatus {
        var status = self.state.update { $0.repair }
        let queue = self.queue.status
        status.waiting = queue.waiting
        status.oldestSeconds = queue.oldest / .seconds(1)
        status.repaired = queue.repaired

        return status
    }

    package var scrubStatus: ScrubStatus { self.state.update { $0.scrub } }

    /// Requests a round now.
    ///
    /// - Returns: false if one is in progress: another one follows it.
    package func startRepair() -> Bool {
        self.state.update { state in
            state.requestedRound = .requested
            return !state.repair.isRunning
        }
    }

    /// Requests a scrub of all chunks at full speed.
    ///
    /// - Returns: false if one is in progress: it starts again.
    package func startScrub() -> Bool {
        self.state.update { state in
            defer {
                state.scrubRequests += 1
                state.scrub.isForced = true
            }
            return !state.scrub.isForced
        }
    }

    /// Records that a member has announced an incarnation, and requests a round if it is new.
    ///
    /// While the node was down it has missed chunks, even if it was back before the next probe.
    package func observe(incarnation: UInt32, of node: NodeID) {
        self.state.update { state in
            guard state.incarnations[node] ?? 0 < incarnation else { return }
            state.incarnations[node] = incarnation
            state.requestedRound = .nodeRestarted
        }
    }

    /// Queues a copy of the local node that a client's read has found damaged.
    package func foundDamaged(_ chunk: ChunkName) {
        self.instruments.recordCorrupt(1, foundBy: .read)
        self.queue.add(chunk, at: self.local.id, .read)
    }

    /// Counts copies that were made for a new layout.
    package func recordMigration(_ summary: RepairSummary) {
        self.instruments.recordCopies(summary)
    }

    /// Counts chunks that a layout change has completed without.
    package func recordLost(_ chunks: Int) {
        self.instruments.recordLost(chunks)
        self.state.update { $0.repair.lost += chunks }
    }
}
