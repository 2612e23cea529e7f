import ObjectStore
import PeerProtocol
import Runtime
import StoreModel

/// Decides which keys and common prefixes of a round exist.
extension Listing {
    /// Limit of the first scan in a search.
    private static let searchRows = 16

    /// Registers that were read, by the key's index in the round.
    struct RegisterReads {
        /// A deleted key has nil; an error is that of a record that cannot be decoded.
        fileprivate var records: [Int: Result<[UInt8]?, ClusterError>] = [:]
    }

    /// Whether a common prefix has a live key.
    private enum Finding {
        case exists
        case deleted
        /// None of the keys in the round is live.
        case noneSoFar
        /// The deadline has passed; the search continues after this key.
        case stopped([UInt8])
    }

    /// Appends the live keys and common prefixes of a round to a page.
    ///
    /// - Returns: the name after which the next page begins, if the deadline has passed; nil otherwise.
    func decide(
        _ round: ListingRound,
        scan: ScanRequest,
        into gathered: inout Gathered,
        until deadline: MonotonicInstant
    ) async throws(ClusterError) -> [UInt8]? {
        var reads = RegisterReads()
        var index = 0
        while index < round.keys.count, gathered.left > 0 {
            guard let group = scan.group(of: Self.bytes(round.key(index))) else {
                let record = try await self.record(index, of: round, &reads, ahead: scan.limit - 1)
                if let record { gathered.append(.row(round.key(index), record)) }
                index += 1
                continue
            }
            let first = index
            while index < round.keys.count, Self.bytes(round.key(index)).starts(with: group) {
                index += 1
            }
            let keys = first..<index
            switch try await self.find(group, among: keys, of: round, scan: scan, reads: &reads, deadline: deadline) {
            case .exists:
                gathered.append(.commonPrefix(group))
                gathered.decidedGroup = group
            case .deleted: gathered.decidedGroup = group
            case .noneSoFar: break
            case .stopped(let key): return key
            }
        }
        return nil
    }

    /// Searches a live key of a group, first among `keys` of the round.
    private func find(
        _ group: [UInt8],
        among keys: Range<Int>,
        of round: ListingRound,
        scan: ScanRequest,
        reads: inout RegisterReads,
        deadline: MonotonicInstant
    ) async throws(ClusterError) -> Finding {
        for index in keys {
            if try await self.mayBeLive(index, of: round, &reads, ahead: 1) { return .exists }
            // A node skips the rest of a group after the first live row.
            if round.mayExist(index) {
                let key = Self.bytes(round.key(index))
                return try await self.search(scan.subject.below(group), behind: key, deadline: deadline)
            }
        }
        return .noneSoFar
    }

    /// Searches a live key of a group, row by row.
    private func search(
        _ group: ScanRequest.Subject,
        behind start: [UInt8],
        deadline: MonotonicInstant
    ) async throws(ClusterError) -> Finding {
        var after = start
        var rows = Self.searchRows
        repeat {
            let scan = ScanRequest(group, after: after, limit: rows)
            let round = try await self.round(scan)
            var reads = RegisterReads()
            for index in round.keys.indices {
                if try await self.mayBeLive(index, of: round, &reads, ahead: rows) {
                    return .exists
                }
            }
            guard let horizon = round.horizon else { return .deleted }
            after = horizon
            rows = min(Limit.scanRows, rows * Self.scanGrowth)
        } while self.environment.time.now < deadline
        return .stopped(after)
    }

    /// Whether a key is live, or may be because its record cannot be decoded.
    private func mayBeLive(
        _ index: Int,
        of round: ListingRound,
        _ reads: inout RegisterReads,
        ahead: Int
    ) async throws(ClusterError) -> Bool {
        do throws(ClusterError) {
            return try await self.record(index, of: round, &reads, ahead: ahead) != nil
        } catch {
            guard error.undecodable != nil else { throw error }
            return true
        }
    }

    /// The record of one key: the one that a majority of its replicas has, or else the result of a read of the
    /// register.
    ///
    /// - Parameters:
    ///   - index: The key's index in the round.
    ///   - round: The rows of all nodes.
    ///   - reads: Registers of this round that were read before; gets those that are read now.
    ///   - ahead: A read includes undecided keys behind this one, up to this many live keys.
    /// - Returns: the record; nil if the key is deleted.
    /// - Throws: the errors of a read of a register.
    func record(
        _ index: Int,
        of round: ListingRound,
        _ reads: inout RegisterReads,
        ahead: Int = Limit.scanRows
    ) async throws(ClusterError) -> [UInt8]? {
        if let place = self.agreed(index, of: round) {
            switch round.row(place).content {
            case .live(let record): return record
            case .deleted, .corrupt: return nil
            case .undecided: break
            }
        }
        if let record = reads.records[index] { return try record.get() }
        let undecided = self.undecided(from: index, of: round, ahead: ahead)
        try await self.readRegisters(undecided, of: round, reads: &reads)
        return try reads.records[index]?.get()
    }

    private func agreed(_ index: Int, of round: ListingRound) -> ListingRound.Place? {
        #if INJECTED_BUGS
        if self.settings.injects(.listingWithoutReadRepair) { return round.firstSound(index) }
        if self.settings.injects(.differentTombstonesAreAgreement),
            round.rows(index).allSatisfy({ $0.content == .deleted })
        {
            return round.firstSound(index)
        }
        #endif
        return round.agreed(index)
    }

    /// Undecided keys from this one on, at most ``MetadataSettings/parallelRepairs``.
    private func undecided(from first: Int, of round: ListingRound, ahead: Int) -> [Int] {
        var undecided = [Int]()
        var existing = 0
        for index in first..<round.keys.count {
            let place = self.agreed(index, of: round)
            if place.map({ round.row($0).content == .undecided }) ?? true {
                undecided.append(index)
            }
            if round.mayExist(index) { existing += 1 }
            if existing >= ahead || undecided.count >= self.settings.parallelRepairs { break }
        }
        return undecided
    }

    /// Reads registers in parallel.
    private func readRegisters(
        _ keys: [Int],
        of round: ListingRound,
        reads: inout RegisterReads
    ) async throws(ClusterError) {
        let replies = await gather(
            from: keys,
            background: self.environment.background,
            request: { index in
                await outcome { () async throws(ClusterError) in
                    try await self.read(round.key(index))
                }
            },
            enough: { _ in false }
        )
        for (index, reply) in replies {
            // A cancelled task does not wait for all replies.
            guard let reply else { throw ClusterError(.cancelled) }
            reads.records[index] = reply
            guard case .failure(let error) = reply else { continue }
            guard error.undecodable != nil || round.isCorrupt(index) else { throw error }
            reads.records[index] = .failure(error.endingListing(at: round.key(index)))
        }
    }
}
