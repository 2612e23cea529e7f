import Logging
import MetadataClient
import ObjectStore
import PeerProtocol
import Placement
import Register
package import Runtime
import StoreModel

/// Anti-entropy: compares the rows of the local node with those of the other replicas, and fetches what it has missed.
///
/// Problem: a write needs only a majority, so each replica misses some, and reads repair only the keys that are read.
/// Idea: replicas compare digests, and narrow each difference down to its rows. Each node fetches only for itself, and
/// decides the writes of a minority on either side.
///
///     digest of each partition ─► of each range ─► ballot of each row ─► chosen value
///
/// Invariant: a replica takes over only chosen values, never the row of one other replica. The simulation checks that
/// no value changes by it.
///
/// Source: docs/protocol/registers.md, "Anti-entropy".
package final class AntiEntropy: MaintenancePart, WakeableWorker {
    /// Rows that are fetched together.
    private static let batchRows = 256

    /// A comparison in progress.
    struct Pass {
        /// The partitions whose manifests and parts are compared; nil compares all rows.
        var content: Set<PartitionID>?
        var summary = AntiEntropySummary()
        var undecided: [RegisterKey: UndecidedRow] = [:]

        func includes(_ key: RegisterKey) -> Bool {
            switch key {
            case .manifest, .part: true
            default: self.content == nil
            }
        }

        mutating func note(_ row: UndecidedRow, of key: RegisterKey) {
            if row.ballot > self.undecided[key]?.ballot ?? .zero { self.undecided[key] = row }
        }
    }

    let context: MaintenanceContext
    private let repairState: RepairState
    private let passLog = PassLog<AntiEntropySummary>()

    init(_ context: MaintenanceContext, repairState: RepairState) {
        self.context = context
        self.repairState = repairState
    }

    package var name: String { "anti-entropy" }
    package var retryPauseMax: Duration { min(self.settings.antiEntropyInterval, .seconds(30)) }
    /// A node that was full also wants a pass as soon as it has room for the rows that it refused.
    package var isRequested: Bool {
        let condition = self.local.condition
        return self.repairState.update { state in
            state.isAntiEntropyRequested || state.wasFullAtComparison && !condition.isFull
                || condition.refusedRows != state.refusalsAtComparison && !condition.isFull
        }
    }

    /// Compares all rows with the other replicas, and verifies the local ones if that is due.
    ///
    /// - Throws: if a part of the pass had to be postponed.
    package func step() async throws -> NextStep {
        let condition = self.local.condition
        self.repairState.update { state in
            state.isAntiEntropyRequested = false
            state.wasFullAtComparison = condition.isFull
            state.refusalsAtComparison = condition.refusedRows
        }
        var compared = await self.compare()
        // Repair has not checked the chunks of manifests that were unknown here.
        if compared.rows + compared.decided > 0 { self.repairState.requestRound(.rowsFetched) }
        if self.isScrubDue { compared.postponed += await self.scrub().postponed }
        if compared.postponed > 0 {
            // The runner repeats the pass, so what it has failed to store requests no further one.
            let refusals = self.local.condition.refusedRows
            self.repairState.update { $0.refusalsAtComparison = refusals }
        }
        try self.check(compared)
        return .after(self.settings.antiEntropyInterval)
    }

    /// - Throws: if a part of the pass was postponed; the error names its last row.
    func check(_ summary: AntiEntropySummary) throws {
        guard summary.postponed > 0 else { return }
        let error = Incomplete(postponed: summary.postponed)
        throw summary.postponedKey.map { self.metadata.records.failure(at: $0, error) } ?? error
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
        let refusals = self.local.condition.refusedRows
        guard let members = self.metadata.layouts.layout?.members else { return AntiEntropySummary() }
        let summary = await self.run(Pass(), with: members)
        if summary.postponed == 0 { self.repairState.update { $0.refusalsFetched = refusals } }
        self.instruments.recordComparison(isComplete: summary.postponed == 0)
        return summary
    }

    /// Compares only the manifests and parts of some partitions, with some nodes.
    ///
    /// - Returns: whether the local node has every value that was chosen among these nodes.
    func fetchContent(of partitions: Set<PartitionID>, from nodes: Set<NodeID>) async -> Bool {
        await self.run(Pass(content: partitions), with: nodes.sorted()).postponed == 0
    }

    private func run(_ pass: Pass, with nodes: [NodeID]) async -> AntiEntropySummary {
        var pass = pass
        guard let layout = self.metadata.layouts.layout else { return pass.summary }
        for peer in nodes where peer != self.local.id {
            await self.compare(with: peer, layout, into: &pass)
        }
        await self.decideRows(of: &pass)
        if Task.isCancelled { pass.summary.postponed += 1 }
        self.instruments.record(pass.summary)
        self.log(pass.summary)
        return pass.summary
    }

    private func log(_ summary: AntiEntropySummary) {
        guard let total = self.passLog.add(summary, at: self.environment.time.now) else { return }
        self.logger.info(
            "anti-entropy has repaired rows of this node",
            metadata: [
                "rows.missed": "\(total.rows)", "rows.damaged": "\(total.repaired)", "rows.decided": "\(total.decided)",
            ]
        )
    }
}

// MARK: - Comparison

extension AntiEntropy {
    private func compare(with peer: NodeID, _ layout: Layout, into pass: inout Pass) async {
        guard let (ours, theirs) = await self.digests(of: nil, on: peer), ours.count == PartitionID.all.count else {
            pass.summary.postponed += 1
            return
        }
        for (index, partition) in PartitionID.all.enumerated() where ours[index] != theirs[index] && !Task.isCancelled {
            let replicas = layout.replicaSet(of: partition)
            guard replicas.contains(self.local.id), replicas.contains(peer), pass.content?.contains(partition) ?? true
            else { continue }
            await self.compare(partition, with: peer, into: &pass)
        }
    }

    /// The digests of both nodes, equally many; nil if one of them does not send any.
    private func digests(of partition: PartitionID?, on peer: NodeID) async -> (ours: [RowDigest], theirs: [RowDigest])?
    {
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

    private func compare(_ partition: PartitionID, with peer: NodeID, into pass: inout Pass) async {
        pass.summary.partitions += 1
        guard let (ours, theirs) = await self.digests(of: partition, on: peer), ours.count == RowDigest.ranges else {
            pass.summary.postponed += 1
            return
        }
        let ranges = ours.indices.filter { ours[$0] != theirs[$0] }.map { UInt16($0) }
        guard !ranges.isEmpty else { return }
        do throws(PeerCallError) {
            try await self.merge(partition, ranges: ranges, with: peer, into: &pass)
        } catch {
            self.logger.debug("anti-entropy postponed", metadata: ["peer": "\(peer.short)", "error": "\(error)"])
            pass.summary.postponed += 1
        }
    }

    /// Merges the ballots of both nodes in order of row.
    ///
    /// It fetches the rows that the other node has newer, and notes those that may be undecided.
    private func merge(
        _ partition: PartitionID,
        ranges: [UInt16],
        with peer: NodeID,
        into pass: inout Pass
    ) async throws(PeerCallError) {
        let caller = self.metadata.caller
        let local = self.local
        let timeout = self.metadata.settings.registerTimeout
        var theirs = BallotStream(partition, ranges: ranges) { request throws(PeerCallError) in
            try await caller.ballots(request, on: peer, within: timeout)
        }
        var ours = BallotStream(partition, ranges: ranges) { request throws(PeerCallError) in
            try await local.ballots(request)
        }
        var differences = Differences()
        while !Task.isCancelled {
            var our = try await ours.peek()
            var their = try await theirs.peek()
            if let left = our, let right = their, left.row != right.row {
                if RowBallot.precedes(left, right) { their = nil } else { our = nil }
            }
            guard let row = (our ?? their)?.row else { break }
            if our != nil { ours.advance() }
            if their != nil { theirs.advance() }
            // Skips kinds of rows that only newer versions know.
            guard let key = try? RegisterKey(row: row), pass.includes(key) else { continue }
            differences.add(key, our: our, their: their)
            if differences.count == Self.batchRows {
                await self.resolve(differences, with: peer, into: &pass)
                differences = Differences()
            }
        }
        await self.resolve(differences, with: peer, into: &pass)
    }
}

// MARK: - Rows that differ

extension AntiEntropy {
    /// The rows in which the local node differs from one other replica.
    private struct Differences {
        /// Rows that the other replica has newer, with its ballot.
        var behind: [RegisterKey: Ballot] = [:]
        /// Own rows whose entry in the index is damaged.
        var damaged: [RegisterKey] = []
        var ahead: [RowBallot] = []

        var count: Int { self.behind.count + self.damaged.count + self.ahead.count }

        /// Nil stands for a replica without the row, and a row without a ballot is damaged.
        mutating func add(_ key: RegisterKey, our: RowBallot?, their: RowBallot?) {
            let own = our?.accepted ?? .zero
            let other = their?.accepted ?? .zero
            if let our, our.accepted == nil {
                self.damaged.append(key)
            } else if our == nil || own < other {
                self.behind[key] = other
            } else if let our, own > other {
                self.ahead.append(our)
            }
        }
    }

    private enum FetchOutcome: Sendable {
        case fetched, repaired, notNeeded
    }

    private func resolve(_ differences: Differences, with peer: NodeID, into pass: inout Pass) async {
        let outcomes =
            await self.metadata.inParallel(differences.behind.keys.sorted()) {
                await self.fetch($0, isIndexDamaged: false)
            }
            + self.metadata.inParallel(differences.damaged) {
                await self.fetch($0, isIndexDamaged: true)
            }
        for (key, result) in outcomes {
            switch result?.outcome {
            case .fetched?: pass.summary.rows += 1
            case .repaired?: pass.summary.repaired += 1
            case .notNeeded?: break
            case nil: pass.summary.postpone(key)
            }
            guard let chosen = result?.ballot else { continue }
            if let ballot = differences.behind[key] {
                if chosen < ballot { pass.note(UndecidedRow(ballot: ballot, holder: peer), of: key) }
            } else if case .row(let ballot, _)? = try? await self.local.register(key, .read), chosen < ballot {
                // The damaged entry of the index has hidden a write that only this node has accepted.
                pass.note(UndecidedRow(ballot: ballot, holder: self.local.id), of: key)
            }
        }
        if let layout = self.metadata.layouts.layout {
            await self.findUndecided(among: differences.ahead, by: layout, into: &pass)
        }
        if pass.undecided.count >= Self.undecidedMax { await self.decideRows(of: &pass) }
    }

    /// - Returns: the outcome with the chosen ballot; nil if the row has to be postponed.
    private func fetch(_ key: RegisterKey, isIndexDamaged: Bool) async -> (outcome: FetchOutcome, ballot: Ballot)? {
        await self.logger.attempt("fetch \(key)") {
            let state = try await self.chosenState(of: key)
            return try await self.accept(state, of: key, isIndexDamaged: isIndexDamaged).map {
                ($0, state.ballot)
            }
        } ?? nil
    }

    /// Has the local replica accept the chosen value; returns nil if its row stays damaged.
    ///
    /// Repeats an accept that a majority has executed, so no fence forbids it.
    private func accept(_ state: RegisterState, of key: RegisterKey, isIndexDamaged: Bool) async throws -> FetchOutcome?
    {
        guard let value = state.value else { return .notNeeded }
        switch try await self.local.register(key, .accept(state.ballot, value, generation: .max)) {
        case .accepted:
            // The row may have been intact: only a repair writes its index entry again.
            if isIndexDamaged {
                _ = try await self.local.register(key, .repair(state.ballot, value))
            }
            return .fetched
        case .corrupt: return try await self.repair(key) ? .repaired : nil
        // The row is erased here; the other replicas erase it, too.
        case .conflict where value.isTombstone: return .notNeeded
        case let refusal:
            var above = state.ballot
            // After a restart that may be a ballot ahead of the clock.
            if case .conflict(let newest) = refusal { above = max(above, newest) }
            try await self.recommit(key, above: above)
            return .fetched
        }
    }

    func chosenState(of key: RegisterKey) async throws -> RegisterState {
        try await self.metadata.completing(key) { generation throws(RegisterError) in
            try await self.metadata.proposer.read(
                key,
                generation: generation,
                deadline: self.metadata.settings.registerTimeout
            )
        }
    }

    func recommit(_ key: RegisterKey, above ballot: Ballot) async throws {
        _ = try await self.metadata.completing(key) { generation throws(RegisterError) in
            try await self.metadata.proposer.recommit(
                key,
                generation: generation,
                above: ballot,
                deadline: self.metadata.settings.registerTimeout
            )
        }
    }
}
