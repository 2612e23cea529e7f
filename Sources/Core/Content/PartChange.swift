package import Register
package import StoreModel

/// Stores a part of an upload; it replaces the one with its number.
///
/// If the part's bytes are stored already, the old chunks stay: clients repeat uploads whose responses are slow. The
/// chunks of the second upload can then be deleted: a lost attempt may have left a row that names them on one replica,
/// but that row can never be chosen any more.
///
/// The upload's manifest references the source manifests before the change is proposed (rule R1).
package struct PartChange: RegisterChange {
    package enum Outcome: Hashable, Sendable {
        case stored(PartRecord)
        /// The upload references too many manifests for this part.
        ///
        /// Nothing changes.
        case full
        /// The chunks of too many earlier uploads of the part wait to be freed.
        ///
        /// Nothing changes.
        case crowded
    }

    /// The part with its minimum time; it borrows only from its source.
    package let part: PartRecord
    /// Whether existing chunks with the same bytes may replace the part's own.
    private let keepsChunks: Bool

    package init(_ part: PartRecord, keepsChunks: Bool = true) {
        self.part = part
        self.keepsChunks = keepsChunks
    }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Outcome> {
        var part = self.part
        var borrowed = Set(part.borrowed + (part.source.map { [$0] } ?? []))
        if let body = value?.body {
            let before = try PartRecord(decoding: body)
            let next = min(before.modified.microseconds, .max - 1) + 1
            part.modified = max(part.modified, HybridTime(microseconds: next))
            // A concurrent completion may still use the old part (trap H5).
            borrowed.formUnion(before.borrowed)
            if self.keepsChunks, part.hasBytes(of: before) {
                part.segments = before.segments
                part.extents = before.extents
            }
            part.replaced = before.replaced
            part.retainedBytes = before.retainedBytes
            if !part.listLeftovers(of: before) { return .keep(.crowded) }
        }
        guard borrowed.count <= Limit.partBorrows else { return .keep(.full) }
        part.borrowed = borrowed.sorted()
        assert(part.modified >= self.part.modified, "The time of a part never decreases.")
        assert((try? PartRecord(decoding: part.encoded)) == part, "The written record can be decoded.")
        return .write(body: part.encoded, hasGarbage: !part.replaced.isEmpty, .stored(part))
    }
}

/// Removes runs from the replaced ones of a part, after their chunks were dropped.
package struct ForgetReplacedChange: RegisterChange {
    private let freed: Set<SegmentRun>

    package init(_ freed: [SegmentRun]) { self.freed = Set(freed) }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Void> {
        guard let body = value?.body else { return .keep(()) }
        var part = try PartRecord(decoding: body)
        guard part.replaced.contains(where: self.freed.contains) else { return .keep(()) }
        part.replaced.removeAll(where: self.freed.contains)
        return .write(body: part.encoded, hasGarbage: !part.replaced.isEmpty, ())
    }
}

extension PartRecord {
    /// Adds what the part that this one replaces leaves on disk.
    ///
    /// - Returns: false if there is no room for its runs.
    fileprivate mutating func listLeftovers(of old: PartRecord) -> Bool {
        if old.retains(whenReplacedFrom: self.range?.manifest), let range = old.range {
            let bytes = min(range.objectBytes, Limit.partBytesMax)
            self.retainedBytes = min(self.retainedBytes + bytes, Limit.assembledBytes)
        }
        guard old.manifest == self.manifest, old.segments != self.segments else { return true }
        let own = old.segments.filter { $0.manifest == self.manifest }
        guard own.isEmpty || self.replaced.count < Limit.replacedRuns else { return false }
        self.replaced += own
        return true
    }

    /// Whether both have the same bytes, in chunks owned by the upload.
    ///
    /// Equal MD5 does not prove it: collisions of equal length exist.
    fileprivate func hasBytes(of other: PartRecord) -> Bool {
        guard self.manifest == other.manifest, self.source == nil, other.source == nil, self.etag == other.etag,
            self.size == other.size
        else { return false }
        let algorithms = Set(self.checksums.map(\.algorithm))
        let known = other.checksums.filter { algorithms.contains($0.algorithm) }
        return !known.isEmpty && known.allSatisfy { self.checksums.contains($0) }
    }
}

/// Replaces the references of a part by copied chunks; bytes, ETag and time stay the same.
///
/// The chunks are durable when the change is proposed. So concurrent completions of one upload agree on one list of
/// chunks.
package struct MaterializePartChange: RegisterChange {
    /// The part as it was read.
    package let part: PartRecord
    package let copied: PartRecord

    package init(_ part: PartRecord, as copied: PartRecord) {
        assert(copied.manifest == part.manifest, "A copied part belongs to the same upload.")
        assert(copied.size == part.size, "A copied part has the same bytes.")
        assert(copied.etag == part.etag, "A copied part has the same ETag.")
        assert(copied.modified == part.modified, "A copied part has the same time.")
        assert(
            Set(copied.borrowed).isSuperset(of: part.borrowed),
            "Manifests borrowed by the old part may still be needed."
        )
        self.part = part
        self.copied = copied
    }

    /// The outcome is whether the part was unchanged since it was read; otherwise nothing changes.
    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Bool> {
        guard let body = value?.body else { return .keep(false) }
        var stored = try PartRecord(decoding: body)
        var copied = self.copied
        // Garbage collection changes the replaced runs alone.
        copied.replaced = stored.replaced
        stored.replaced = self.part.replaced
        guard stored == self.part else { return .keep(false) }
        return .write(body: copied.encoded, hasGarbage: !copied.replaced.isEmpty, true)
    }
}

/// Removes a part of a closed upload.
///
/// - Precondition: the proposer has read that the upload is closed; a closed upload stays closed.
package struct RemovePartChange: RegisterChange {
    package init() {}

    /// The outcome is whether the part existed.
    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Bool> {
        guard value?.body != nil else { return .keep(false) }
        return .write(body: nil, hasGarbage: false, true)
    }
}
