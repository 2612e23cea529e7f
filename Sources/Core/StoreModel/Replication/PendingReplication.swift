/// What a change has done that the target of a replication may have to follow.
package enum ReplicationEffect: Hashable, Sendable {
    /// A version or a delete marker was added, or offered by a rename.
    case addition(Version)
    /// Tags or lock have changed, of a version whose ``Version/modified`` is in the range.
    case edit(ClosedRange<HybridTime>, ofReplica: Bool = false)
    /// A client has removed versions; only in a bucket that never had versions is that a deletion.
    case removal
    /// A client has removed versions, and one of them may have been a delete marker.
    case markerRemoval
    /// A lifecycle rule has removed or hidden the current version.
    case expiry
    /// A lifecycle rule has removed only other versions.
    case noncurrentExpiry
}

/// Why a key cannot be replicated.
package enum ReplicationProblem: UInt8, CaseIterable, Hashable, Sendable, BinaryRecord {
    /// The target's object has no mark.
    case conflict = 1
    /// The target has a later version than this cluster, which may come from a backup.
    case newerAtTarget
    /// The object is under SSE-C.
    case customerKey
    /// The target works but does not take this object, or the object cannot be read here.
    case refused
    /// The target cannot have a key with this name.
    case unsupportedKey
}

/// The values of `x-amz-replication-status`.
package enum ReplicationStatus: String, Hashable, Sendable {
    case pending = "PENDING"
    case completed = "COMPLETED"
    case failed = "FAILED"
    case replica = "REPLICA"
}

/// The pending replication in a key's record that says what the target may lack (rule REPL-1).
///
///     created: ballot | changes u32 | first u64 | generation u64 | time u64 | changed u64
///     | bytes u64 | since u64? | edited: two u64? | deleted u64? | gap: two u64?
///     | skipped: two u64? | compares u8 | confirms u8 | copy: version id and copy source?
///     | failed u64? | problem u8? | detail text
///
/// Changes merge into the pending replication, so its size is bounded and a dead target blocks no write.
package struct PendingReplication: Hashable, Sendable, BinaryRecord {
    package struct Copy: Hashable, Sendable {
        package let version: VersionID
        package let copySource: CopiedObject

        package init(_ version: VersionID, of copySource: CopiedObject) {
            self.version = version
            self.copySource = copySource
        }
    }

    /// It changes whenever the pending replication has no work left, so it differs between all of a key's pending
    /// replications.
    package var created: Ballot
    /// Counts the merged changes, so that an acknowledgement notices each of them.
    package var changes: UInt32 = 0
    /// The generation of the bucket at the first of them that a round needs; 0 after a resync.
    package var first: UInt64
    /// The generation of the bucket at the last of them.
    package var generation: UInt64
    /// When the oldest change that waits was made.
    package var time: HybridTime
    /// When a client has last changed the key; at first the time of the pending replication's creation.
    package var changed: HybridTime
    /// The size of the versions that wait.
    package var bytes: UInt64 = 0
    /// The versions from this ``Version/modified`` on wait.
    package var since: HybridTime?
    /// The versions with these times may have new tags or locks.
    package var edited: ClosedRange<HybridTime>?
    /// When a client has deleted the object, if that is to be passed on.
    package var deleted: HybridTime?
    /// From a write that may never be sent to the change that has replaced or deleted it.
    ///
    /// The pending replication stays until all writes up to the end have arrived (rule REPL-7).
    package var gap: ClosedRange<HybridTime>?
    /// An operator has given up the versions with these times; the pending replication stays while they exist.
    package var skipped: ClosedRange<HybridTime>?
    /// Whether the current version is to be sent if the target's is missing or stale.
    package var compares = false
    /// Whether a late request could undo a change, so that a round has to confirm it (POINT-6).
    package var confirms = false
    /// The last version that has come from a copy or a rename.
    package var copy: Copy?
    /// When the pending replication has last got a ``problem``; nil if it never has.
    package var failed: HybridTime?
    /// The next change of the key clears it.
    package var problem: ReplicationProblem?
    /// What the target has answered; at most `ImportRun.errorBytes`.
    package var detail = ""

    package init(created: Ballot, generation: UInt64, at time: HybridTime) {
        self.created = created
        self.first = generation
        self.generation = generation
        self.time = time
        self.changed = time
    }

    /// Whether content may have to be sent.
    package var hasVersions: Bool { self.since != nil || self.compares }

    /// It selects one of the two indexes.
    ///
    /// A pending replication never returns to the first index. So a list of that one, followed by a list of the second,
    /// misses no pending replication.
    package var hasFailed: Bool { self.failed != nil }

    /// Whether the target may need a request.
    package var hasWork: Bool { self.hasVersions || self.edited != nil || self.deleted != nil }

    /// Whether the key may have changed since the newest recovery point.
    package var isUnconfirmed: Bool { self.hasWork || self.confirms }

    /// Whether the target may differ from a snapshot of generation ``first`` or later.
    package var concernsRounds: Bool { self.isUnconfirmed || self.skipped != nil }

    package var isEmpty: Bool { !self.concernsRounds && self.gap == nil }

    /// The deletion, or the end of the ``gap``, waits for all writes up to this time.
    package var barrier: HybridTime? {
        [self.deleted, self.gap?.upperBound].compactMap(\.self).max()
    }

    package func skips(_ version: Version) -> Bool {
        self.skipped?.contains(version.modified) == true
    }

    /// Whether the target may lack the content of a version.
    package func awaits(_ version: Version) -> Bool {
        !version.isMarker && !self.skips(version)
            && (self.compares || self.since.map { $0 <= version.modified } ?? false)
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.created = try Ballot(from: &reader)
        self.changes = try reader.read()
        self.first = try reader.read()
        self.generation = try reader.read()
        self.time = try HybridTime(from: &reader)
        self.changed = try HybridTime(from: &reader)
        self.bytes = try reader.read()
        self.since = try reader.readOptional()
        self.edited = try Self.times(from: &reader)
        self.deleted = try reader.readOptional()
        self.gap = try Self.times(from: &reader)
        self.skipped = try Self.times(from: &reader)
        self.compares = try reader.readBool()
        self.confirms = try reader.readBool()
        if try reader.readBool() {
            self.copy = Copy(try VersionID(from: &reader), of: try CopiedObject(from: &reader))
        }
        self.failed = try reader.readOptional()
        self.problem = try reader.readOptional()
        self.detail = try reader.readString(limit: ImportRun.errorBytes)
        guard self.hasFailed || self.problem == nil else { throw .invalid("problem of a pending replication") }
    }

    private static func times(from reader: inout ByteReader) throws(RecordError) -> ClosedRange<HybridTime>? {
        guard try reader.readBool() else { return nil }
        let first = try HybridTime(from: &reader)
        let last = try HybridTime(from: &reader)
        guard first <= last else { throw .invalid("range of times") }
        return first...last
    }

    private static func write(_ times: ClosedRange<HybridTime>?, into writer: inout ByteWriter) {
        writer.writeOptional(times) {
            $1.lowerBound.encode(into: &$0)
            $1.upperBound.encode(into: &$0)
        }
    }

    package func encode(into writer: inout ByteWriter) {
        self.created.encode(into: &writer)
        writer.write(self.changes)
        writer.write(self.first)
        writer.write(self.generation)
        self.time.encode(into: &writer)
        self.changed.encode(into: &writer)
        writer.write(self.bytes)
        writer.writeOptional(self.since)
        Self.write(self.edited, into: &writer)
        writer.writeOptional(self.deleted)
        Self.write(self.gap, into: &writer)
        Self.write(self.skipped, into: &writer)
        writer.write(self.compares)
        writer.write(self.confirms)
        writer.writeOptional(self.copy) {
            $1.version.encode(into: &$0)
            $1.copySource.encode(into: &$0)
        }
        writer.writeOptional(self.failed)
        writer.writeOptional(self.problem)
        writer.writeString(self.detail)
    }
}

extension ObjectRecord {
    /// Nil if nothing of the key waits for a target.
    package var replication: PendingReplication? {
        get { self.pendingReplications.first }
        set { self.pendingReplications = newValue.map { [$0] } ?? [] }
    }

    /// The flag of the binary form that announces ``replication``; 0 without one.
    var replicationFlags: UInt8 {
        self.pendingReplications.isEmpty ? 0 : Self.replicationFlag(failed: self.pendingReplications[0].hasFailed)
    }

    static func replicationFlag(failed: Bool) -> UInt8 { failed ? 64 : 32 }

    /// Whether an encoded record has a ``replication`` that has failed, or one that has not.
    package static func hasReplication(in body: [UInt8]?, failed: Bool) -> Bool {
        body.map { $0.count > 1 && $0[1] & Self.replicationFlag(failed: failed) != 0 } ?? false
    }

    /// Whether lifecycle rules have to spare a version, because it may still reach the target.
    package func isAwaitedByTarget(_ version: Version) -> Bool {
        self.replication.map { $0.awaits(version) && $0.problem ?? .refused == .refused } ?? false
    }

    /// What clients see of one of the key's versions; nil if no rule concerns it.
    package func replicationStatus(
        of version: Version,
        at key: ObjectKey,
        by settings: BucketSettings
    ) -> ReplicationStatus? {
        guard let rules = settings.replication, rules.rule(for: key) != nil,
            version.replica == nil || rules.scope != .originals
        else { return nil }
        if version.encryption?.key.kind == .customer || self.replication?.skips(version) == true {
            return .failed
        }
        if let pending = self.replication, pending.awaits(version) || pending.edited?.contains(version.modified) == true
        {
            return pending.problem == nil ? .pending : .failed
        }
        // The initial sync leaves out the old versions of deleted objects.
        guard version.modified >= rules.started || version.id == self.newest?.id else { return nil }
        // Writes may lack their pending replications until all nodes have the rules, which takes seconds.
        let isEarly = version.modified.seconds < rules.started.seconds + 60
        let progress = settings.resync(of: rules)
        let isUnknown = isEarly && progress.finished == nil || progress.doubted != nil
        return isUnknown ? .pending : .completed
    }
}
