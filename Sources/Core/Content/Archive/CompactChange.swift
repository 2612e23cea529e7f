package import Register
package import StoreModel

/// The commit point of a compaction: the record names the new pages in place of what they contain.
///
/// The key has the same versions before and after. The outcome is false if the compaction is given up; nothing changes
/// then. Source: docs/protocol/archive.md, rules V4 to V6 and V10.
package struct CompactChange: RegisterChange {
    package var plan: CompactionPlan
    /// ``CompactionPlan/pages``, all durable; new ones with their minimum ceilings.
    package let pages: [PageReference]

    package init(_ plan: CompactionPlan, pages: [PageReference]) {
        assert(pages.count == plan.pages.count, "Each page was written.")
        self.plan = plan
        self.pages = pages
    }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Bool> {
        var record = try ObjectRecord(value)
        let newest = record.newest?.id
        guard record.pending == nil, record.archive?.pages ?? [] == self.plan.base,
            var root = record.archive ?? self.number(&record)
        else { return .keep(false) }

        root.masks.subtract(self.plan.applied)
        var absent = Dictionary(self.plan.moved.map { ($0.sequence, $0) }) { first, _ in first }
        // One that was edited meanwhile stays, and hides its copy.
        record.versions = record.versions.filter {
            absent.removeValue(forKey: $0.sequence) != $0 || $0.id == newest
        }
        for sequence in absent.keys { root.masks.insert(sequence) }
        guard root.masks.ranges.count <= Limit.masks else { return .keep(false) }
        record.archive = root
        assert(record.newest?.id == newest, "The newest version stays in the record.")

        var pages = self.pages
        for index in pages.indices where !self.plan.base.contains(pages[index]) {
            pages[index].ceiling = ballot.ceiling(atLeast: pages[index].ceiling)
        }
        switch record.replacePages(by: pages, at: ballot) {
        case .dropped: return record.decision(true)
        case .above(let ceiling): return .retry(above: ceiling)
        case .refused: return .keep(false)
        }
    }

    /// Numbers the versions of a record without pages as the plan has, and newer ones after them.
    ///
    /// - Returns: nil if all moved versions are deleted.
    private func number(_ record: inout ObjectRecord) -> ArchiveRoot? {
        assert(record.archive == nil, "Numbers never change.")
        let moved = Set(self.plan.moved.map(\.id))
        guard record.versions.contains(where: { moved.contains($0.id) }) else { return nil }
        var root = ArchiveRoot(last: UInt64(self.plan.order.count), created: record.modified)
        root.totals = VersionTotals(of: record.versions)
        var planned = self.plan.order[...]
        for index in record.versions.indices.reversed() {
            let version = record.versions[index]
            planned = planned.drop { $0 != version.id }
            let isPlanned = planned.popFirst() != nil
            record.versions[index].sequence = isPlanned ? UInt64(planned.startIndex) : root.number(version)
        }
        return root
    }
}
