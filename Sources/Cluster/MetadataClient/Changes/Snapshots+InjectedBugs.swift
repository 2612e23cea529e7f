import PeerProtocol

#if INJECTED_BUGS

import Content
import Register
import Runtime
import StoreModel

extension RegisterWriter {
    /// The change of an object with the injected bugs of revisions; nil if there is none.
    func withRevisionBugs<Change: RegisterChange>(
        _ change: Change,
        at key: RegisterKey,
        generation: UInt64
    ) -> (any RegisterChange)? {
        guard case .object(let bucket, _) = key, !self.settings.injectedBugs.isDisjoint(with: .ofRevisions) else {
            return nil
        }
        let fence = self.proposer.replicas.client.local.fence(of: bucket)
        return BuggyRevisions(base: change, bugs: self.settings.injectedBugs, generation: max(generation, fence + 1))
    }
}

extension Set<InjectedBug> {
    fileprivate static let ofRevisions: Set<InjectedBug> = [
        .changeKeepsNoRevision, .revisionOfClosedGenerationLost, .dropIgnoresRevisions, .pruneReleasesLiveVersion,
        .pruneReleasesSharedVersion, .arrivalInOwnGeneration,
    ]
}

/// Alters the record that a correct change writes.
private struct BuggyRevisions<Base: RegisterChange>: RegisterChange {
    let base: Base
    let bugs: Set<InjectedBug>
    /// The generation that the bucket has, as far as this node knows.
    let generation: UInt64

    func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Base.Outcome> {
        let decision = try self.base.apply(to: value, ballot: ballot)
        guard case .write(let body?, _, let nextAbove, let requests, let outcome) = decision else { return decision }
        var record = try ObjectRecord(decoding: body)
        for version in self.alter(&record, after: try ObjectRecord(value)) {
            guard case .manifest(let manifest, _, _, let ceiling) = version.content else { continue }
            guard ballot > ceiling else { return .retry(above: ceiling) }
            record.garbage.append(Garbage(entry: .version(version.id), manifest: manifest, fence: ballot))
        }
        return .write(
            body: record.encoded,
            hasGarbage: !record.garbage.isEmpty || record.pending != nil,
            nextAbove: nextAbove,
            requests: requests,
            outcome
        )
    }

    /// - Returns: the versions that become garbage by the bug.
    private func alter(_ record: inout ObjectRecord, after old: ObjectRecord) -> [Version] {
        let added = record.revisions.dropFirst(old.revisions.count).first
        let removed = old.revisions.filter { gone in
            !record.revisions.contains { $0.generations == gone.generations }
        }
        // A snapshot takes two generations, so the newest one closes that before them.
        let isOfClosed = added.map { $0.generations.count == 2 } ?? false
        if let added,
            self.bugs.contains(.changeKeepsNoRevision)
                || self.bugs.contains(.revisionOfClosedGenerationLost) && isOfClosed
        {
            record.revisions.removeLast()
            return added.isOwner ? [added.version] : []
        }
        if self.bugs.contains(.dropIgnoresRevisions) {
            return record.revisions.ownedVersions.filter { new in
                !old.revisions.ownedVersions.contains { $0.id == new.id }
            }
        }
        if self.bugs.contains(.pruneReleasesLiveVersion) {
            return removed.filter { !$0.isOwner }.map(\.version)
        }
        if self.bugs.contains(.pruneReleasesSharedVersion) {
            return removed.ownedVersions.filter { gone in
                record.revisions.contains { $0.version.id == gone.id }
            }
        }
        if self.bugs.contains(.arrivalInOwnGeneration), old.incoming != nil, record.incoming == nil, record.since > 0 {
            record.since = max(record.since, self.generation)
        }
        return []
    }
}

#endif
