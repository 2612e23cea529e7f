import StoreModel

/// Deletions and edits of versions that may be archived.
///
/// Source: docs/protocol/archive.md.
extension ObjectRecord {
    /// Archived versions that return to the record together when the newest one is deleted.
    private static let returnedVersions = 4

    /// Deletes a version, in the record or archived; changes nothing unless that succeeds.
    mutating func delete(
        _ version: Version,
        at ballot: Ballot,
        by authority: LockAuthority,
        _ pages: inout PageSet
    ) -> Dropping {
        guard var root = self.archive else { return self.drop(version, at: ballot, by: authority) }
        assert(version.sequence > 0, "Each version has a number.")
        // Also if it is in the record: its copy in a page would count again (rule V8).
        if !version.isNull, version.sequence <= root.highestArchived {
            root.masks.insert(version.sequence)
        }
        guard root.masks.ranges.count <= Limit.masks else { return .refused(.garbageFull) }
        var record = self
        record.archive = root
        var dropping = record.drop(version, at: ballot, by: authority)
        if case .dropped = dropping, version.id == self.newest?.id {
            dropping = record.restoreNewest(at: ballot, &pages)
        }
        if case .dropped = dropping { self = record }
        return dropping
    }

    /// Returns the newest version to the record (rule V3); drops all pages if there is none (V9).
    private mutating func restoreNewest(at ballot: Ballot, _ pages: inout PageSet) -> Dropping {
        let room = min(Self.returnedVersions, Limit.versions - self.versions.count)
        assert(room > 0, "A version has just left the record.")
        let newer = (self.newest?.sequence ?? 0) + 1..<UInt64.max
        self.versions.insert(contentsOf: pages.versions(of: self, in: newer, .newestFirst, limit: room), at: 0)
        guard self.versions.isEmpty, pages.missing.isEmpty else { return .dropped }
        return self.replacePages(by: [], at: ballot)
    }

    /// Names other pages; those that it no longer names become garbage, not their versions (V9).
    ///
    /// The caller discards the record unless this succeeds.
    mutating func replacePages(by pages: [PageReference], at ballot: Ballot) -> Dropping {
        assert(pages.count <= Limit.recordPages, "Pages are bounded.")
        let dropped = (self.archive?.pages ?? []).filter { old in
            !pages.contains { $0.id == old.id }
        }
        for page in dropped.sorted(by: { $0.ceiling > $1.ceiling }) {
            let dropping = self.addGarbage(of: page.holder, at: ballot)
            guard case .dropped = dropping else { return dropping }
        }
        self.archive?.pages = pages
        if pages.isEmpty {
            self.archive = nil
            for index in self.versions.indices { self.versions[index].sequence = 0 }
        }
        return .dropped
    }

    /// Stores an edited version; an archived one returns to the record and hides its copy (V8).
    ///
    /// - Returns: false if the record has no room for it.
    mutating func update(_ version: Version) -> Bool {
        if let index = self.versions.firstIndex(where: { $0.name == version.name }) {
            self.versions[index] = version
            return true
        }
        assert(self.archive != nil, "The version is archived.")
        guard self.versions.count < Limit.objectVersions else { return false }
        let index = self.versions.firstIndex { $0.sequence < version.sequence }
        self.versions.insert(version, at: index ?? self.versions.endIndex)
        return true
    }
}
