package import Register
package import StoreModel

/// One write of an import: a compare-and-swap on the key's import state.
///
/// Each write counts in the import state, so the comparison fails after any change by a client or by another runner.
/// Source: docs/protocol/imports.md, rule UP-2.
package struct ImportChange: RegisterChange, PagedChange {
    package enum Step: Hashable, Sendable {
        /// Adds a version or a delete marker as the newest one; it keeps its time and its lock.
        case add(Version)
        /// Gives a version the tags and the lock that it now has at the source.
        case update(VersionName, tags: [Tag], lock: ObjectLock)
        case removeNewest
    }

    package enum Outcome: Hashable, Sendable {
        /// The key's newest version afterwards.
        case done(newest: Version?)
        /// The key has another import state than the expected one; nothing changes.
        case overtaken
        case refused(WriteRefusal)
    }

    let step: Step
    private let expected: ImportState
    package var authority = LockAuthority.none

    /// `expected` is the import state that was read before the source was asked.
    package init(_ step: Step, after expected: ImportState) {
        precondition(expected != .local, "The import leaves the keys of clients alone.")
        self.step = step
        self.expected = expected
    }

    /// - Precondition: the step adds a version, which needs no archive pages.
    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Outcome> {
        var pages = PageSet()
        defer { precondition(pages.missing.isEmpty, "The step needs no pages.") }
        return try self.apply(to: value, ballot: ballot, pages: &pages)
    }

    package func apply(
        to value: RegisterValue?,
        ballot: Ballot,
        pages: inout PageSet
    ) throws(RecordError) -> ChangeDecision<Outcome> {
        var record = try ObjectRecord(value)
        guard record.effectiveImportState == self.expected else { return .keep(.overtaken) }
        switch self.apply(to: &record, at: ballot, &pages) {
        case .dropped: break
        case .above(let ceiling): return .retry(above: ceiling)
        case .refused(let refusal): return .keep(.refused(refusal))
        }
        record.importState = self.expected.next
        return record.decision(Outcome.done(newest: record.newest), orIfTooLong: .refused(.tooManyVersions)).checked(
            after: value,
            at: ballot
        )
    }

    private func apply(
        to record: inout ObjectRecord,
        at ballot: Ballot,
        _ pages: inout PageSet
    ) -> ObjectRecord.Dropping {
        switch self.step {
        case .add(let version):
            let room = record.makeRoom(for: version, at: ballot)
            if case .dropped = room { _ = record.add(version, at: ballot) }
            return room
        case .update(let name, let tags, let lock):
            guard var version = pages.version(name, of: record) else {
                return .refused(.preconditionFailed)
            }
            if let refusal = version.lock.refusal(ofRetention: lock.retention, by: self.authority) {
                return .refused(refusal)
            }
            version.tags = tags
            version.lock = lock
            return record.update(version) ? .dropped : .refused(.tooManyVersions)
        case .removeNewest:
            guard let newest = record.newest else { return .refused(.preconditionFailed) }
            return record.delete(newest, at: ballot, by: self.authority, &pages)
        }
    }
}

/// Gives a key without versions an import state, or takes it away.
package enum ImportStateChange: RegisterChange {
    /// Makes a key known to later runs, although the source may not list it.
    case name
    /// Turns a remembered deletion or a named key into a tombstone, after the import (rule UP-7).
    case forget

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Void> {
        var record = try ObjectRecord(value)
        guard record.versions.isEmpty, (record.importState == nil) == (self == .name) else { return .keep(()) }
        record.importState = self == .name ? .untouched : nil
        return record.decision(()).checked(after: value, at: ballot)
    }
}
