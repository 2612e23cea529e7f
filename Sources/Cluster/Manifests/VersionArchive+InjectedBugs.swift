#if INJECTED_BUGS
import Content
import MetadataClient
import ObjectStore
import Register
import Runtime
import StoreModel

extension VersionArchive {
    /// Breaks rule V7; nil if the bug is not injected, or the edit needs other pages.
    func editByOldPages<Change: PagedChange>(
        _ change: Change,
        target: ObjectLocation,
        old: RegisterValue?,
        pages: PageSet
    ) async throws(ClusterError) -> Change.Outcome? {
        guard self.metadata.settings.injects(.editByOldPage), change is EditChange,
            let root = try? ObjectRecord(old).archive
        else { return nil }
        let stale = ChangeByOldPages(base: ChangeWithPages(change, pages), old: root)
        guard case .executed(let outcome) = try await self.metadata.change(target, stale, WriteTerms()) else {
            return nil
        }
        return outcome
    }
}

/// Searches pages that the record named earlier.
private struct ChangeByOldPages<Base: RegisterChange>: RegisterChange {
    let base: Base
    let old: ArchiveRoot

    func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Base.Outcome> {
        var (value, record) = (value, try ObjectRecord(value))
        guard let root = record.archive, root.last >= self.old.last else {
            return try self.base.apply(to: value, ballot: ballot)
        }
        record.archive?.pages = self.old.pages
        value?.body = record.encoded
        return try self.base.apply(to: value, ballot: ballot).tampered { $0.archive = root }
    }
}
#endif
