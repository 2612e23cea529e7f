import Logging
import MetadataClient
import ObjectStore
import PeerProtocol
import Placement
import Register
package import Runtime
import StoreModel

/// Anti-entropy: compares the rows of the local node with those of the other replicas, and fetches
/// what it has missed.
///
///     digest of each partition ─► of each range ─► ballot of each row ─► chosen value
///
/// Each node repairs its own rows only. Source: docs/protocol/registers.md, "Anti-entropy".
package final class AntiEntropy: MaintenancePart, WakeableWorker {
    /// Rows that are fetched together.
    private static let batchRows = 256

    let context: MaintenanceContext
    private let repairState: RepairState
    private let passLog = PassLog<AntiEntropySummary>()

    init(_ context: MaintenanceContext, repairState: RepairState) {
        self.context = context
        self.repairState = repairState
    }

    package var name: String { "anti-entropy" }
    package var retryPauseMax: Duration { min(self.settings.antiEntropyInterval, .seconds(30)) }
    package var isRequested: Bool { self.repairState.update { $0.isAntiEntropyRequested } }

    /// Compares all rows with the other replicas, and verifies the local ones if that is due.
    ///
    /// - Throws: if a part of the pass had to be postponed.
    package func step() async throws -> NextStep {
        self.repairState.update { $0.isAntiEntropyRequested = false }
        let compared = await self.compare()
        // Repair has not checked the chunks of manifests that were unknown here.
        if compared.rows > 0 { self.repairState.requestRound(.rowsFetched) }
        var postponed = compared.postponed
        if self.isScrubDue { postponed += await self.scrub().postponed }
        if let key = compared.postponedKey {
            throw self.metadata.records.failure(at: key, Incomplete(postponed: postponed))
        }
        guard postponed == 0 else { throw Incomplete(postponed: postponed) }
        return .after(self.settings.antiEntropyInterval)
    }

    private struct Incomplete: Error, CustomStringConvertible {
        let postponed: Int
        var description: String {
            "\(self.postponed) steps postponed: a node is down, a disk is full, or rows are damaged"
        }
    }

    /// After a crash, once in each interval, and if the clock was set back.
    private var isScrubDue: Bool {
        let now = self.environment.time.wallMicroseconds
        guard let last = self.local.rowsScrubbed?.microseconds, last <= now else { return true }
        return now - last >= self.settings.scrubInterval.wholeMicroseconds
    }

    /// Compares the local rows with those of all other replicas, and fetches what is newer there.
    package func compare() async -> AntiEntropySummary {
        var summary = AntiEntropySummary()
        guard let layout = self.metadata.layouts.layout else { return summary }
        for peer in layout.members where peer != self.local.id {
            await self.compare(with: peer, layout, into: &summary)
        }
        self.instruments.record(summary)
        self.instruments.recordComparison(isComplete: summary.postponed == 0)
        self.log(summary)
        return summary
    }

    private func log(_ summary: AntiEntropySummary) {
        guard let total = self.passLog.add(summary, at: self.environment.time.now) else { return }
        self.logger.info(
            "anti-entropy has repaired rows of this node",
            metadata: ["rows.missed": "\(total.rows)", "rows.damaged": "\(total.repaired)"]
        )
    }
}

// MARK: - Comparison

extension AntiEntropy {
    private func compare(
        with peer: NodeID,
        _ layout: Layout,
        into summary: inout AntiEntropySummary
    ) async {
        guard let (ours, theirs) = await self.digests(of: nil, on: peer),
            ours.count == PartitionID.all.count
        else {
            summary.postponed += 1
            return
        }
        for (index, partition) in PartitionID.all.enumerated()
        where ours[index] != theirs[index] && !Task.isCancelled {
            let replicas = layout.replicaSet(of: partition)
            guard replicas.contains(self.local.id), replicas.contains(peer) else { continue }
            await self.compare(partition, with: peer, into: &summary)
        }
    }

    /// The digests of both nodes, equally many; nil if one of them does not send any.
    private func digests(
        of partition: PartitionID?,
        on peer: NodeID
    ) async -> (ours: [RowDigest], theirs: [RowDigest])? {
        await self.logger.attempt("compare rows with \(peer.short)") {
            let theirs = try await self.metadata.caller.digests(
                of: partition,
                on: peer,
                within: self.metadata.settings.registerTimeout
            )
            let ours = try await self.local.digests(of: partition)
            guard ours.count == theirs.count else {
                throw PeerCallError.invalid(.invalid("number of digests"))
            }
            return (ours, theirs)
        }
    }

    private func compare(
        _ partition: PartitionID,
        with peer: NodeID,
        into summary: inout AntiEntropySummary
    ) async {
        summary.partitions += 1
        guard let (ours, theirs) = await self.digests(of: partition, on: peer),
            ours.count == RowDigest.ranges
        else {
            summary.postponed += 1
            return
        }
        let ranges = ours.indices.filter { ours[$0] != theirs[$0] }.map { UInt16($0) }
        guard !ranges.isEmpty else { return }
        do throws(PeerCallError) {
            try await self.merge(partition, ranges: ranges, with: peer, into: &summary)
        } catch {
            self.logger.debug(
                "anti-entropy postponed",
                metadata: ["peer": "\(peer.short)", "error": "\(error)"]
            )
            summary.postponed += 1
        }
    }

    /// Merges the ballots of both nodes in order of row, and fetches the rows that the other has
    /// newer.
    private func merge(
        _ partition: PartitionID,
        ranges: [UInt16],
        with peer: NodeID,
        into summary: inout AntiEntropySummary
    ) async throws(PeerCallError) {
        let (caller, local) = (self.metadata.caller, self.local)
        let timeout = self.metadata.settings.registerTimeout
        var theirs = BallotStream(partition, ranges: ranges) { request throws(PeerCallError) in
            try await caller.ballots(request, on: peer, within: timeout)
        }
        var ours = BallotStream(partition, ranges: ranges) { request throws(PeerCallError) in
            try await local.ballots(request)
        }
        var behind: [RegisterKey] = []
        var damaged: [RegisterKey] = []
        while !Task.isCancelled, let their = try await theirs.peek() {
            while let our = try await ours.peek(), RowBallot.precedes(our, their) {
                ours.advance()
            }
            let our = try await ours.peek()
            theirs.advance()
            // Skips kinds of rows that only newer versions know.
            guard let key = try? RegisterKey(row: their.row) else { continue }
            if our?.row == their.row, our?.accepted == nil {
                damaged.append(key)
            } else if our?.row != their.row
                || our?.accepted ?? .zero < their.accepted ?? .zero
            {
                behind.append(key)
            }
            if behind.count + damaged.count == Self.batchRows {
                await self.fetch(behind, damaged: damaged, into: &summary)
                (behind, damaged) = ([], [])
            }
        }
        await self.fetch(behind, damaged: damaged, into: &summary)
    }
}

// MARK: - Missed rows

extension AntiEntropy {
    private enum FetchOutcome: Sendable {
        case fetched, repaired, notNeeded, postponed
    }

    /// Fetches rows that are behind, and those whose entry in the index is damaged.
    private func fetch(
        _ behind: [RegisterKey],
        damaged: [RegisterKey],
        into summary: inout AntiEntropySummary
    ) async {
        let outcomes =
            await self.metadata.inParallel(behind) { await self.fetch($0) }
            + self.metadata.inParallel(damaged) { await self.fetch($0, isIndexDamaged: true) }
        for (key, outcome) in outcomes {
            switch outcome {
            case .fetched: summary.rows += 1
            case .repaired: summary.repaired += 1
            case .notNeeded: break
            case .postponed:
                summary.postponed += 1
                summary.postponedKey = key
            }
        }
    }

    private func fetch(_ key: RegisterKey, isIndexDamaged: Bool = false) async -> FetchOutcome {
        await self.logger.attempt("fetch \(key)") {
            try await self.acceptChosenValue(of: key, isIndexDamaged: isIndexDamaged)
        } ?? .postponed
    }

    /// Has the local replica accept the chosen value.
    ///
    /// Repeats an accept that a majority has executed, so no fence forbids it.
    private func acceptChosenValue(
        of key: RegisterKey,
        isIndexDamaged: Bool
    ) async throws -> FetchOutcome {
        let state = try await self.metadata.completing(key) { generation throws(RegisterError) in
            try await self.metadata.proposer.read(
                key,
                generation: generation,
                deadline: self.metadata.settings.registerTimeout
            )
        }
        guard let value = state.value else { return .notNeeded }
        switch try await self.local.register(
            key,
            .accept(state.ballot, value, generation: .max)
        ) {
        case .accepted:
            // The row may have been intact: only a repair writes its index entry again.
            if isIndexDamaged {
                _ = try await self.local.register(key, .repair(state.ballot, value))
            }
            return .fetched
        case .corrupt: return try await self.repair(key) ? .repaired : .postponed
        // The row is erased here; the other replicas erase it, too.
        case .conflict where value.isTombstone: return .notNeeded
        case let refusal:
            var above = state.ballot
            // After a restart that may be a ballot ahead of the clock.
            if case .conflict(let newest) = refusal { above = max(above, newest) }
            _ = try await self.metadata.completing(key) { generation throws(RegisterError) in
                try await self.metadata.proposer.recommit(
                    key,
                    generation: generation,
                    above: above,
                    deadline: self.metadata.settings.registerTimeout
                )
            }
            return .fetched
        }
    }
}
