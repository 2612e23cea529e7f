package import StoreModel

/// State machine of a manifest: pure functions, each one atomic change of its register.
///
/// Source: docs/protocol/content.md, "Functions".
extension ManifestRecord {
    /// The outcome of adding a reference.
    package enum ReferenceOutcome: Hashable, Sendable {
        case added
        /// The manifest is deleted or was never created.
        case gone
        /// No further reference of this kind fits.
        case full
        /// The manifest has other segments or parts than the owner would name, or none yet.
        case otherSegments
    }

    /// The outcome of removing a reference.
    package enum ReleaseOutcome: Hashable, Sendable {
        /// The reference was removed; others are left.
        case removed
        /// The reference stays: its ceiling does not lie below the fence.
        case kept(ceiling: Ballot)
        /// There was no such reference.
        case absent
        /// The last reference was removed: the manifest is now deleted.
        case deleted
        /// The manifest was deleted before, or never created.
        case gone
    }

    /// Adds a reference, or raises the ceiling of its owner's existing one.
    ///
    /// An open manifest has no segments that a version could name, so only the references it was created with can be
    /// raised.
    ///
    /// - Parameters:
    ///   - reference: The owner, and the ceiling of its ballots.
    ///   - digest: The digest of the segments that the owner will name.
    ///   - limits: How many references the manifest accepts.
    /// - Returns: the outcome.
    package mutating func addReference(
        _ reference: Reference,
        digest: UInt64,
        within limits: ReferenceLimits = ReferenceLimits()
    ) -> ReferenceOutcome {
        assert(
            reference.owner.entry != nil || reference.ceiling <= Reference.uploadCeiling,
            "The ceiling of a manifest's reference lies below every ballot."
        )
        guard self.state != .deleted else { return .gone }
        let place = self.references.firstIndex { $0.owner == reference.owner }
        if self.state == .open, place == nil { return .otherSegments }
        if self.state == .sealed, digest != self.list.digest { return .otherSegments }
        if let place {
            self.references[place].ceiling = max(self.references[place].ceiling, reference.ceiling)
            return .added
        }
        guard self.hasRoom(for: reference, within: limits) else { return .full }
        self.insert(reference)
        return .added
    }

    /// Child manifests, newest first.
    package var children: [ManifestID] {
        self.references.compactMap { reference -> ManifestID? in
            if reference.isChild, case .manifest(let manifest) = reference.owner {
                manifest
            } else {
                nil
            }
        }.sorted { $1.creationBallot < $0.creationBallot }
    }

    /// Whether a further child fits.
    package func hasRoomForChild(within limits: ReferenceLimits) -> Bool {
        self.hasRoom(forOwnerOf: 1 + ManifestID.byteCount, bytesMax: Limit.referenceBytes, within: limits)
    }

    /// Whether a reference fits.
    ///
    /// Children have places of their own: without a child a full manifest could not be copied by reference any more.
    private func hasRoom(for reference: Reference, within limits: ReferenceLimits) -> Bool {
        if reference.isObject, self.references.count(where: \.isObject) >= limits.versions { return false }
        let bytesMax = Limit.referenceBytes - (reference.isObject ? Limit.childReferenceBytes : 0)
        return self.hasRoom(forOwnerOf: reference.owner.encoded.count, bytesMax: bytesMax, within: limits)
    }

    private func hasRoom(forOwnerOf bytes: Int, bytesMax: Int, within limits: ReferenceLimits) -> Bool {
        self.references.count < limits.versions + limits.children
            && self.references.reduce(bytes) { $0 + $1.owner.encoded.count } <= bytesMax
    }

    /// Records that the owners of references were found alive, so that the orphan search skips them.
    ///
    /// - Returns: false if nothing was recorded.
    package mutating func confirm(_ owners: [ReferenceOwner]) -> Bool {
        guard self.state != .deleted else { return false }
        var isChanged = false
        for place in self.references.indices
        where !self.references[place].confirmed && owners.contains(self.references[place].owner) {
            self.references[place].confirmed = true
            isChanged = true
        }
        return isChanged
    }

    private mutating func insert(_ reference: Reference) {
        let place = self.references.firstIndex { reference.owner < $0.owner } ?? self.references.endIndex
        assert(place == 0 || self.references[place - 1].owner < reference.owner, "An owner has one reference.")
        self.references.insert(reference, at: place)
        self.checkInvariants()
    }

    /// Seals an open manifest: sets its segments and adds the reference of its version; other references stay.
    ///
    /// Sealing again with the same segments and parts only adds a reference; with others it is refused: the first seal
    /// wins. Parts can differ if segments do not: empty parts have none, and parts that reference the same chunks have
    /// the same.
    ///
    /// - Parameters:
    ///   - segments: The segments of the content.
    ///   - parts: The parts that consist of these segments.
    ///   - lenders: They keep the borrowed segments, and have references from this manifest already.
    ///   - reference: The reference of the future version.
    /// - Returns: the outcome.
    package mutating func seal(
        _ segments: [SegmentRun],
        parts: PartList? = nil,
        lenders: Lenders = .none,
        for reference: Reference
    ) -> ReferenceOutcome {
        switch self.state {
        case .deleted: return .gone
        case .sealed:
            if let parts, let sealed = self.parts, !sealed.hasSameParts(as: parts) {
                return .otherSegments
            }
            return self.addReference(reference, digest: SegmentList(segments).digest)
        case .open:
            self.state = .sealed
            self.list = SegmentList(segments)
            self.parts = parts
            self.borrow(from: lenders)
            return self.addReference(reference, digest: self.list.digest)
        }
    }

    /// Removes a reference whose ceiling lies below the fence; without references the manifest is deleted.
    ///
    /// - Parameters:
    ///   - owner: The owner of the reference.
    ///   - fence: A ballot chosen on the owner's register, whose value does not name this manifest.
    /// - Returns: the outcome.
    package mutating func release(_ owner: ReferenceOwner, fence: Ballot) -> ReleaseOutcome {
        guard self.state != .deleted else { return .gone }
        guard let place = self.references.firstIndex(where: { $0.owner == owner }) else { return .absent }
        guard self.references[place].ceiling < fence else {
            return .kept(ceiling: self.references[place].ceiling)
        }
        self.references.remove(at: place)
        if self.references.isEmpty { self.state = .deleted }
        self.checkInvariants()
        return self.state == .deleted ? .deleted : .removed
    }

    /// Whether the manifest is sealed, and no open upload could complete it again.
    ///
    /// Only then are unlisted chunks unused, and references to manifests it does not borrow from (rules R7 and R8, trap
    /// H5).
    package var isFinal: Bool {
        self.state == .sealed && !self.references.contains { if case .upload = $0.owner { true } else { false } }
    }

    package func checkInvariants() {
        precondition(
            self.references.isEmpty == (self.state == .deleted),
            "A manifest is deleted exactly if it has no references."
        )
        precondition(self.references.count <= Limit.references, "References are bounded.")
        precondition(self.state != .open || self.list.isEmpty && self.parts == nil, "An open manifest is empty.")
        assert(self.borrows.count <= Limit.borrows, "Borrowed manifests are bounded.")
    }

    /// The record that prevents a creation: deleted, although some of its chunks may exist.
    package static let neverCreated = ManifestRecord(
        state: .deleted,
        storageClass: .standard,
        segments: [],
        borrows: [],
        references: []
    )
}
