package import Register
package import StoreModel

/// Rename, step 1: writes an intent for the new version at the target key.
///
/// Clients see the target unchanged. Source: docs/protocol/renaming.md.
package struct PrepareRenameChange: RegisterChange {
    package enum Outcome: Hashable, Sendable {
        case offered(IncomingVersion)
        case refused(WriteRefusal)
        /// The bucket is or was versioned.
        case versioned
    }

    /// The version with its minimum ceiling, if it names a manifest.
    package let incoming: IncomingVersion
    /// Whether the bucket was never versioned, in the generation that the change carries.
    package let isAllowed: Bool
    /// Checks the target's current version against the conditions of the request.
    package let refusal: @Sendable (Version?) -> WriteRefusal?
    package let now: HybridTime

    package init(
        _ incoming: IncomingVersion,
        isAllowed: Bool,
        now: HybridTime,
        refusal: @escaping @Sendable (Version?) -> WriteRefusal?
    ) {
        assert(incoming.version.id != incoming.sourceVersion, "A version has a different id at each key.")
        self.incoming = incoming
        self.isAllowed = isAllowed
        self.now = now
        self.refusal = refusal
    }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Outcome> {
        // A version that is not null was created in a versioned bucket.
        guard self.isAllowed, self.incoming.version.isNull else { return .keep(.versioned) }
        var record = try ObjectRecord(value)
        if let refusal = self.refusal(record.current) { return .keep(.refused(refusal)) }
        // The garbage list needs room for either of the two versions.
        guard record.garbage.count < Limit.garbage else { return .keep(.refused(.garbageFull)) }
        var incoming = self.incoming
        incoming.version.content = incoming.version.content.withCeiling(for: ballot)
        record.advance(to: max(self.now, incoming.version.modified))
        record.pending = .incoming(incoming)
        assert(record.versions == (try? ObjectRecord(value))?.versions, "Clients see the target unchanged.")
        return record.decision(Outcome.offered(incoming), orIfTooLong: .refused(.tooManyVersions)).checked(
            after: value,
            at: ballot
        )
    }
}

/// Rename, step 2, the commit point: removes the version from the source key, and records its target.
package struct CommitRenameChange: RegisterChange {
    package enum Outcome: Hashable, Sendable {
        case moved
        /// An earlier try of the request has taken effect; nothing changes.
        case repeated(RecentRequest)
        /// The source has another version, this one was changed, or the rename was cancelled.
        case changed
        case refused(WriteRefusal)
        /// The bucket is or was versioned.
        case versioned
    }

    /// The version as it was read: more than its id, since tags and grants can change.
    package let version: Version
    /// The source's ``ObjectRecord/fence`` as it was read with the version.
    package let fence: UInt64
    /// The version's id at the target.
    package let arrival: VersionID
    package let target: ObjectKey
    package let now: HybridTime
    /// Whether the bucket was never versioned, in the generation that the change carries.
    package var isAllowed = true
    /// Whether a snapshot (rule S5 of snapshots.md) or a replication has begun since the offer.
    package var isOfferClosed = false
    /// Names the request, with a hash of its target and conditions.
    package var request: (attempt: RequestTry, parameters: UInt64)?

    package init(_ version: Version, fence: UInt64, to target: ObjectKey, as arrival: VersionID, now: HybridTime) {
        assert(arrival != version.id, "A version has a different id at each key.")
        self.version = version
        self.fence = fence
        self.target = target
        self.arrival = arrival
        self.now = now
    }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Outcome> {
        if let first = try value.firstTry(of: self.request?.attempt, at: self.now) {
            return .keep(.repeated(first))
        }
        guard self.isAllowed else { return .keep(.versioned) }
        var record = try ObjectRecord(value)
        guard record.current == self.version, record.fence == self.fence, !self.isOfferClosed else {
            return .keep(.changed)
        }
        switch record.drop(self.version, at: ballot) {
        case .dropped: break
        case .above(let ceiling): return .retry(above: ceiling)
        case .refused(let refusal): return .keep(.refused(refusal))
        }
        record.advance(to: self.now)
        record.pending = .moved(self.arrival, to: self.target)
        var moved = self.version
        moved.id = self.arrival
        let request = self.request.map {
            RecentRequest($0.attempt.key, .renamed(parameters: $0.parameters), moved, at: self.now)
        }
        return record.decision(Outcome.moved).checked(after: value, at: ballot).recording(
            request,
            after: value,
            at: self.now
        )
    }
}

/// Resolves a pending rename at its source: it was committed, or is now cancelled for good.
package struct ResolveRenameChange: RegisterChange {
    package let incoming: IncomingVersion

    package init(_ incoming: IncomingVersion) { self.incoming = incoming }

    /// - Returns: whether the rename was committed.
    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Bool> {
        var record = try ObjectRecord(value)
        if case .moved(self.incoming.version.id, _)? = record.pending { return .keep(true) }
        // Also if it is not the current version: newer versions may be deleted.
        guard record.versions.contains(where: { $0.id == self.incoming.sourceVersion }),
            record.fence == self.incoming.fence
        else { return .keep(false) }
        // The fence cannot grow so far in practice, but a damaged record may contain any number.
        record.fence &+= 1
        assert(record.fence != self.incoming.fence, "The rename cannot be committed any more.")
        return record.decision(false).checked(after: value, at: ballot)
    }
}

/// Rename, step 3: applies or removes the intent at the target.
///
/// Without a pending rename it changes nothing.
package struct ApplyRenameChange: RegisterChange {
    package enum Outcome: Hashable, Sendable {
        case done
        case refused(WriteRefusal)
    }

    package let arrival: VersionID
    package let isCommitted: Bool

    /// - Parameters:
    ///   - arrival: The version of the intent.
    ///   - isCommitted: Whether the rename was committed at the source.
    package init(_ arrival: VersionID, isCommitted: Bool) {
        self.arrival = arrival
        self.isCommitted = isCommitted
    }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Outcome> {
        var record = try ObjectRecord(value)
        guard let incoming = record.incoming, incoming.version.id == self.arrival else { return .keep(.done) }
        let dropped = self.isCommitted ? record[.null] : incoming.version
        // Only a damaged record has so many: without versioning a key has one version.
        guard !self.isCommitted || dropped != nil || record.versions.count < Limit.versions else {
            return .keep(.refused(.tooManyVersions))
        }
        if let dropped {
            switch record.drop(dropped, at: ballot) {
            case .dropped: break
            case .above(let ceiling): return .retry(above: ceiling)
            case .refused(let refusal): return .keep(.refused(refusal))
            }
        }
        record.pending = nil
        if self.isCommitted { record.insertNewest(incoming.version) }
        if self.isCommitted, record.importState != nil { record.importState = .local }
        // A sender that has read the key before the arrival must not acknowledge the offer's pending replication.
        record.replication?.changes &+= 1
        if self.isCommitted { record.replication?.deleted = nil }
        if let entry = record.outbox.offered.take(), self.isCommitted {
            record.outbox.append(entry, at: ballot)
        }
        assert(
            record.holders.contains { $0.id == self.arrival } == self.isCommitted,
            "The version exists exactly if the rename was committed."
        )
        return record.decision(Outcome.done).checked(after: value, at: ballot)
    }
}

/// Rename, step 4: removes the record of the target from the source.
///
/// Without a pending rename it changes nothing.
package struct ForgetRenameChange: RegisterChange {
    package let arrival: VersionID

    package init(_ arrival: VersionID) { self.arrival = arrival }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Void> {
        var record = try ObjectRecord(value)
        guard case .moved(self.arrival, _)? = record.pending else { return .keep(()) }
        record.pending = nil
        return record.decision(()).checked(after: value, at: ballot)
    }
}

extension VersionContent {
    /// The content with the ceiling for a proposal at this ballot.
    func withCeiling(for ballot: Ballot) -> VersionContent {
        guard case .manifest(let manifest, let segments, let digest, let held) = self else { return self }
        return .manifest(manifest, segments: segments, digest: digest, ceiling: ballot.ceiling(atLeast: held))
    }
}
