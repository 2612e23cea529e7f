package import PeerProtocol
import Register
package import StoreModel

/// The rows of some ranges of a partition with their ballots, as one replica has them.
///
/// Reads page by page: at most one page is in memory.
package struct BallotStream {
    /// Requests a page of the replica.
    package typealias Fetch = @Sendable (BallotRequest) async throws(PeerCallError) -> BallotPage

    private let fetch: Fetch
    private let partition: PartitionID
    /// Ranges not read to their end yet, in order.
    private var ranges: [UInt16]
    /// The last row of the page; nil at the beginning.
    private var after: [UInt8]?
    private var page: ArraySlice<RowBallot> = []

    package init(_ partition: PartitionID, ranges: [UInt16], fetch: @escaping Fetch) {
        self.partition = partition
        self.ranges = ranges
        self.fetch = fetch
    }

    /// The next row in order of range and key; nil at the end.
    package mutating func peek() async throws(PeerCallError) -> RowBallot? {
        while self.page.isEmpty, !self.ranges.isEmpty { try await self.fetchPage() }
        return self.page.first
    }

    /// Skips the row that ``peek()`` returns.
    package mutating func advance() { self.page = self.page.dropFirst() }

    private mutating func fetchPage() async throws(PeerCallError) {
        let page = try await self.fetch(
            BallotRequest(partition: self.partition, ranges: self.ranges, after: self.after, limit: BallotPage.rowsMax)
        )
        self.page = page.rows[...]
        guard page.isTruncated, let last = page.rows.last else {
            self.ranges = []
            return
        }
        let range = RowDigest.range(of: last.row)
        guard let index = self.ranges.firstIndex(where: { $0 == range }),
            index > 0 || self.after.map({ $0.lexicographicallyPrecedes(last.row) }) ?? true
        else { throw .invalid(.invalid("order of ballots")) }
        self.ranges.removeFirst(index)
        self.after = last.row
    }
}
