import MetadataStore
import PeerProtocol
import Placement
import Register
import StoreModel

extension StorageNode {
    /// Digests of a partition's ranges, or one for each partition; zero where the node is no replica.
    func digestReply(_ partition: PartitionID?) async throws(PeerFailure) -> PeerReply {
        guard let layout = self.layouts.layout else { return .needLayout }
        let local = LocalPartitions(layout, of: self.id)
        if let partition {
            guard local.contains(partition) else {
                throw PeerFailure(.notAReplica, "partition \(partition)")
            }
            return .digests(
                try await self.onRows { () async throws(MetadataError) in
                    try await self.rows.digests(of: partition)
                }
            )
        }
        return .digests(
            try await self.onRows { () async throws(MetadataError) in
                var sums: [RowDigest] = []
                for partition in PartitionID.all {
                    let isLocal = local.contains(partition)
                    sums.append(isLocal ? try await self.rows.digestSum(of: partition) : .none)
                }
                return sums
            }
        )
    }

    /// Whether the node is a replica of each row, and has accepted that very ballot.
    func comparisonReply(_ compared: [RowBallot]) async throws(PeerFailure) -> PeerReply {
        guard let layout = self.layouts.layout else { return .needLayout }
        let local = LocalPartitions(layout, of: self.id)
        var equal: [Bool] = []
        for row in compared {
            // An unreadable key belongs to no register.
            guard let key = try? RegisterKey(row: row.row), local.contains(key.partition) else {
                equal.append(false)
                continue
            }
            let own = try await self.onRows { () async throws(MetadataError) in
                try await self.rows.rows([row.row])[0].row
            }
            equal.append(own?.value != nil && own?.accepted == row.accepted)
        }
        return .equalRows(equal)
    }

    /// One page of rows with their accepted ballots.
    func ballotReply(_ request: BallotRequest) async throws(PeerFailure) -> PeerReply {
        guard let layout = self.layouts.layout else { return .needLayout }
        guard LocalPartitions(layout, of: self.id).contains(request.partition) else {
            throw PeerFailure(.notAReplica, "partition \(request.partition)")
        }
        return .ballots(
            try await self.onRows { () async throws(MetadataError) in
                var rows: [RowBallot] = []
                var after = request.after
                for ranges in request.runs {
                    let page = try await self.rows.indexedRows(
                        of: ranges,
                        in: request.partition,
                        after: after,
                        limit: request.limit - rows.count
                    )
                    after = nil
                    rows += page.map { RowBallot(row: $0.row, accepted: $0.accepted) }
                    if rows.count == request.limit {
                        return BallotPage(rows: rows, isTruncated: true)
                    }
                }
                return BallotPage(rows: rows, isTruncated: false)
            }
        )
    }
}

extension BallotRequest {
    /// The ranges, adjacent ones joined: each run is read in one scan.
    fileprivate var runs: [ClosedRange<Int>] {
        var runs: [ClosedRange<Int>] = []
        for range in self.ranges.map({ Int($0) }) {
            if let last = runs.last, last.upperBound + 1 == range {
                runs[runs.count - 1] = last.lowerBound...range
            } else {
                runs.append(range...range)
            }
        }
        return runs
    }
}
