package import ObjectStore
package import PeerProtocol
package import Placement
import Runtime
package import StoreModel

/// Lists keys: scans the rows of all nodes, and decides each key by a majority of its replicas.
///
/// Problem: keys are spread over all nodes by their hash, and each replica may be behind. Idea: all nodes scan the same
/// range of rows, and a key on which its replicas disagree is read through a quorum. A page is not a snapshot: each
/// entry was true at some instant during the request.
///
/// Invariant: a listing sees all writes that have completed before it, and has each name once, in order.
///
/// Source: docs/protocol/registers.md, "Listing".
package struct Listing: Sendable {
    let caller: PeerCaller
    let layouts: LayoutHolder
    let environment: Environment
    let settings: MetadataSettings
    let instruments: MetadataInstruments
    let suspects: SuspectRecords
    /// The partition of all rows; nil if they may be in any.
    var partition: PartitionID?
    /// Reads one register, because its replicas disagree.
    let read: @Sendable (RegisterKey) async throws(ClusterError) -> [UInt8]?
    /// The number of entries of a page that a row stands for.
    package var weigh: @Sendable ([UInt8]) -> Int = { _ in 1 }

    /// Rounds of scans for one page: 10 million rows.
    private static let roundsMax = 10_000

    /// Rounds (32,000 rows) after which a page ends with the entries that it has.
    ///
    /// Only deleted keys make a page take so many.
    private static let shortPageRounds = 32

    /// Bytes of rows with which a page ends before it is full (2 MiB); ordinary rows take 0.3 KB.
    private static let pageBytesMax = 2 << 20

    /// Growth of the next scan's limit after one with too few entries.
    ///
    /// So a page behind *n* deleted keys takes *n* ÷ 1,000 rounds and three more, however small its limit.
    static let scanGrowth = 8

    // MARK: - Objects

    /// An entry of a page: a live row, or the common prefix of several.
    package enum Entry: Sendable {
        case row(RegisterKey, [UInt8])
        case commonPrefix([UInt8])
    }

    /// The entries of a page so far.
    struct Gathered {
        private(set) var entries: [Entry] = []
        /// Entries until the page is full.
        private(set) var left: Int
        /// Bytes of the rows among the entries.
        private(set) var bytes = 0
        /// The last common prefix that is known to have a live key or none.
        var decidedGroup: [UInt8]?
        private let weigh: @Sendable ([UInt8]) -> Int

        init(wanted: Int, weigh: @escaping @Sendable ([UInt8]) -> Int) {
            self.left = wanted
            self.weigh = weigh
        }

        mutating func append(_ entry: Entry) {
            assert(
                self.entries.last.map {
                    Listing.name($0).lexicographicallyPrecedes(Listing.name(entry))
                } ?? true,
                "Names ascend."
            )
            self.entries.append(entry)
            if case .row(_, let record) = entry {
                self.left -= max(1, self.weigh(record))
                self.bytes += record.count
            } else {
                self.left -= 1
            }
        }

        /// The start of the next round: behind the whole group if that has been decided.
        ///
        /// A key can be equal to its common prefix, as the keys of folders are. After that key nodes would skip the
        /// group, so the round starts before it.
        func start(behind horizon: [UInt8], _ scan: ScanRequest) -> [UInt8] {
            if let group = self.decidedGroup, horizon.starts(with: group) { return group }
            guard scan.group(of: horizon) == horizon else { return horizon }
            return CommonPrefix.start(of: horizon)
        }
    }

    /// One page of entries.
    ///
    /// A page that takes too long ends before it is full: with the entries that it has after ``shortPageRounds``, and
    /// empty after ``MetadataSettings/emptyPageTimeout``. So does a page whose rows take ``pageBytesMax``, and one that
    /// reaches a key whose record cannot be decoded.
    ///
    /// - Parameters:
    ///   - subject: The range of rows.
    ///   - start: The page begins after this name; nil for the first page.
    ///   - limit: Most entries; the last row may count for more than is left.
    /// - Returns: the entries, and the name after which the next page begins; nil at the end.
    /// - Throws: `quorumUnavailable`; an ``UndecodableRecord`` if the page begins with such a key.
    package func entries(
        _ subject: ScanRequest.Subject,
        after start: [UInt8]?,
        limit: Int
    ) async throws(ClusterError) -> (entries: [Entry], next: [UInt8]?) {
        guard limit > 0 else { return ([], nil) }
        var gathered = Gathered(wanted: limit + 1, weigh: self.weigh)
        var after = start
        var rows = min(Limit.scanRows, gathered.left + 1)
        let deadline = self.environment.time.now.advanced(by: self.settings.emptyPageTimeout)
        for number in 1...Self.roundsMax {
            let scan = ScanRequest(subject, after: after, limit: rows)
            let round = try await self.round(scan)
            let stop: [UInt8]?
            do throws(ClusterError) {
                stop = try await self.decide(round, scan: scan, into: &gathered, until: deadline)
            } catch {
                // The key is never left out: a client that mirrors the list would delete its copy.
                guard error.undecodable != nil, !gathered.entries.isEmpty else { throw error }
                break
            }
            if gathered.left <= 0 { break }
            guard let next = stop ?? round.horizon else { return (gathered.entries, nil) }
            after = gathered.start(behind: next, scan)
            let isShort =
                number >= Self.shortPageRounds && !gathered.entries.isEmpty || gathered.bytes >= Self.pageBytesMax
            if isShort || self.environment.time.now >= deadline { break }
            rows = min(Limit.scanRows, rows * Self.scanGrowth)
        }
        var entries = gathered.entries
        entries.removeLast(max(0, entries.count - limit))
        // Clients continue after the last entry, too, if there is one.
        return (entries, entries.last.map(Self.name) ?? after)
    }

    private static func name(_ entry: Entry) -> [UInt8] {
        switch entry {
        case .row(let key, _): Self.bytes(key)
        case .commonPrefix(let prefix): prefix
        }
    }

    /// The name by which a page is continued after a key.
    static func bytes(_ key: RegisterKey) -> [UInt8] {
        switch key {
        case .object(_, let key): key.bytes
        case .upload(_, let key, let upload): UploadRowName.name(key.bytes, upload)
        case .bucket(let name): Array(name.text.utf8)
        case .part(_, let key, _, let number): number.encoded + key.bytes
        case .deadLetter(let event): event.encoded
        case .manifest, .layout, .accessKeys, .quotas, .jobs, .signOuts, .clusterKeys, .servers:
            preconditionFailure("A listing of \(key)")
        }
    }

    /// Whether no node has a live row of the subject.
    ///
    /// - Parameters:
    ///   - subject: The rows of a bucket.
    ///   - nodes: All of them have to reply.
    ///   - layout: The layout of the requests.
    ///   - isDead: Decides for good whether a register is deleted.
    /// - Returns: true if all rows are deleted.
    /// - Throws: `quorumUnavailable` if a node does not reply, and the errors of `isDead`.
    package func isEmpty(
        _ subject: ScanRequest.Subject,
        at nodes: [NodeID],
        by layout: Layout,
        isDead: (RegisterKey) async throws(ClusterError) -> Bool
    ) async throws(ClusterError) -> Bool {
        var after: [UInt8]?
        for _ in 0..<Self.roundsMax {
            let round = try await self.round(
                ScanRequest(subject, after: after, limit: Limit.scanRows),
                of: nodes,
                by: layout
            ) { answered in answered.count == nodes.count }
            for index in round.keys.indices where round.rows(index).contains(where: { $0.content != .deleted }) {
                guard try await isDead(round.key(index)) else { return false }
            }
            guard let horizon = round.horizon else { return true }
            after = horizon
        }
        throw ClusterError(.busy, "the bucket has too many deleted keys")
    }

    // MARK: - Buckets

    /// All buckets that exist, in order of name, with their documents of these kinds only.
    ///
    /// The documents of one bucket can take a megabyte.
    package func buckets(
        keeping kinds: [BucketDocument.Kind] = []
    ) async throws(ClusterError) -> [(BucketName, BucketRecord)] {
        let (buckets, skipped) = try await self.readableBuckets(keeping: kinds)
        if let skipped { throw skipped }
        return buckets
    }

    /// Like ``buckets(keeping:)``, for work that goes on if the record of a bucket is undecodable.
    ///
    /// - Returns: the other buckets, and the error of one that was skipped; nil if none was.
    package func readableBuckets(
        keeping kinds: [BucketDocument.Kind] = []
    ) async throws(ClusterError) -> (buckets: [(BucketName, BucketRecord)], skipped: ClusterError?) {
        try await self.mapBuckets { name, bucket in
            var bucket = bucket
            for kind in BucketDocument.Kind.allCases where !kinds.contains(kind) {
                bucket.settings[kind] = nil
            }
            return (name, bucket)
        }
    }

    /// Like ``readableBuckets(keeping:)``, but keeps only what `transform` returns of each bucket.
    package func mapBuckets<Value>(
        _ transform: (BucketName, BucketRecord) async -> Value?
    ) async throws(ClusterError) -> (buckets: [Value], skipped: ClusterError?) {
        var buckets: [Value] = []
        var found = 0
        var skipped: ClusterError?
        var after: [UInt8]?
        var rounds = 0
        // Each bucket that exists allows a further round, so that large ones hide no others.
        while rounds < Self.roundsMax + found {
            rounds += 1
            let round = try await self.round(ScanRequest(.buckets, after: after, limit: Limit.scanRows))
            var reads = RegisterReads()
            for index in round.keys.indices {
                guard case .bucket(let name) = round.key(index) else { continue }
                do {
                    guard let record = try await self.record(index, of: round, &reads) else { continue }
                    let bucket = try BucketRecord(decoding: record)
                    found += 1
                    if let value = await transform(name, bucket) { buckets.append(value) }
                } catch let error as ClusterError where error.undecodable == nil {
                    throw error
                } catch {
                    self.suspects.insert(.bucket(name))
                    skipped = ClusterError(
                        .internalError,
                        "the record of bucket \(name) cannot be decoded",
                        cause: UndecodableRecord(of: .bucket(name), reason: error)
                    )
                }
            }
            guard let horizon = round.horizon else { return (buckets, skipped) }
            after = horizon
        }
        throw ClusterError(.busy, "too many deleted buckets")
    }
}
