package import Register
package import StoreModel

/// Adds a version as the newest one of a key, if the condition holds.
///
/// A null version replaces the existing null version, and no other; so an unversioned bucket has one version for each
/// key, and a suspended one keeps its old versions. Source: docs/protocol/versions.md.
package struct PutChange: RegisterChange {
    package enum Outcome: Hashable, Sendable {
        case stored(Version)
        /// An earlier try of the request has taken effect; nothing changes.
        case repeated(RecentRequest)
        case refused(WriteRefusal)
    }

    /// The request of a client that may be repeated.
    package struct Request: Hashable, Sendable {
        package enum Kind: Hashable, Sendable {
            /// With other content it is another request.
            case put
            /// A copy, whose retry counts as the same request even if the source has changed.
            case copy(source: VersionName?)
        }

        let kind: Kind
        package let attempt: RequestTry
        /// When this try arrived: its content may take longer than a key remembers the first one.
        let began: HybridTime

        package init(_ kind: Kind, _ attempt: RequestTry, began: HybridTime) {
            self.kind = kind
            self.attempt = attempt
            self.began = began
        }

        var effect: RecentRequest.Effect {
            switch self.kind {
            case .put: .stored(source: nil)
            case .copy(let source): .stored(source: source)
            }
        }
    }

    /// The version with its minimum time and, if it names a manifest, its minimum ceiling.
    ///
    /// It is null exactly if the bucket is not versioned in the generation that the change carries.
    package var version: Version
    package let condition: WriteCondition
    package let request: Request?

    package init(_ version: Version, condition: WriteCondition, request: Request? = nil) {
        self.version = version
        self.condition = condition
        self.request = request
    }

    /// The earlier try of the request that has changed the key; nil if there is none.
    func firstTry(in value: RegisterValue?) throws(RecordError) -> RecentRequest? {
        guard let request = self.request else { return nil }
        let etag = request.kind == .put ? self.version.etag : nil
        return try value.firstTry(of: request.attempt, etag: etag, at: min(self.version.modified, request.began))
    }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Outcome> {
        let now = self.version.modified
        if let first = try self.firstTry(in: value) { return .keep(.repeated(first)) }
        var record = try ObjectRecord(value)
        if let refusal = self.condition.refusal(in: record) ?? self.condition.refusal(on: record.newest) {
            return .keep(.refused(refusal))
        }
        let added = record.withValidTime(self.version)
        switch record.makeRoom(for: added, at: ballot) {
        case .dropped: break
        case .above(let ceiling): return .retry(above: ceiling)
        case .refused(let refusal): return .keep(.refused(refusal))
        }
        let version = record.add(added, at: ballot)
        let request = self.request.map {
            RecentRequest($0.attempt.key, $0.effect, version, at: version.modified)
        }
        return record.decision(Outcome.stored(version), orIfTooLong: .refused(.tooManyVersions)).checked(
            after: value,
            at: ballot
        ).recording(request, after: value, at: now)
    }
}

/// Removes dropped entries from the garbage list after their references have been released.
package struct RemoveGarbageChange: RegisterChange {
    package let released: [Garbage]

    package init(_ released: [Garbage]) { self.released = released }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Void> {
        var record = try ObjectRecord(value)
        let before = record.garbage.count
        let released = Set(self.released)
        record.garbage.removeAll { released.contains($0) }
        guard record.garbage.count < before else { return .keep(()) }
        return record.decision(()).checked(after: value, at: ballot)
    }
}

extension ObjectRecord {
    /// The record in a register's value; an empty one if there is none.
    package init(_ value: RegisterValue?) throws(RecordError) {
        try self.init(body: value?.body)
    }

    /// The record in the body of a register value; an empty one for nil.
    package init(body: [UInt8]?) throws(RecordError) {
        if let body {
            try self.init(decoding: body)
        } else {
            self.init(versions: [], garbage: [], modified: HybridTime(microseconds: 0))
        }
    }

    /// The record that a change of `value` has decided to write as `body`, for a later step that adds to it.
    ///
    /// A tombstone stores neither time nor fence. The step may keep the key from being one, so both come from `value`.
    init(body: [UInt8]?, replacing value: RegisterValue?) throws(RecordError) {
        try self.init(body: body)
        guard body == nil else { return }
        let old = try ObjectRecord(value)
        self.modified = old.modified
        self.fence = old.fence
    }

    /// A new version without its kept time if the newest one shows a later time (rule JOB-5).
    ///
    /// A cache would take an earlier time for proof that the key is unchanged. Replicas that follow each other show the
    /// times that their source shows.
    func withValidTime(_ version: Version) -> Version {
        guard let kept = version.keptTime, let newest = self.newest, kept < newest.lastModified,
            version.replica == nil || newest.replica == nil
        else { return version }
        var version = version
        version.keptTime = nil
        return version
    }

    /// The outcome of dropping an entry.
    enum Dropping {
        case dropped
        /// The change needs a ballot above this ceiling of the entry.
        case above(Ballot)
        case refused(WriteRefusal)
    }

    /// Makes room for a new version: drops the null version if the new one replaces it.
    ///
    /// The last place of ``Limit/versions`` is reserved for a delete marker.
    mutating func makeRoom(for version: Version, at ballot: Ballot) -> Dropping {
        // Only a damaged record has used all numbers.
        if self.archive?.last == SequenceSet.highest { return .refused(.tooManyVersions) }
        if version.isNull, let old = self[.null] { return self.drop(old, at: ballot) }
        let most = version.isMarker ? Limit.versions : Limit.objectVersions
        return self.versions.count < most ? .dropped : .refused(.tooManyVersions)
    }

    /// Removes a version; its reference goes to the garbage list with the ballot of the change as fence.
    ///
    /// The fence must lie above the ceiling of the reference, or the release would not remove it. Other versions do not
    /// matter. Every destruction of a version passes here, and so its lock.
    mutating func drop(_ version: Version, at ballot: Ballot, by authority: LockAuthority = .none) -> Dropping {
        if let refusal = version.lock.refusalOfDeletion(by: authority) { return .refused(refusal) }
        let dropping = self.addGarbage(of: version, at: ballot)
        guard case .dropped = dropping else { return dropping }
        self.versions.removeAll { $0.id == version.id }
        self.archive?.totals.remove(version)
        return .dropped
    }

    /// Lists the reference of a version or a page as garbage, if it has one.
    ///
    /// Revisions of the version take it over instead (rule S2 of docs/protocol/snapshots.md).
    mutating func addGarbage(of version: Version, at ballot: Ballot) -> Dropping {
        let heirs = self.revisions.indices.filter { self.revisions[$0].version.id == version.id }
        guard heirs.isEmpty else {
            for index in heirs { self.revisions[index].isOwner = true }
            return .dropped
        }
        if case .manifest(let manifest, _, _, let ceiling) = version.content {
            guard self.garbage.count < Limit.garbage else { return .refused(.garbageFull) }
            guard ballot > ceiling else { return .above(ceiling) }
            self.garbage.append(Garbage(entry: .version(version.id), manifest: manifest, fence: ballot))
        }
        return .dropped
    }

    /// Adds a version as the newest one, at the ballot at which it is proposed.
    ///
    /// - Precondition: there is room for it.
    /// - Returns: the version with its time and its ceiling.
    mutating func add(_ version: Version, at ballot: Ballot) -> Version {
        precondition(!version.isNull || self[.null] == nil, "The old null version was dropped.")
        assert(self.versions.count < Limit.versions, "The caller has made room.")
        var version = version
        self.advance(to: version.modified)
        version.modified = self.modified
        version.content = version.content.withCeiling(for: ballot)
        self.insertNewest(version)
        return version
    }

    /// The ceiling of the null version, or of its pending replacement: if the next write drops a version, it drops one
    /// of them and needs a ballot above.
    private var likelyCeiling: Ballot {
        [self[.null], self.incoming?.version].reduce(.zero) { highest, version in
            guard case .manifest(_, _, _, let ceiling)? = version?.content else { return highest }
            return max(highest, ceiling)
        }
    }

    /// Sets the time of the last change: `now`, or later than its old value.
    mutating func advance(to now: HybridTime) {
        let next = min(self.modified.microseconds, .max - 1) + 1
        assert(next >= self.modified.microseconds, "The time of a key never decreases.")
        self.modified = max(now, HybridTime(microseconds: next))
    }

    /// The decision to write the record: a tombstone if it is empty.
    func decision<Outcome>(_ outcome: Outcome) -> ChangeDecision<Outcome> {
        self.decision(self.body, outcome: outcome)
    }

    /// The decision to write a record that has grown; if it would exceed `bytesMax`, nothing is written and the outcome
    /// is `refusal`.
    func decision<Outcome>(
        _ outcome: Outcome,
        orIfTooLong refusal: Outcome,
        bytesMax: Int = Limit.objectRecordBytes
    ) -> ChangeDecision<Outcome> {
        let body = self.body
        guard (body?.count ?? 0) <= bytesMax else { return .keep(refusal) }
        return self.decision(body, outcome: outcome)
    }

    private func decision<Outcome>(_ body: [UInt8]?, outcome: Outcome) -> ChangeDecision<Outcome> {
        .write(
            body: body,
            hasGarbage: !self.garbage.isEmpty || self.pending != nil,
            nextAbove: self.likelyCeiling,
            outcome
        )
    }

    /// The encoded record; nil for a tombstone.
    var body: [UInt8]? {
        let isEmpty =
            self.versions.isEmpty && self.garbage.isEmpty && self.pending == nil && self.archive == nil
            && self.revisions.isEmpty && self.importState == nil && self.outbox.isEmpty && self.replication == nil
        return isEmpty ? nil : self.encoded
    }
}

extension ObjectRecord {
    /// Whether the record has the version and it names the manifest.
    ///
    /// Source: docs/protocol/content.md, "Owners".
    package func names(_ manifest: ManifestID, in id: VersionID) -> Bool {
        self.holders.contains { version in
            guard version.id == id, case .manifest(manifest, _, _, _) = version.content else { return false }
            return true
        }
    }
}

extension RegisterValue? {
    /// Whether the record of an object or of an upload names the manifest under this entry.
    package func names(_ manifest: ManifestID, entry: Entry) throws(RecordError) -> Bool {
        if case .version(let id) = entry { return try ObjectRecord(self).names(manifest, in: id) }
        return try UploadRecord(self).map { !$0.isClosed && $0.upload.manifest == manifest } ?? false
    }
}
