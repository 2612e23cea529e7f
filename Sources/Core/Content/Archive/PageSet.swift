package import StoreModel

/// The archive pages of a key that an operation has read, and searches in them.
///
/// Each search starts at the record that it is given, so it uses a page only if that record names it (rule V7). A page
/// that is not in the set is added to ``missing``; the result is then void, and the caller repeats the search after
/// reading these pages. Source: docs/protocol/archive.md.
package struct PageSet: Sendable {
    package enum Order: Sendable {
        case newestFirst, oldestFirst
    }

    private var pages: [VersionID: ArchivePage] = [:]
    /// Each once, in the order in which searches needed them.
    package private(set) var missing: [PageReference] = []

    package init() {}

    package mutating func insert(_ page: ArchivePage, as reference: PageReference) {
        precondition(page.height == reference.height, "Heights decrease, so that searches end.")
        self.pages[reference.id] = page
        self.missing.removeAll { $0.id == reference.id }
    }

    /// The entries of a page; nil if it is missing.
    package mutating func entries(of reference: PageReference) -> ArchivePage.Entries? {
        if let page = self.pages[reference.id] { return page.entries }
        if !self.missing.contains(where: { $0.id == reference.id }) {
            self.missing.append(reference)
        }
        return nil
    }

    /// The version of a key with this id, in its record or archived (rule V2).
    package mutating func version(_ name: VersionName, of record: ObjectRecord) -> Version? {
        if let version = record[name] { return version }
        guard case .id(let id) = name, let root = record.archive else { return nil }
        let found = self.search(root, limit: 1) {
            $0.mayHave(id)
        } selecting: {
            $0.id == id
        }
        assert(found.allSatisfy { !$0.isNull }, "The null version is never archived.")
        return found.first
    }

    /// The first `limit` versions of a key with archive pages whose numbers are in a range.
    package mutating func versions(
        of record: ObjectRecord,
        in range: Range<UInt64>,
        _ order: Order,
        limit: Int
    ) -> [Version] {
        guard let root = record.archive else { preconditionFailure("Versions have no numbers.") }
        let recent = record.versions.filter { range.contains($0.sequence) }
        let hidden = Set(recent.map(\.sequence))
        let ahead = order == .newestFirst ? hidden.count { $0 > root.highestArchived } : 0
        let archived = self.search(root, order: order, limit: limit - ahead) {
            $0.sequences.overlaps(range)
        } selecting: {
            range.contains($0.sequence) && !hidden.contains($0.sequence)
        }
        let all = (recent + archived).sorted { $0.sequence > $1.sequence }
        return order == .newestFirst ? Array(all.prefix(limit)) : all.suffix(limit).reversed()
    }

    /// The versions that a listing shows after `marker`, or from the newest on; at most `limit`.
    ///
    /// If the marker's version is deleted, its time is the position.
    package mutating func versions(of record: ObjectRecord, after marker: VersionMarker?, limit: Int) -> [Version] {
        assert(limit > 0, "A listing makes progress.")
        guard let root = record.archive else {
            let start =
                marker.map { marker in
                    record.versions.firstIndex(where: marker.names).map { $0 + 1 } ?? record.versions.firstIndex {
                        $0.modified < marker.time
                    } ?? record.versions.count
                } ?? 0
            return Array(record.versions[start...].prefix(limit))
        }
        let end = marker.map { self.position(of: $0, in: record, root) } ?? .max
        guard self.missing.isEmpty else { return [] }
        return self.versions(of: record, in: 0..<end, .newestFirst, limit: limit)
    }

    /// The newest or the oldest selected version whose `modified` is not before a time.
    mutating func firstVersion(
        of record: ObjectRecord,
        since time: HybridTime,
        _ order: Order,
        where selects: (Version) -> Bool
    ) -> Version? {
        func isWanted(_ version: Version) -> Bool { version.modified >= time && selects(version) }
        let recent =
            order == .newestFirst ? record.versions.first(where: isWanted) : record.versions.last(where: isWanted)
        guard let root = record.archive, order == .oldestFirst || recent?.sequence ?? 0 <= root.highestArchived else {
            return recent
        }
        let start = self.position(of: time, in: record, root)
        guard self.missing.isEmpty else { return nil }
        let archived = self.search(
            root,
            order: order,
            limit: 1,
            entering: { $0.sequences.upperBound >= start },
            selecting: isWanted
        )
        // The record has the edited form of an archived version.
        guard let found = archived.first, let recent else { return recent ?? archived.first }
        let isArchivedFirst =
            order == .newestFirst ? found.sequence > recent.sequence : found.sequence < recent.sequence
        return isArchivedFirst ? found : recent
    }

    /// A number above those of all versions that are older than this one.
    private mutating func position(of marker: VersionMarker, in record: ObjectRecord, _ root: ArchiveRoot) -> UInt64 {
        var unmasked = record
        unmasked.archive?.masks = SequenceSet()
        if let version = self.version(marker.name, of: unmasked), marker.names(version) {
            return version.sequence
        }
        return self.position(of: marker.time, in: record, root)
    }

    /// A number above those of all versions from before a time.
    private mutating func position(of time: HybridTime, in record: ObjectRecord, _ root: ArchiveRoot) -> UInt64 {
        let latest = time.milliseconds
        func isOlder(_ version: Version) -> Bool { version.modified < time }
        let archived = self.search(root, limit: 1, entering: { $0.times.lowerBound <= latest }, selecting: isOlder)
        return (record.versions.filter(isOlder) + archived).map { $0.sequence + 1 }.max() ?? 0
    }

    /// Depth-first search for archived versions without a mask.
    ///
    /// A missing page counts with all its versions, so that one search finds most of the pages that the next one needs.
    private mutating func search(
        _ root: ArchiveRoot,
        order: Order = .newestFirst,
        limit: Int,
        entering enters: (PageReference) -> Bool,
        selecting selects: (Version) -> Bool
    ) -> [Version] {
        var found = [Version]()
        var left = limit
        var stack = order == .newestFirst ? root.pages.reversed() : root.pages
        while left > 0, let page = stack.popLast() {
            guard enters(page), !root.masks.covers(page.sequences) else { continue }
            switch self.entries(of: page) {
            case nil: left -= Int(page.versions)
            case .pages(let pages)?: stack += order == .newestFirst ? pages.reversed() : pages
            case .versions(let versions)?:
                let live = versions.filter { selects($0) && !root.masks.contains($0.sequence) }
                found += (order == .newestFirst ? live : live.reversed()).prefix(left)
                left -= live.count
            }
        }
        assert(found.count <= max(0, limit), "The result is bounded.")
        return found
    }
}
