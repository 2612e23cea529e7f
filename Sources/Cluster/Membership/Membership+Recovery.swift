import Logging
import Maintenance
import MetadataClient
import PeerProtocol
import Placement
import Register
import Runtime
import StoreModel

/// Layout change recovery: resumes changes whose coordinator has crashed.
///
/// Source: docs/protocol/layout.md, "Recovery of interrupted changes".
extension Membership {
    /// What recovery remembers between two checks.
    struct RecoveryState {
        var epoch: UInt64
        /// When this node first had the layout.
        var since: MonotonicInstant
        /// The stable layout after which this node has fetched the rows and floors it missed.
        var completeEpoch: UInt64 = 0
        var migration: PartitionMigration?
    }

    /// Checks for an interrupted change once in each `layoutRecoveryInterval`.
    struct RecoveryWorker: Worker {
        let name = "resume-layout-change"
        private let membership: Membership
        private var state: RecoveryState

        init(_ membership: Membership) {
            self.membership = membership
            self.state = RecoveryState(epoch: 0, since: membership.environment.time.now)
        }

        var firstPause: Duration { self.membership.settings.layoutRecoveryInterval }

        mutating func step() async -> NextStep {
            await self.membership.recoverLayout(&self.state)
            return .after(self.firstPause)
        }
    }

    /// Resumes an interrupted change, and fetches what the local node has missed of the last one.
    ///
    /// The first node of the system set resumes a change at once, each further one after another `layoutRecoveryTurn`.
    /// Two nodes may execute the same change.
    private func recoverLayout(_ state: inout RecoveryState) async {
        guard let layout = self.metadata.layouts.layout else { return }
        self.log.record(layout)
        let now = self.environment.time.now
        if layout.epoch != state.epoch {
            state = RecoveryState(epoch: layout.epoch, since: now, completeEpoch: state.completeEpoch)
        }
        let turn = layout.replicaSet(of: .system).firstIndex(of: self.local.id)
        if let turn, now.elapsed(since: state.since) >= self.settings.layoutRecoveryTurn * turn {
            await self.resumeChange(of: layout, &state)
        }
        if !layout.isJoint, layout.epoch > max(state.completeEpoch, 1), await self.fetchMissed(by: layout) {
            state.completeEpoch = layout.epoch
        }
    }

    private func resumeChange(of layout: Layout, _ state: inout RecoveryState) async {
        if layout.isJoint {
            #if INJECTED_BUGS
            if self.settings.injects(.migrationBeforeSwitch) { return }
            #endif
            let migration = state.migration ?? self.migration(to: layout)
            state.migration = migration
            _ = await self.attemptCompletion(of: layout, migration)
            return
        }
        // The next layout may have been chosen, and its coordinator have crashed before it pushed it.
        let chosen = await self.logger.attempt("read the next layout") {
            try await self.proposer(by: layout).read(
                .layout,
                generation: 0,
                deadline: self.metadata.settings.registerTimeout
            )
        }
        // Without a readable next layout the present one stays, and recovery runs again.
        guard let body = chosen?.body, let next = try? LayoutRecord(decoding: body), next.epoch == layout.epoch + 1
        else { return }
        await self.adopt(next)
    }

    // MARK: - Nodes that were down during a change

    /// Fetches the floors and rows of partitions that this node has joined while it was down.
    ///
    /// - Returns: false if something is still missing.
    private func fetchMissed(by layout: Layout) async -> Bool {
        var isComplete = true
        for partition in PartitionID.all {
            guard let entry = layout.entryEpoch(of: self.local.id, in: partition), entry > 1 else { continue }
            if await !self.completeFloors(of: partition, layout) { isComplete = false }
        }
        guard isComplete else { return false }
        return await self.antiEntropy.compare().postponed == 0
    }

    /// Raises the floors of a partition to those of the other replicas, unless the migration has.
    ///
    /// - Returns: false if too few of them respond: a majority of the replicas has the floors.
    private func completeFloors(of partition: PartitionID, _ layout: Layout) async -> Bool {
        await self.logger.attempt("fetch floors of partition \(partition)") {
            let own = try await self.local.floors(of: partition, under: layout.epoch)
            if own.isComplete { return true }
            let replicas = layout.replicaSet(of: partition)
            var highest = PartitionFloors()
            var answered = 0
            for node in replicas where node != self.local.id {
                let floors = await self.logger.attempt("fetch floors from \(node.short)") {
                    try await self.metadata.caller.floors(
                        of: partition,
                        on: node,
                        under: layout.epoch,
                        within: self.metadata.settings.registerTimeout
                    )
                }
                guard let floors else { continue }
                highest.merge(floors)
                answered += 1
            }
            guard answered > replicas.count / 2 else { return false }
            try await self.local.raiseFloors(of: partition, to: highest, under: layout.epoch)
            return true
        } ?? false
    }
}
