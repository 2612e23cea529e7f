#if INJECTED_BUGS
import Content
package import Register
import Runtime
package import StoreModel

/// A compaction that breaks a rule of docs/protocol/archive.md.
struct BuggyCompaction: RegisterChange {
    let base: CompactChange
    let bugs: Set<InjectedBug>

    func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Bool> {
        var change = self.base
        var old = try ObjectRecord(value)
        let moved = change.plan.moved
        if self.bugs.contains(.pagesChangedMeanwhile), let root = old.archive,
            moved.allSatisfy({ $0.sequence <= root.last }),
            change.pages.allSatisfy({ $0.sequences.upperBound <= root.last })
        {
            change.plan.base = root.pages
        }
        if self.bugs.contains(.recordEmptiedMeanwhile), old.holders.isEmpty, change.plan.base.isEmpty {
            old.archive = ArchiveRoot(last: moved[0].sequence, created: old.modified)
            old.archive?.pages = change.pages
            for version in moved { old.archive?.masks.insert(version.sequence) }
            return .write(body: old.encoded, hasGarbage: value?.hasGarbage ?? false, true)
        }
        return try change.apply(to: value, ballot: ballot).tampered { record in
            let newest = record.newest?.id
            for version in moved {
                if self.bugs.contains(.movedVersionDeletedMeanwhile) {
                    record.archive?.masks.remove(version.sequence...version.sequence)
                }
                if self.bugs.contains(version.id == newest ? .newestVersionMoved : .movedVersionEditedMeanwhile) {
                    record.versions.removeAll { $0.id == version.id }
                }
            }
            if self.bugs.contains(.allDeletionsForgotten), let root = old.archive {
                record.archive?.masks.subtract(root.masks)
            }
        }
    }
}

/// A change whose deletions break such a rule.
private struct BuggyDeletion<Base: RegisterChange>: RegisterChange {
    let base: Base
    let bugs: Set<InjectedBug>

    func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Base.Outcome> {
        let old = try ObjectRecord(value)
        return try self.base.apply(to: value, ballot: ballot).tampered { record in
            guard let root = old.archive, let newest = old.newest else { return }
            if self.bugs.contains(.returnedVersionDeletedInRecordOnly) {
                for version in old.versions {
                    record.archive?.masks.remove(version.sequence...version.sequence)
                }
            }
            if self.bugs.contains(.recordWithoutNewestVersion), record[newest.name] == nil {
                record.versions.removeAll { old[$0.name] == nil }
            }
            if self.bugs.contains(.pagesOfAnEmptyRecordKept), record.archive == nil {
                record.archive = root
                for number in 1...root.last { record.archive?.masks.insert(number) }
                record.garbage.removeAll { garbage in
                    root.pages.contains { garbage.entry == .version($0.id) }
                }
            }
        }
    }
}

extension Set<InjectedBug> {
    static let ofDeletions: Self = [
        .returnedVersionDeletedInRecordOnly, .recordWithoutNewestVersion, .pagesOfAnEmptyRecordKept,
    ]
}

extension RegisterChange {
    func deleting(with bugs: Set<InjectedBug>) -> any RegisterChange {
        BuggyDeletion(base: self, bugs: bugs)
    }
}

extension ChangeDecision {
    /// The decision to write an object's record, after `tamper` has changed that.
    package func tampered(_ tamper: (inout ObjectRecord) -> Void) throws(RecordError) -> Self {
        guard case .write(let body?, _, let nextAbove, let requests, let outcome) = self else { return self }
        var record = try ObjectRecord(decoding: body)
        tamper(&record)
        return .write(
            body: record.encoded,
            hasGarbage: !record.garbage.isEmpty || record.pending != nil,
            nextAbove: nextAbove,
            requests: requests,
            outcome
        )
    }
}
#endif
