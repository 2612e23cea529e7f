package import StoreModel

/// A page of the tree that a compaction builds.
package enum PlannedPage: Sendable {
    case existing(PageReference)
    case versions([Version])
    case index([PlannedPage])

    var height: UInt8 {
        switch self {
        case .existing(let page): page.height
        case .versions: 0
        case .index(let pages): pages[0].height + 1
        }
    }
}

/// A compaction: moves old versions from a record to new pages, and rewrites pages without their deleted versions.
///
/// Source: docs/protocol/archive.md, "Compaction".
package struct CompactionPlan: Sendable {
    /// Pages of versions that one compaction rewrites.
    private static let rewritesMax = 32

    /// The pages that the record named.
    package var base: [PageReference]
    /// The ids of the record's versions, oldest first: the first compaction numbers them so.
    let order: [VersionID]
    /// The versions of the record that are in the new pages.
    package private(set) var moved: [Version] = []
    /// The masks whose versions are in none of ``pages``.
    package private(set) var applied: SequenceSet
    /// What the record will name, newest first.
    package private(set) var pages: [PlannedPage] = []

    private let masks: SequenceSet
    /// Versions that leave the record and replace their copies in pages.
    private let returned: [Version]
    /// Whether a mask is reason enough to rewrite a page.
    private let purges: Bool
    private var rewritesLeft = Self.rewritesMax

    /// Plans a compaction; with `isThorough` also for a single mask.
    ///
    /// - Returns: nil if there is nothing to do.
    package init?(
        _ record: ObjectRecord,
        _ thresholds: CompactionThresholds,
        isThorough: Bool = false,
        _ read: inout PageSet
    ) {
        var versions = record.versions
        if record.archive == nil {
            for index in versions.indices {
                versions[index].sequence = UInt64(versions.count - index)
            }
        }
        let surplus = thresholds.surplus(of: versions)
        let fresh = surplus.prefix { $0.sequence > record.archive?.highestArchived ?? 0 }
        self.base = record.archive?.pages ?? []
        self.order = versions.reversed().map(\.id)
        self.masks = record.archive?.masks ?? SequenceSet()
        self.applied = self.masks
        self.returned = Array(surplus.dropFirst(fresh.count))
        self.purges = isThorough ? self.masks.count > 0 : thresholds.areExceeded(by: self.masks)
        guard !versions.isEmpty, self.purges || !surplus.isEmpty else { return nil }

        self.moved = Array(fresh)
        let pages = Self.pages(of: self.moved) + self.rewrite(self.base, read: &read)
        self.pages = Self.indexed(pages, by: thresholds.pages)
        assert(self.moved.allSatisfy { !$0.isNull }, "The null version stays.")
        assert(self.moved.allSatisfy { $0.sequence < versions[0].sequence }, "The newest version stays.")
        guard self.pages.count <= Limit.recordPages else { return nil }
    }

    /// Copy on write: the pages that replace these, of the same height.
    private mutating func rewrite(_ pages: [PageReference], read: inout PageSet) -> [PlannedPage] {
        var planned: [PlannedPage] = []
        for page in pages where !self.masks.covers(page.sequences) {
            let returned = self.returned.filter { page.sequences.contains($0.sequence) }
            let isOutdated = !returned.isEmpty || self.purges && self.masks.overlaps(page.sequences)
            guard isOutdated, self.rewritesLeft > 0 else {
                self.applied.remove(page.sequences)
                planned.append(.existing(page))
                continue
            }
            switch read.entries(of: page) {
            case nil: self.rewritesLeft -= 1
            case .versions(let old)?:
                self.rewritesLeft -= 1
                let kept = old.filter { version in
                    !self.masks.contains(version.sequence) && !returned.contains { $0.sequence == version.sequence }
                }
                self.moved += returned
                planned += Self.pages(of: (kept + returned).sorted { $0.sequence > $1.sequence })
            case .pages(let old)?:
                let below = self.rewrite(old, read: &read)
                planned += stride(from: 0, to: below.count, by: Limit.pageEntries).map {
                    .index(Array(below[$0...].prefix(Limit.pageEntries)))
                }
            }
        }
        assert(self.rewritesLeft >= 0, "A compaction is bounded.")
        return planned
    }

    /// Divides versions into pages.
    private static func pages(of versions: [Version]) -> [PlannedPage] {
        var pages = [PlannedPage]()
        var left = versions[...]
        while !left.isEmpty {
            var bytes = 0
            let page = left.prefix(Limit.pageEntries).prefix { version in
                defer { bytes += version.encoded.count }
                return bytes < Limit.pageBytes
            }
            assert(!page.isEmpty, "Each page takes a version.")
            pages.append(.versions(Array(page)))
            left = left.dropFirst(page.count)
        }
        return pages
    }

    /// Replaces each `count` neighbours of one height by an index page, as a counter carries.
    private static func indexed(_ pages: [PlannedPage], by count: Int) -> [PlannedPage] {
        assert((2...Limit.pageEntries).contains(count), "An index page shortens the list.")
        var top: [PlannedPage] = []
        for page in pages.reversed() {
            top.insert(page, at: 0)
            while top.count >= count, top[0].height < Limit.pageHeight,
                top[..<count].allSatisfy({ $0.height == top[0].height })
            {
                top.replaceSubrange(..<count, with: [.index(Array(top[..<count]))])
            }
        }
        return top
    }
}
