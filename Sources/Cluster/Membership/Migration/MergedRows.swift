import Maintenance
import PeerProtocol
import StoreModel

/// The rows of several nodes, merged by key: for each key the rows of all nodes that have it.
///
/// Skips a node from its first failure on. At most one page of each node is in memory.
struct MergedRows {
    private struct Source {
        let node: NodeID
        var page: ArraySlice<ScannedRow> = []
        /// Where the next page begins.
        var after: [UInt8]?
        var isAtEnd = false
        var hasFailed = false
    }

    private let caller: PeerCaller
    private let subject: ScanRequest.Subject
    private let epoch: UInt64
    private let timeout: Duration
    private var sources: [Source]

    /// - Parameters:
    ///   - caller: Sends the requests.
    ///   - nodes: The nodes whose rows to merge.
    ///   - subject: A list whose rows are in the order of their keys.
    ///   - epoch: The layout by which the nodes answer.
    ///   - timeout: Longest wait for one page.
    init(
        _ caller: PeerCaller,
        _ nodes: [NodeID],
        _ subject: ScanRequest.Subject,
        under epoch: UInt64,
        timeout: Duration
    ) {
        self.caller = caller
        self.subject = subject
        self.epoch = epoch
        self.timeout = timeout
        self.sources = nodes.map { Source(node: $0) }
    }

    /// Nodes whose rows have all been read.
    var complete: Set<NodeID> {
        Set(self.sources.filter { $0.isAtEnd && !$0.hasFailed }.map(\.node))
    }

    /// The rows of the next key; nil at the end.
    mutating func next() async -> [ScannedRow]? {
        var first: RegisterKey?
        for index in self.sources.indices {
            await self.fillPage(of: index)
            guard let key = self.sources[index].page.first?.key else { continue }
            if first.map({ key < $0 }) ?? true { first = key }
        }
        guard let first else { return nil }
        var rows: [ScannedRow] = []
        for index in self.sources.indices {
            guard let row = self.sources[index].page.first, row.key == first else { continue }
            rows.append(row)
            self.sources[index].page.removeFirst()
        }
        return rows
    }

    /// Fetches pages of a source until it has a row or is at its end.
    private mutating func fillPage(of index: Int) async {
        while self.sources[index].page.isEmpty, !self.sources[index].isAtEnd {
            let source = self.sources[index]
            let scan = ScanRequest(self.subject, after: source.after, limit: Limit.scanRows)
            var page = await self.page(scan, of: source.node)
            if page == nil { page = await self.page(scan, of: source.node) }
            // A page that does not advance would repeat without end.
            if let next = page?.next, let after = source.after, !after.lexicographicallyPrecedes(next) {
                page = nil
            }
            self.sources[index].page = page?.rows[...] ?? []
            self.sources[index].after = page?.next
            self.sources[index].isAtEnd = page?.next == nil
            self.sources[index].hasFailed = page == nil
        }
    }

    /// Nil if the node does not respond: ``complete`` does not have it then.
    private func page(_ scan: ScanRequest, of node: NodeID) async -> ScanPage? {
        try? await self.caller.rows(scan, on: node, under: self.epoch, within: self.timeout)
    }
}
