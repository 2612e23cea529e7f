import Logging
import MetadataClient
import ObjectStore
import PeerProtocol
import Placement
import Register
import Runtime
import StoreModel

/// Writes that only a minority has accepted.
///
/// A majority without that replica reads the older value, and any later read with it may still choose the write. Until
/// then the replica's own row misleads its lifecycle rules, and a rotation of keys misses the value. Source:
/// docs/protocol/registers.md, "Anti-entropy".
extension AntiEntropy {
    /// A row whose ballot was above the chosen one.
    struct UndecidedRow: Sendable {
        let ballot: Ballot
        let holder: NodeID
    }

    /// Undecided rows that are collected before they are decided together.
    static let undecidedMax = 4_096

    /// Notes the own rows that no quorum has at the same ballot.
    func findUndecided(among rows: [RowBallot], by layout: Layout, into pass: inout Pass) async {
        // Under a joint layout the new replicas lack most rows.
        guard !rows.isEmpty, !layout.isJoint else { return }
        let chosen = Set(await self.chosen(among: rows, by: layout).map(\.row))
        for row in rows where !chosen.contains(row.row) {
            guard let key = try? RegisterKey(row: row.row), let ballot = row.accepted else { continue }
            pass.note(UndecidedRow(ballot: ballot, holder: self.local.id), of: key)
        }
    }

    /// Decides the rows that the pass has noted.
    ///
    /// Most belong to writes in flight, which a recommit would preempt, so it waits for them first.
    func decideRows(of pass: inout Pass) async {
        let rows = pass.undecided
        pass.undecided = [:]
        guard !rows.isEmpty else { return }
        #if INJECTED_BUGS
        if self.settings.injects(.undecidedRowsStay) { return }
        #endif
        await self.environment.time.sleep(for: self.metadata.settings.registerTimeout)
        let outcomes = await self.metadata.inParallel(rows.keys.sorted()) { key in
            await self.logger.attempt("decide \(key)") { try await self.decide(key, rows[key]) }
        }
        pass.summary.postponed += rows.count - outcomes.count
        for (key, hasRecommitted) in outcomes {
            if hasRecommitted == true { pass.summary.decided += 1 }
            if hasRecommitted == nil { pass.summary.postpone(key) }
        }
    }

    /// Returns once a value is chosen at or above the row's ballot, as rule B3 does for snapshots.
    ///
    /// - Returns: whether that has taken a recommit.
    private func decide(_ key: RegisterKey, _ row: UndecidedRow?) async throws -> Bool {
        let chosen = try await self.chosenState(of: key)
        guard let row, chosen.ballot < row.ballot else { return false }
        let held = try await self.metadata.caller.register(
            key,
            .read,
            on: row.holder,
            within: self.metadata.settings.registerTimeout
        )
        if case .row(_, let value) = held {
            // The row is erased, or is the last tombstone of an erasure in progress.
            guard let value, chosen.value != nil || !value.isTombstone else { return false }
        }
        try await self.recommit(key, above: row.ballot)
        return true
    }
}
