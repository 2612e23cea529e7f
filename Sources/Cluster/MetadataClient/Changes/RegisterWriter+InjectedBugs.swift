#if INJECTED_BUGS

import Runtime
import Content
import ObjectStore
import Register
package import StoreModel

extension Ballot {
    /// A ballot above every ceiling: a release with it ignores the fence.
    package init(highestOf ballot: Ballot) {
        self.init(
            round: Ballot.highestRound,
            node: ballot.node,
            incarnation: ballot.incarnation,
            sequence: ballot.sequence
        )
    }

    /// One round below.
    package var before: Ballot {
        Ballot(round: self.round - 1, node: self.node, incarnation: self.incarnation, sequence: self.sequence)
    }

    /// One round above.
    package var after: Ballot {
        Ballot(round: self.round + 1, node: self.node, incarnation: self.incarnation, sequence: self.sequence)
    }
}

extension ObjectRecord {
    var withoutPendingRename: ObjectRecord {
        var record = self
        record.pending = nil
        return record
    }
}

extension RegisterWriter {
    /// The change with the injected bugs; the outcome has the same type.
    func withBugs(_ change: any RegisterChange) -> any RegisterChange {
        if let reference = change as? AddReferenceChange { return self.withBugs(reference) }
        if let release = change as? ReleaseChange, self.settings.injects(.releaseIgnoresFence) {
            return ReleaseChange(release.owner, fence: Ballot(highestOf: release.fence))
        }
        if let decide = change as? ResolveRenameChange, self.settings.injects(.renameWithoutFence) {
            return DecisionWithoutFence(base: decide)
        }
        if let compaction = change as? CompactChange {
            return BuggyCompaction(base: compaction, bugs: self.settings.injectedBugs)
        }
        guard let change = change as? any ObjectChange else { return change }
        if !self.settings.injectedBugs.isDisjoint(with: .ofDeletions) {
            return change.deleting(with: self.settings.injectedBugs)
        }
        if self.settings.injects(.writeBeforeRenameFinishes) { return change.droppingMove }
        return self.settings.injects(.overwriteWithoutGarbage) ? change.forgetful : change
    }

    private func withBugs(_ change: AddReferenceChange) -> any RegisterChange {
        if case .seal(let segments, _, _) = change.want {
            return self.settings.injects(.sealAfterAbort) ? RevivalChange(base: change, segments: segments) : change
        }
        return self.settings.injects(.referenceToDeleted) ? ReferenceToDeletedChange(base: change) : change
    }
}

extension Batch {
    /// ``prepare(_:at:)`` that raises only the reference of the first change.
    mutating func prepareFirst(_ outcome: CombinedChange.Outcome, at ballot: Ballot) async -> Set<Int> {
        let first = outcome.enumerated().map { $0 == 0 ? $1 : nil }
        let failed = await self.prepare(first, at: ballot)
        if failed.isEmpty { self.markSent(outcome) }
        return failed
    }
}

/// Changes of objects that wait for pending renames.
private protocol ObjectChange: RegisterChange {}

extension ObjectMutation: ObjectChange {}

extension ObjectChange {
    fileprivate var droppingMove: any RegisterChange { MoveDroppingChange(base: self) }
    fileprivate var forgetful: any RegisterChange { ForgetfulChange(base: self) }
}

/// Deletes a manifest that may have references: breaks rule R6.
package struct ForcedDeletionChange: RegisterChange {
    package init() {}

    func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<[ManifestID]> {
        guard let body = value?.body else { return .keep([]) }
        var record = try ManifestRecord(decoding: body)
        record.state = .deleted
        record.references = []
        return .write(body: record.encoded, hasGarbage: true, record.borrows)
    }
}

/// Counts a reference to a deleted manifest as added: breaks rule R6.
struct ReferenceToDeletedChange: RegisterChange {
    let base: AddReferenceChange

    func apply(
        to value: RegisterValue?,
        ballot: Ballot
    ) throws(RecordError) -> ChangeDecision<ManifestRecord.ReferenceOutcome> {
        let decision = try self.base.apply(to: value, ballot: ballot)
        if case .keep(.gone) = decision { return .keep(.added) }
        return decision
    }
}

/// Seals a deleted manifest for a version: breaks rule R6.
struct RevivalChange: RegisterChange {
    let base: AddReferenceChange
    let segments: [SegmentRun]

    func apply(
        to value: RegisterValue?,
        ballot: Ballot
    ) throws(RecordError) -> ChangeDecision<ManifestRecord.ReferenceOutcome> {
        let decision = try self.base.apply(to: value, ballot: ballot)
        guard case .keep(.gone) = decision, let value, value.changeNumber > 0 else { return decision }
        var record = ManifestRecord.neverCreated
        if let body = value.body { record = try ManifestRecord(decoding: body) }
        record.state = .sealed
        record.references = [self.base.reference]
        record.list = SegmentList(self.segments)
        return .write(body: record.encoded, hasGarbage: false, .added)
    }
}

/// Creates a manifest at a ballot above its creation ballot if it has no row: trap H2.
package struct LateCreation: RegisterChange {
    let record: ManifestRecord

    package init(record: ManifestRecord) { self.record = record }

    func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Bool> {
        guard let value, value.changeNumber > 0 else {
            return .write(body: self.record.encoded, hasGarbage: false, true)
        }
        guard let body = value.body else { return .keep(false) }
        let found = try ManifestRecord(decoding: body)
        return .keep(found.references.contains { $0.owner == self.record.references[0].owner })
    }
}

/// Aborts a rename without writing the decision.
struct DecisionWithoutFence: RegisterChange {
    let base: ResolveRenameChange

    func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Bool> {
        let decision = try self.base.apply(to: value, ballot: ballot)
        if case .write(_, _, _, _, let isCommitted) = decision { return .keep(isCommitted) }
        return decision
    }
}

/// Removes the mark of a moved version before its rename has ended.
struct MoveDroppingChange<Base: RegisterChange>: RegisterChange {
    let base: Base

    func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Base.Outcome> {
        guard let value, case .moved? = try ObjectRecord.pending(in: value.body) else {
            return try self.base.apply(to: value, ballot: ballot)
        }
        let record = try ObjectRecord(value).withoutPendingRename
        let unmarked = RegisterValue(
            changeNumber: value.changeNumber,
            recentOperations: value.recentOperations,
            body: record.encoded,
            hasGarbage: !record.garbage.isEmpty
        )
        return try self.base.apply(to: unmarked, ballot: ballot)
    }
}

/// A change of an object that does not record the garbage that it creates: breaks rule R9.
struct ForgetfulChange<Base: RegisterChange>: RegisterChange {
    let base: Base

    func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Base.Outcome> {
        let decision = try self.base.apply(to: value, ballot: ballot)
        guard case .write(let body?, _, let nextAbove, _, let outcome) = decision else { return decision }
        var record = try ObjectRecord(decoding: body)
        record.garbage = try ObjectRecord(value).garbage
        let isEmpty = record.versions.isEmpty && record.garbage.isEmpty && record.pending == nil
        return .write(
            body: isEmpty ? nil : record.encoded,
            hasGarbage: !record.garbage.isEmpty || record.pending != nil,
            nextAbove: nextAbove,
            outcome
        )
    }
}

#endif
