package import StoreModel

/// What a change needs in order to leave a note for replication in the record of its key.
///
///     generation u64 | passes deletions u8 | orders deletions u8 | has versions u8 | scope u8
///     | origin?
package struct ReplicationContext: Sendable, BinaryRecord {
    private let generation: UInt64
    private let passesDeletions: Bool
    /// Whether deletions of any key of the bucket may be passed on, and so wait for this key.
    package var ordersDeletions: Bool
    /// Whether the bucket has ever had versioning, so that a removal is a destruction.
    package var hasVersions: Bool
    package var scope: ReplicationScope
    private let origin: CopyOrigin?

    /// Nil if no rule covers the key; `origin` is the source of a copy.
    package init?(of key: ObjectKey, in bucket: BucketRecord, origin: CopyOrigin? = nil) {
        guard let settings = bucket.settings.replication, settings.rule(for: key) != nil else { return nil }
        self.generation = bucket.generation
        self.passesDeletions = settings.passesDeletions(of: key)
        self.ordersDeletions = settings.allowsDeletions
        self.hasVersions = bucket.settings.versioning != .never
        self.scope = settings.scope
        self.origin = origin
    }

    /// Merges an effect into the note of the record in which it has taken place.
    func note(_ effect: ReplicationEffect, in record: inout ObjectRecord, ballot: Ballot, at now: HybridTime) {
        if case .edit(_, ofReplica: true) = effect, self.scope == .originals { return }
        var note = record.replication ?? PendingReplication(created: ballot, generation: self.generation, at: now)
        if !note.concernsRounds { note.first = self.generation }
        // An earlier change that has arrived, or that a write supersedes, is no lag any more.
        if !note.hasVersions, note.edited == nil, note.deleted == nil || effect.addsObject {
            note.time = now
        }
        if note.hasVersions, !effect.isEdit, self.ordersDeletions || note.copy != nil {
            note.gap = (min(note.firstWrite, now)...now).including(note.gap)
        }
        let isMirror = self.scope == .mirror
        if isMirror, !effect.addsObject, effect != .noncurrentExpiry { note.confirms = true }
        switch effect {
        case .addition(let version) where version.replica != nil && self.scope == .originals: break
        case .addition(let version) where !version.isMarker:
            note.since = min(note.since ?? version.modified, version.modified)
            note.bytes = version.size &+ (version.isNull ? 0 : note.bytes)
            if let origin = self.origin { note.copy = .init(version.id, of: origin) }
            // A rename may still be cancelled, so its arrival ends the deletion.
            if record.incoming == nil { note.deleted = nil }
        case .removal where !self.hasVersions, .markerRemoval where !self.hasVersions, .addition:
            if self.passesDeletions { note.deleted = now }
        case .removal where isMirror, .markerRemoval where isMirror, .expiry where isMirror:
            if record.current == nil { note.deleted = note.deleted ?? now }
            note.compare(record, in: self.scope)
        // An older object becomes current, and the target may hide it behind a delete marker.
        case .removal where note.hasVersions, .markerRemoval: note.compare(record, in: self.scope)
        case .edit(let times, _): note.edited = times.including(note.edited)
        case .removal, .expiry, .noncurrentExpiry: break
        }
        if record.archive == nil, !record.versions.contains(where: note.skips) {
            note.skipped = nil
        }
        note.changes &+= 1
        note.changed = max(note.changed, now)
        note.generation = self.generation
        note.problem = nil
        note.detail = ""
        record.replication = note.isEmpty ? nil : note
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.generation = try reader.read()
        self.passesDeletions = try reader.readBool()
        self.ordersDeletions = try reader.readBool()
        self.hasVersions = try reader.readBool()
        self.scope = try ReplicationScope(from: &reader)
        self.origin = try reader.readOptional()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.generation)
        writer.write(self.passesDeletions)
        writer.write(self.ordersDeletions)
        writer.write(self.hasVersions)
        self.scope.encode(into: &writer)
        writer.writeOptional(self.origin)
    }
}

extension ReplicationEffect {
    fileprivate var addsObject: Bool {
        if case .addition(let version) = self { !version.isMarker } else { false }
    }

    fileprivate var isEdit: Bool { if case .edit = self { true } else { false } }
}
