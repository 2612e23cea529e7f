import Register
import StoreModel

/// Digests of one partition's ranges: built from the index page by page while rows change, and maintained from then on.
///
/// A page is a snapshot from before it is counted. So changes that have ended since are kept until their key has been
/// counted, and changes in flight count as not made yet.
struct PartitionDigest: Sendable {
    private(set) var ranges = [RowDigest](repeating: .none, count: RowDigest.ranges)
    /// The exclusive or of all ranges.
    private(set) var sum = RowDigest.none
    private(set) var isComplete = false
    /// The last index key counted; empty before the first page.
    private(set) var counted: [UInt8] = []
    /// Accepted ballots of changes that ended behind `counted`, by index key.
    private var ended: [[UInt8]: Ballot] = [:]

    init() {}

    init(complete ranges: [RowDigest]) {
        precondition(ranges.count == RowDigest.ranges, "Each range has a digest.")
        self.ranges = ranges
        for range in ranges { self.sum.toggle(range) }
        self.isComplete = true
    }

    private func isCounted(_ key: [UInt8]) -> Bool {
        self.isComplete || !self.counted.lexicographicallyPrecedes(key)
    }

    /// A change has ended: its row is durable.
    mutating func changed(_ key: [UInt8], from before: Ballot, to after: Ballot) {
        guard self.isCounted(key) else {
            self.ended[key] = after
            return
        }
        self.toggle(key, accepted: before)
        self.toggle(key, accepted: after)
    }

    /// Adds the next page of the index.
    ///
    /// `inFlight` has the ballots from before the changes in flight.
    mutating func count(_ page: [(key: [UInt8], accepted: Ballot)], isLast: Bool, inFlight: [[UInt8]: Ballot]) {
        precondition(!self.isComplete, "The digest is complete.")
        let last = page.last?.key
        precondition(isLast || last != nil, "Only the last page may be empty.")
        func isInPage(_ key: [UInt8]) -> Bool {
            guard !self.isCounted(key) else { return false }
            return isLast || !(last ?? []).lexicographicallyPrecedes(key)
        }
        let changed = self.ended.merging(inFlight) { _, before in before }.filter {
            isInPage($0.key)
        }
        for (key, ballot) in page where changed[key] == nil { self.toggle(key, accepted: ballot) }
        for (key, ballot) in changed { self.toggle(key, accepted: ballot) }
        if let last { self.counted = last }
        self.isComplete = isLast
        self.ended = self.ended.filter { !self.isCounted($0.key) }
    }

    private mutating func toggle(_ key: [UInt8], accepted: Ballot) {
        let row = PartitionRow.row(of: key)
        let digest = RowDigest(of: row, accepted: accepted)
        self.ranges[RowDigest.range(of: row)].toggle(digest)
        self.sum.toggle(digest)
    }
}
