package import Register
package import StoreModel

/// Adds a reference to a manifest, and seals it first if it is open.
///
/// Source: docs/protocol/content.md, "Functions".
package struct AddReferenceChange: RegisterChange {
    package enum Want: Hashable, Sendable {
        /// The digest of the segments that the owner will name.
        case segments(digest: UInt64)
        /// The segments that the open manifest gets.
        case seal([SegmentRun], parts: PartList? = nil, lenders: Lenders = .none)
    }

    package let reference: Reference
    package let want: Want
    package let limits: ReferenceLimits
    /// The change number that an open manifest had before the parts of its upload were read.
    ///
    /// With another one the chunks of these parts may be freed, so it is not sealed (trap H6).
    package var openAt: UInt64?

    package init(_ reference: Reference, _ want: Want, within limits: ReferenceLimits = ReferenceLimits()) {
        self.reference = reference
        self.want = want
        self.limits = limits
    }

    package func apply(
        to value: RegisterValue?,
        ballot: Ballot
    ) throws(RecordError) -> ChangeDecision<ManifestRecord.ReferenceOutcome> {
        guard let body = value?.body else { return .keep(.gone) }
        let before = try ManifestRecord(decoding: body)
        if before.state == .open, let expected = self.openAt, value?.changeNumber != expected {
            return .keep(.otherSegments)
        }
        var record = before
        let outcome =
            switch self.want {
            case .segments(let digest):
                record.addReference(self.reference, digest: digest, within: self.limits)
            case .seal(let segments, let parts, let lenders):
                record.seal(segments, parts: parts, lenders: lenders, for: self.reference)
            }
        guard outcome == .added, record != before else { return .keep(outcome) }
        assert(record.follows(before))
        assert(record.references.contains { $0.owner == self.reference.owner }, "The owner has a reference.")
        return .write(body: record.encoded, hasGarbage: false, outcome)
    }
}

/// Fences the completions of an upload that have read its parts: they cannot seal its manifest.
///
/// The outcome is the record, in which only the change number is new; nil without a manifest. Source:
/// docs/protocol/content.md, "Replaced parts".
package struct FenceSealChange: RegisterChange {
    package init() {}

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<ManifestRecord?>
    {
        guard let body = value?.body else { return .keep(nil) }
        let record = try ManifestRecord(decoding: body)
        return record.state == .open ? .write(body: body, hasGarbage: false, record) : .keep(record)
    }
}

/// Removes a reference to a manifest.
///
/// Source: docs/protocol/content.md, "Release".
package struct ReleaseChange: RegisterChange {
    package let owner: ReferenceOwner
    /// See ``ManifestRecord/release(_:fence:)``.
    package let fence: Ballot

    /// Whether a confirmed reference stays: its owner may have moved to an archive page since the caller read the
    /// manifest (rule V14).
    private let sparesConfirmed: Bool

    package init(_ owner: ReferenceOwner, fence: Ballot, sparesConfirmed: Bool = false) {
        self.sparesConfirmed = sparesConfirmed
        self.owner = owner
        self.fence = fence
    }

    package func apply(
        to value: RegisterValue?,
        ballot: Ballot
    ) throws(RecordError) -> ChangeDecision<ManifestRecord.ReleaseOutcome> {
        guard let body = value?.body else { return .keep(.gone) }
        var record = try ManifestRecord(decoding: body)
        if self.sparesConfirmed, let reference = record.references.first(where: { $0.owner == self.owner }),
            reference.confirmed
        {
            return .keep(.kept(ceiling: reference.ceiling))
        }
        let outcome = record.release(self.owner, fence: self.fence)
        assert(record.follows(try? ManifestRecord(decoding: body)))
        switch outcome {
        case .removed: return .write(body: record.encoded, hasGarbage: false, outcome)
        case .deleted: return .write(body: record.encoded, hasGarbage: true, outcome)
        case .kept, .absent, .gone: return .keep(outcome)
        }
    }
}

/// Prevents the creation of a manifest that does not exist; leaves an existing one unchanged.
///
/// Absence does not prove that chunks may be deleted: an accept that creates the manifest may be in flight. Source:
/// docs/protocol/content.md, "Preventing a creation".
package struct PreventCreationChange: RegisterChange {
    package enum Outcome: Hashable, Sendable {
        /// Deleted: its chunks may be deleted, and its references to borrowed manifests released.
        case deleted(borrows: [ManifestID])
        /// Deleted, and every node has deleted its chunks.
        case tombstoned
        case alive(ManifestRecord)
    }

    package init() {}

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Outcome> {
        // A tombstone without history is left by a read before the creation.
        guard let value, value.changeNumber > 0 else {
            return .write(body: ManifestRecord.neverCreated.encoded, hasGarbage: true, .deleted(borrows: []))
        }
        guard let body = value.body else { return .keep(.tombstoned) }
        let record = try ManifestRecord(decoding: body)
        return .keep(record.state == .deleted ? .deleted(borrows: record.borrows) : .alive(record))
    }
}

/// Replaces a deleted manifest by a tombstone after every node has deleted its chunks, and its references to other
/// manifests are released.
///
/// The outcome is whether the register has a tombstone.
package struct WriteTombstoneChange: RegisterChange {
    /// Borrowed manifests whose references were released since the deletion was chosen.
    package let released: [ManifestID]

    package init(released: [ManifestID] = []) { self.released = released }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Bool> {
        guard let body = value?.body else { return .keep(true) }
        let record = try ManifestRecord(decoding: body)
        guard record.state == .deleted, Set(record.borrows).isSubset(of: self.released) else { return .keep(false) }
        return .write(body: nil, hasGarbage: false, true)
    }
}

/// Records which references of a manifest the orphan search has found in use.
///
/// The outcome is whether anything was recorded.
package struct ConfirmChange: RegisterChange {
    package let owners: [ReferenceOwner]

    package init(_ owners: [ReferenceOwner]) { self.owners = owners }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Bool> {
        guard let body = value?.body else { return .keep(false) }
        var record = try ManifestRecord(decoding: body)
        guard record.confirm(self.owners) else { return .keep(false) }
        assert(record.follows(try? ManifestRecord(decoding: body)))
        return .write(body: record.encoded, hasGarbage: false, true)
    }
}
