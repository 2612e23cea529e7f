package import StoreModel

/// What a change needs in order to leave a pending replication in the record of its key.
///
///     generation u64 | passes deletions u8 | orders deletions u8 | has versions u8 | scope u8
///     | copy source?
package struct ReplicationContext: Sendable, BinaryRecord {
    private let generation: UInt64
    private let passesDeletions: Bool
    /// Whether deletions of any key of the bucket may be passed on, and so wait for this key.
    package var ordersDeletions: Bool
    /// Whether the bucket has ever had versioning, so that a removal is a destruction.
    package var hasVersions: Bool
    package var scope: ReplicationScope
    private let copySource: CopiedObject?

    /// Nil if no rule covers the key; `copySource` is the source of a copy.
    package init?(of key: ObjectKey, in bucket: BucketRecord, copySource: CopiedObject? = nil) {
        guard let settings = bucket.settings.replication, settings.rule(for: key) != nil else { return nil }
        self.generation = bucket.generation
        self.passesDeletions = settings.passesDeletions(of: key)
        self.ordersDeletions = settings.allowsDeletions
        self.hasVersions = bucket.settings.versioning != .never
        self.scope = settings.scope
        self.copySource = copySource
    }

    /// Merges an effect into the pending replication of the record in which it has taken place.
    func record(_ effect: ReplicationEffect, in record: inout ObjectRecord, ballot: Ballot, at now: HybridTime) {
        if case .edit(_, ofReplica: true) = effect, self.scope == .originals { return }
        var pending = record.replication ?? PendingReplication(created: ballot, generation: self.generation, at: now)
        if !pending.concernsRounds { pending.first = self.generation }
        // An earlier change that has arrived, or that a write supersedes, is no lag any more.
        if !pending.hasVersions, pending.edited == nil, pending.deleted == nil || effect.addsObject {
            pending.time = now
        }
        if pending.hasVersions, !effect.isEdit, self.ordersDeletions || pending.copy != nil {
            pending.gap = (min(pending.firstWrite, now)...now).including(pending.gap)
        }
        let isMirror = self.scope == .mirror
        if isMirror, !effect.addsObject, effect != .noncurrentExpiry { pending.confirms = true }
        switch effect {
        case .addition(let version) where version.replica != nil && self.scope == .originals: break
        case .addition(let version) where !version.isMarker:
            pending.since = min(pending.since ?? version.modified, version.modified)
            pending.bytes = version.size &+ (version.isNull ? 0 : pending.bytes)
            if let copySource = self.copySource { pending.copy = .init(version.id, of: copySource) }
            // A rename may still be cancelled, so its arrival ends the deletion.
            if record.incoming == nil { pending.deleted = nil }
        case .removal where !self.hasVersions, .markerRemoval where !self.hasVersions, .addition:
            if self.passesDeletions { pending.deleted = now }
        case .removal where isMirror, .markerRemoval where isMirror, .expiry where isMirror:
            if record.current == nil { pending.deleted = pending.deleted ?? now }
            pending.compare(record, in: self.scope)
        // An older object becomes current, and the target may hide it behind a delete marker.
        case .removal where pending.hasVersions, .markerRemoval: pending.compare(record, in: self.scope)
        case .edit(let times, _): pending.edited = times.including(pending.edited)
        case .removal, .expiry, .noncurrentExpiry: break
        }
        if record.archive == nil, !record.versions.contains(where: pending.skips) {
            pending.skipped = nil
        }
        pending.changes &+= 1
        pending.changed = max(pending.changed, now)
        pending.generation = self.generation
        pending.problem = nil
        pending.detail = ""
        record.replication = pending.isEmpty ? nil : pending
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.generation = try reader.read()
        self.passesDeletions = try reader.readBool()
        self.ordersDeletions = try reader.readBool()
        self.hasVersions = try reader.readBool()
        self.scope = try ReplicationScope(from: &reader)
        self.copySource = try reader.readOptional()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.generation)
        writer.write(self.passesDeletions)
        writer.write(self.ordersDeletions)
        writer.write(self.hasVersions)
        self.scope.encode(into: &writer)
        writer.writeOptional(self.copySource)
    }
}

extension ReplicationEffect {
    fileprivate var addsObject: Bool {
        if case .addition(let version) = self { !version.isMarker } else { false }
    }

    fileprivate var isEdit: Bool { if case .edit = self { true } else { false } }
}
