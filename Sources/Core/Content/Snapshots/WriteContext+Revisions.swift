import Register
import StoreModel

/// Revisions: the versions that snapshots show.
///
/// Source: docs/protocol/snapshots.md, rule S1.
extension WriteContext {
    /// Whether a change of this value may have to keep a revision, or to record its generation.
    func concernsSnapshots(_ value: RegisterValue?) -> Bool {
        self.closed > 0 || self.recordsGeneration || ObjectRecord.hasGeneration(in: value?.body)
    }

    /// The decision of a change, with the old current version as a revision if a snapshot shows it.
    ///
    /// - Returns: nil if the record has no room for that revision.
    func revise<Outcome>(
        _ decision: ChangeDecision<Outcome>,
        after value: RegisterValue?,
        at ballot: Ballot
    ) throws(RecordError) -> ChangeDecision<Outcome>? {
        guard case .write(let body, _, let nextAbove, let requests, let outcome) = decision else { return decision }
        let old = try ObjectRecord(value)
        var record = try ObjectRecord(body: body, replacing: value)
        // The offer of a rename stands for its arrival, which knows no bucket (rule S5).
        guard record.incoming != nil || !Self.isSame(old.current, record.current) else { return decision }
        guard self.closed < self.generation else { throw .invalid("generation of a change") }
        if let version = old.current, self.closed > 0, old.since <= self.closed {
            let isDropped = !record.versions.contains { $0.id == version.id }
            if isDropped {
                record.garbage.removeAll { $0.entry == .version(version.id) && $0.fence == ballot }
            }
            var revision = Revision(version, in: old.since..<self.generation, isOwner: isDropped)
            revision.isCharged = self.charged > 0 && old.since <= self.charged
            record.revisions.append(revision)
        }
        if let last = old.current, record.current == nil, record.incoming == nil {
            // No present object narrows the revisions of a deleted key, so they lose what it has lost (rule SITE-5).
            for index in record.revisions.indices {
                let kept = record.revisions[index].version.access.narrowed(to: last.access)
                record.revisions[index].version.access = kept
            }
        }
        let isNeeded = self.closed > 0 || self.recordsGeneration || !record.revisions.isEmpty
        record.since = isNeeded ? max(old.since, self.generation) : 0

        guard record.revisions.count <= Limit.revisions,
            case .write(let revised, let hasGarbage, _, _, _) = record.decision(())
        else { return nil }
        // A deletion may use the reserve of the record.
        let bytesMax = record.current == nil ? Limit.registerValueBytes : Limit.objectRecordBytes
        guard revised?.count ?? 0 <= bytesMax else { return nil }
        return ChangeDecision.write(
            body: revised,
            hasGarbage: hasGarbage,
            nextAbove: nextAbove,
            requests: requests,
            outcome
        ).checked(after: value, at: ballot)
    }

    /// Whether clients see the same version; a compaction and a rotation of keys change none.
    private static func isSame(_ old: Version?, _ new: Version?) -> Bool {
        old?.id == new?.id && old?.comparable == new?.comparable
    }
}
