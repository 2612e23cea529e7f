import Register
import Runtime
package import StoreModel
import Synchronization

/// Sizes of the node's rows.
///
/// They are kept in memory and in the checkpoint, so that they cost no write.
///
/// Source: docs/protocol/sizes.md.
package struct RowSizes: Sendable {
    /// Rows of one page of a count.
    private static let countedRows = 1_000

    let store: MetadataStore

    /// The sizes of each bucket in each group of partitions, each group followed by its manifests.
    ///
    /// - Returns: nil until all rows have been counted once.
    package func usage(of buckets: [BucketID], in groups: [[PartitionID]]) -> [Usage]? {
        self.store.usage.withLock { $0.table }.map { table in
            groups.flatMap { table.sizes(of: buckets, in: $0) }
        }
    }

    /// Whether ``countPage()`` has rows to read.
    package var needsCount: Bool { self.store.usage.withLock { $0.isStale || $0.isCounting } }

    /// Requests another count, which corrects any drift; the present sizes serve meanwhile.
    package func requestRecount() { self.store.usage.withLock { $0.isStale = true } }

    /// Counts the next page of rows, if ``needsCount``, and records damaged and suspect ones.
    package func countPage() async throws(MetadataError) {
        try await self.store.countLock.run { () async throws(MetadataError) in
            guard self.needsCount else { return }
            if !self.store.usage.withLock({ $0.isCounting }) {
                self.store.usage.withLock { $0.beginCount() }
                await self.store.locks.drain()
            }
            let start = self.store.usage.withLock { $0.beginPage() } + [0]
            let page = try await self.store.iterate(from: start, to: nil, CountedPage()) { _, _ in
                nil
            } visit: { page, row in
                page.add(row, suspects: self.store.suspects)
                return page.last == nil ? .next : .stop
            }
            self.store.usage.withLock { $0.endPage(page.sizes, upTo: page.last) }
        }
    }

    private struct CountedPage: Sendable {
        var sizes: [(key: RegisterKey, usage: Usage)] = []
        /// Set when the page is full.
        var last: [UInt8]?
        private var rows = 0

        mutating func add(_ row: StoredRow, suspects: SuspectRecords) {
            self.rows += 1
            if self.rows == RowSizes.countedRows { self.last = row.key }
            // The repair of a damaged row requests another count.
            guard case .row(let content) = row.content, let key = try? RegisterKey(row: row.key) else { return }
            if let body = content.value?.body {
                suspects.decoding(key) { try key.checkRecord(body) }
            }
            self.sizes.append((key, Usage(of: key, content.value)))
        }
    }

    /// The sizes of a locked row before and after a change; nil if they are equal.
    func change(
        of key: RegisterKey,
        from before: AcceptorRow,
        to after: AcceptorRow,
        _ detachedList: [UInt8]?
    ) async throws(MetadataError) -> (before: Usage, after: Usage)? {
        var old = before.value
        var new = after.value
        if old?.detachedList != nil || new?.detachedList != nil {
            // Most changes of a manifest concern its references, and must not read its list.
            if old?.detachedList == new?.detachedList, old?.body?.prefix(2) == new?.body?.prefix(2) {
                return nil
            }
            old = try await self.store.joined(before, key: key.row)?.value
            let sent = detachedList.flatMap { new?.joined($0) }
            new =
                if let sent { sent } else {
                    try await self.store.joined(after, key: key.row)?.value
                }
        }
        let change = (before: Usage(of: key, old), after: Usage(of: key, new))
        return change.before == change.after ? nil : change
    }
}

extension MetadataStore {
    package var sizes: RowSizes { RowSizes(store: self) }
}
