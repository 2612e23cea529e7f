import Maintenance
import MetadataClient
import PeerProtocol
import Placement
import Register
import Runtime
import StoreModel

/// Rows of one partition, read from a majority of its old replicas.
struct MigrationBatch: Sendable {
    /// Accepts to repeat on the new replicas.
    var rows: [InstalledRow] = []
    /// For each of these rows the sources that have it.
    var replicas: [[NodeID]] = []
    /// Registers whose row cannot be copied: their value is committed at a new ballot.
    var recommits: [RegisterKey] = []
}

/// Reads a partition page by page in the order of the index: which rows there are, their ballots with promises, then
/// the values that some new replica may lack.
struct MigrationReader {
    private let task: MigrationTask
    private let migration: PartitionMigration
    /// Of each source.
    private let floors: [PartitionFloors]
    private var streams: [BallotStream]

    /// - Precondition: there is a floor for each source.
    init(_ task: MigrationTask, _ migration: PartitionMigration, floors: [PartitionFloors]) {
        precondition(floors.count == task.sources.count)
        self.task = task
        self.migration = migration
        self.floors = floors
        let caller = migration.metadata.caller
        let timeout = migration.settings.registerTimeout
        self.streams = task.sources.map { node in
            BallotStream(task.partition, ranges: (0..<RowDigest.ranges).map { UInt16($0) }) {
                request throws(PeerCallError) in
                try await caller.ballots(request, on: node, under: task.epoch, within: timeout)
            }
        }
    }

    /// Nil at the end.
    mutating func next() async throws(PeerCallError) -> MigrationBatch? {
        let keys = try await self.nextKeys()
        guard !keys.isEmpty else { return nil }
        var rows: [[ReplicaRow]] = []
        for node in self.task.sources { rows.append(try await self.rows(keys, of: node)) }
        var batch = MigrationBatch()
        var installs: [Install] = []
        for index in keys.indices {
            // Skips kinds of rows that only newer versions know.
            guard let key = try? RegisterKey(row: keys[index]) else { continue }
            switch self.step(key, rows: rows.map { $0[index] }) {
            case .nothing: break
            case .recommit: batch.recommits.append(key)
            case .install(let ballot, let isChosen):
                let sources = self.task.sources.indices.filter {
                    rows[$0][index].accepted == ballot
                }
                installs.append(Install(row: keys[index], ballot: ballot, isChosen: isChosen, sources: sources))
            }
        }
        for source in self.task.sources.indices {
            // The first source that has a row sends its value.
            let own = installs.filter { $0.sources.first == source }
            try await self.readValues(of: own, from: source, into: &batch)
        }
        return batch
    }

    /// A row to install.
    private struct Install {
        let row: [UInt8]
        let ballot: Ballot
        /// Whether all sources have accepted the value at the ballot.
        let isChosen: Bool
        /// Indices of the sources that have.
        let sources: [Int]
    }

    private func readValues(
        of installs: [Install],
        from source: Int,
        into batch: inout MigrationBatch
    ) async throws(PeerCallError) {
        let rows = try await self.rows(installs.map(\.row), of: self.task.sources[source], values: true)
        for (install, row) in zip(installs, rows) {
            guard case .row(_, install.ballot, let value?) = row else {
                // The register has changed meanwhile.
                if let key = try? RegisterKey(row: install.row) { batch.recommits.append(key) }
                continue
            }
            batch.rows.append(
                InstalledRow(
                    key: install.row,
                    ballot: install.ballot,
                    generation: install.isChosen ? .max : 0,
                    value: value
                )
            )
            batch.replicas.append(install.sources.map { self.task.sources[$0] })
        }
    }

    private func step(_ key: RegisterKey, rows: [ReplicaRow]) -> MigrationStep {
        #if INJECTED_BUGS
        if self.migration.settings.injects(.migrationIgnoresPromises) {
            return MigrationStep(ignoringPromisesOf: rows)
        }
        #endif
        return MigrationStep(
            rows,
            floors: self.floors.map { floors in
                if case .manifest = key { return floors.manifests }
                return floors.objects
            }
        )
    }

    /// The next rows that any of the sources has, in order.
    private mutating func nextKeys() async throws(PeerCallError) -> [[UInt8]] {
        var keys: [[UInt8]] = []
        while keys.count < HeldRowsRequest.keysMax {
            var first: RowBallot?
            for index in self.streams.indices {
                guard let row = try await self.streams[index].peek() else { continue }
                if first.map({ RowBallot.precedes(row, $0) }) ?? true { first = row }
            }
            guard let first else { break }
            for index in self.streams.indices where try await self.streams[index].peek()?.row == first.row {
                self.streams[index].advance()
            }
            keys.append(first.row)
        }
        return keys
    }

    /// The rows of a source in the order of their keys; sends as many requests as that takes.
    private func rows(
        _ keys: [[UInt8]],
        of node: NodeID,
        values: Bool = false
    ) async throws(PeerCallError) -> [ReplicaRow] {
        var rows: [ReplicaRow] = []
        while rows.count < keys.count {
            let request = HeldRowsRequest(
                partition: self.task.partition,
                keys: Array(keys[rows.count...]),
                withValues: values
            )
            let page = try await self.migration.retryingOnce { () async throws(PeerCallError) in
                try await self.migration.metadata.caller.heldRows(
                    request,
                    on: node,
                    under: self.task.epoch,
                    within: self.migration.settings.registerTimeout
                )
            }
            guard !page.isEmpty, page.count <= keys.count - rows.count else {
                throw .invalid(.invalid("held rows"))
            }
            rows += page
        }
        return rows
    }
}

extension ReplicaRow {
    /// Nil if the row is damaged.
    fileprivate var accepted: Ballot? {
        if case .row(_, let accepted, _) = self { return accepted }
        return nil
    }
}
