package import Register
package import StoreModel

/// A change of a key's note by the sender.
package enum ReplicationChange: RegisterChange {
    /// The note before and after the change.
    package typealias Outcome = (old: PendingReplication?, new: PendingReplication?)

    /// Makes the sender compare the key's object with the target.
    /// It also sends the tags and the lock of the version whose time is `edited`.
    case compare(ReplicationScope, generation: UInt64, at: HybridTime, edited: HybridTime?)
    /// Records that a step is done: a compare-and-swap on the note that it was planned for.
    case acknowledge(ReplicationStep, at: HybridTime)
    /// Removes a note, since the bucket has no rule for it in this generation.
    case discard(through: UInt64)

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Outcome> {
        var record = try ObjectRecord(value)
        let old = record.replication
        switch self {
        case .compare(let scope, let generation, let now, let edited):
            guard scope == .mirror || scope.includes(record.current) else { break }
            var note = old ?? PendingReplication(created: ballot, generation: generation, at: now)
            note.changes &+= 1
            note.first = 0
            note.generation = max(note.generation, generation)
            if !note.hasWork { note.time = now }
            note.compare(record, in: scope)
            if record.current == nil {
                note.deleted = note.deleted ?? now
                note.confirms = true
            }
            if let edited { note.edited = (edited...edited).including(note.edited) }
            record.replication = note
        case .acknowledge(let step, let now) where step.note == old:
            record.replication = step.rest
            if step.rest?.hasWork == false { record.replication?.created = ballot }
            if step.rest?.problem != nil, step.note.problem == nil {
                record.replication?.failed = now
            }
        case .acknowledge(let step, _):
            // A key that changes faster than it is sent makes progress, too.
            guard let sent = step.arrived, var note = old, note.created == step.note.created,
                note.since == step.note.since
            else { break }
            note.pass(sent)
            // The only change has replaced or deleted the only version, which has now arrived.
            if step.note.gap == nil, step.rest?.hasVersions != true, note.changes == step.note.changes &+ 1 {
                note.gap = nil
            }
            // A later object answers the comparison, which a hot key would keep for ever.
            if step.note.compares, step.scope.includes(record.current), let since = note.since,
                record.newest?.modified ?? sent.modified >= since
            {
                note.compares = false
            }
            // A rename keeps the time of its version, which may be earlier.
            if let other = record[.null], other.id != step.nullVersion, let since = note.since {
                note.since = min(since, other.modified)
                note.bytes = max(note.bytes, other.size)
            }
            record.replication = note
        case .discard(let generation):
            if old?.generation ?? 0 <= generation { record.replication = nil }
        }
        guard record.replication != old else { return .keep((old, old)) }
        return record.decision((old, record.replication), orIfTooLong: (old, old), bytesMax: Limit.registerValueBytes)
            .checked(after: value, at: ballot)
    }
}

extension PendingReplication {
    /// When the oldest version that waits was written; a comparison may find one of any age.
    var firstWrite: HybridTime { self.compares ? HybridTime(microseconds: 0) : self.time }

    /// Records that the target may lack the key's object, if the scope includes that.
    mutating func compare(_ record: ObjectRecord, in scope: ReplicationScope) {
        guard let current = record.current, scope.includes(current) else { return }
        self.compares = true
        self.deleted = nil
        self.bytes = max(self.bytes, current.size)
    }

    /// Records that a version has arrived, while later ones still wait.
    mutating func pass(_ version: Version) {
        guard let since = self.since, since <= version.modified else { return }
        self.since = version.modified.next
        self.time = max(self.time, version.modified, version.id.time)
        self.bytes -= min(self.bytes, version.size)
    }
}

extension ClosedRange {
    /// The smallest range that contains both.
    func including(_ other: Self?) -> Self {
        guard let other else { return self }
        let first = Swift.min(self.lowerBound, other.lowerBound)
        return first...Swift.max(self.upperBound, other.upperBound)
    }
}
