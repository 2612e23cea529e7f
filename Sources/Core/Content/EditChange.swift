package import Register
package import StoreModel

/// Changes tags, access control list, lock or wrapped key of one version.
package struct EditChange: PagedChange {
    package enum Outcome: Hashable, Sendable {
        case edited(Version)
        /// The key has no such version.
        case absent
        /// The version is a delete marker, which has none of these.
        case marker(Version)
        /// Another version has replaced it.
        case replaced
        /// The record has no room for the new value.
        case full
        /// The present retention does not allow the new one.
        case refused(WriteRefusal)
    }

    /// Space that edits leave free in a record, in bytes: more than a delete marker takes.
    private static let reservedBytes = 1 << 10

    /// Nil selects the newest version.
    package let name: VersionName?
    package let edit: VersionEdit
    /// The expected version; nil accepts any, and `unstored` one that is as it was imported.
    package let expected: VersionID?
    package var authority = LockAuthority.none

    package init(_ name: VersionName?, _ edit: VersionEdit, ifStill expected: VersionID? = nil) {
        self.name = name
        self.edit = edit
        self.expected = expected
    }

    package func apply(
        to value: RegisterValue?,
        ballot: Ballot,
        pages: inout PageSet
    ) throws(RecordError) -> ChangeDecision<Outcome> {
        var record = try ObjectRecord(value)
        let found = self.name.map { pages.version($0, of: record) } ?? record.newest
        guard let before = found else { return .keep(.absent) }
        let hasArrived = self.expected == .unstored && record.isAsImported
        guard hasArrived || self.expected ?? before.id == before.id else { return .keep(.replaced) }
        guard !before.isMarker else { return .keep(.marker(before)) }
        var after = before
        switch self.edit {
        case .tags(let tags): after.tags = tags
        case .access(let access): after.access = access
        case .legalHold(let isOn): after.lock.legalHold = isOn
        case .key(let key): after.encryption?.key = key
        case .retention(let retention, _):
            if let refusal = before.lock.refusal(ofRetention: retention, by: self.authority) {
                return .keep(.refused(refusal))
            }
            after.lock.retention = retention
        }
        guard after != before else { return .keep(.edited(after)) }
        guard record.update(after) else { return .keep(.full) }
        let most = Limit.registerValueBytes - Self.reservedBytes
        return record.decision(Outcome.edited(after), orIfTooLong: .full, bytesMax: max(most, value?.body?.count ?? 0))
            .checked(after: value, at: ballot)
    }
}
