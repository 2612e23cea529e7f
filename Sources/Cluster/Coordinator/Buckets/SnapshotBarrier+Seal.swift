import Maintenance
import MetadataClient
package import ObjectStore
import PeerProtocol
import Placement
package import Register
import Runtime
package import StoreModel

/// The seal: decides each write that only some replicas have, which a reader could still complete.
///
///     digest of each partition ─► of each range ─► ballot of each row ─► read, or recommit
extension SnapshotBarrier {
    private static let sealTimeout = Duration.seconds(10)
    private static let parallelPartitions = 16
    /// Ranges of a partition whose rows are in memory at once: 1 in 16,384 of the bucket's keys.
    private static let rangesAtOnce = 16

    /// Compares all replicas of the bucket's objects, and decides those that differ (rule B2).
    ///
    /// - Precondition: all members have the fence; `generation` is the one that follows it.
    package func decideRows(generation: UInt64, skipsDamage: Bool = false) async throws(ClusterError) {
        await self.metadata.environment.failpoint(.snapshot)
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.snapshotNotSealed) { return }
        #endif
        let deadline = self.metadata.environment.time.now.advanced(by: Self.sealTimeout)
        let members = self.layout.members
        let sums = Dictionary(uniqueKeysWithValues: zip(members, try await self.digests(of: nil, on: members)))
        let differing = PartitionID.all.enumerated().filter { index, partition in
            Set(self.replicas(of: partition).map { sums[$0]?[index] }).count > 1
        }
        try await self.metadata.environment.background.map(differing.map(\.element), width: Self.parallelPartitions) {
            partition in
            await outcome { () throws(ClusterError) in
                try await self.decideRows(
                    of: partition,
                    generation: generation,
                    skipsDamage: skipsDamage,
                    until: deadline
                )
            }
        }.values()
    }

    /// The digests of each node: one for each range of a partition, or for each partition.
    package func digests(of partition: PartitionID?, on nodes: [NodeID]) async throws(ClusterError) -> [[RowDigest]] {
        try await self.replies(of: nodes) { node throws(PeerCallError) in
            let digests = try await self.metadata.caller.digests(
                of: partition,
                on: node,
                under: self.layout.epoch,
                within: self.metadata.settings.registerTimeout
            )
            guard digests.count == (partition == nil ? PartitionID.all.count : RowDigest.ranges) else {
                throw .invalid(.invalid("number of digests"))
            }
            return digests
        }
    }

    private func replicas(of partition: PartitionID) -> [NodeID] {
        let replicas = self.layout.replicaSet(of: partition)
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.sealComparesMajority) {
            return Array(replicas.prefix(replicas.count / 2 + 1))
        }
        #endif
        return partition == .system ? [] : replicas
    }

    private func decideRows(
        of partition: PartitionID,
        generation: UInt64,
        skipsDamage: Bool,
        until deadline: MonotonicInstant
    ) async throws(ClusterError) {
        let nodes = self.replicas(of: partition)
        let digests = try await self.digests(of: partition, on: nodes)
        var ranges = (0..<RowDigest.ranges).filter { range in
            digests.contains { $0[range] != digests[0][range] }
        }.map { UInt16($0) }[...]
        while !ranges.isEmpty {
            guard self.metadata.environment.time.now < deadline else {
                throw ClusterError(.snapshotUnavailable, "one of \(self.layout.names(of: nodes)) has yet to catch up")
            }
            let some = Array(ranges.prefix(Self.rangesAtOnce))
            ranges = ranges.dropFirst(some.count)
            let rows = try await self.replies(of: nodes) { node throws(PeerCallError) in
                try await self.ballots(in: some, of: partition, on: node, skipsDamage: skipsDamage)
            }
            let keys = Set(rows.flatMap(\.keys)).filter { key in
                rows.contains { $0[key] != rows[0][key] } && rows.count { $0[key] != .zero } > rows.count / 2
            }.sorted()
            let outcomes = await self.metadata.inParallel(keys) { key in
                await outcome { () throws(ClusterError) in
                    try await self.decide(
                        key,
                        atOrAbove: rows.compactMap { $0[key] }.max() ?? .zero,
                        generation: generation
                    )
                }
            }
            guard outcomes.count == keys.count else { throw ClusterError(.cancelled) }
            for (_, outcome) in outcomes { try outcome.get() }
        }
    }

    /// The ballots that a node has accepted for the bucket's objects in some ranges.
    ///
    /// Without `skipsDamage` a damaged entry of the node's index is an error. With it the row itself is read.
    private func ballots(
        in ranges: [UInt16],
        of partition: PartitionID,
        on node: NodeID,
        skipsDamage: Bool
    ) async throws(PeerCallError) -> [RegisterKey: Ballot] {
        var stream = BallotStream(partition, ranges: ranges) { request throws(PeerCallError) in
            try await self.metadata.caller.ballots(
                request,
                on: node,
                under: self.layout.epoch,
                within: self.metadata.settings.registerTimeout
            )
        }
        var ballots: [RegisterKey: Ballot] = [:]
        while let row = try await stream.peek() {
            stream.advance()
            guard let key = try? RegisterKey(row: row.row), case .object(self.bucket.id, _) = key else { continue }
            if let accepted = row.accepted {
                ballots[key] = accepted
            } else if skipsDamage {
                ballots[key] = try await self.ballot(ofRow: key, on: node)
            } else {
                throw .invalid(.invalid("a damaged row"))
            }
        }
        return ballots
    }

    /// The ballot that a node has accepted for a key; zero if the row is damaged, so that no read can return its value.
    private func ballot(ofRow key: RegisterKey, on node: NodeID) async throws(PeerCallError) -> Ballot {
        let reply = try await self.metadata.caller.register(
            key,
            .read,
            on: node,
            under: self.layout.epoch,
            within: self.metadata.settings.registerTimeout
        )
        switch reply {
        case .row(let accepted, _): return accepted
        case .corrupt: return .zero
        default: throw .invalid(.invalid("the reply to the read of a row"))
        }
    }

    /// Returns once a value is chosen at or above a ballot: none below can be chosen then (B3).
    private func decide(_ key: RegisterKey, atOrAbove highest: Ballot, generation: UInt64) async throws(ClusterError) {
        guard try await self.metadata.read(key, generation: generation).ballot < highest else { return }
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.sealTrustsLowerBallot) { return }
        #endif
        try await self.metadata.recommit(key, generation: generation, above: highest)
    }
}
