package import Register
package import StoreModel

/// A change of a key's note by the sender.
package enum ReplicationChange: RegisterChange {
    /// The note before and after the change.
    package typealias Outcome = (old: PendingReplication?, new: PendingReplication?)

    /// Makes the sender compare the key's object with the target.
    /// It also sends the tags and the lock of the version whose time is `edited`.
    case compare(generation: UInt64, at: HybridTime, edited: HybridTime?)
    /// Records that a step is done: a compare-and-swap on the note that it was planned for.
    case acknowledge(ReplicationStep)
    /// Removes a note, since the bucket has no rule for it in this generation.
    case discard(through: UInt64)

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError)
        -> ChangeDecision<Outcome>
    {
        var record = try ObjectRecord(value)
        let old = record.replication
        switch self {
        case .compare(let generation, let now, let edited):
            guard let current = record.current, current.replica == nil else { break }
            var note = old ?? PendingReplication(created: ballot, generation: generation, at: now)
            note.changes &+= 1
            note.generation = max(note.generation, generation)
            note.compares = true
            note.deleted = nil
            if let edited { note.addEdits(edited...edited) }
            note.bytes = max(note.bytes, current.size)
            record.replication = note
        case .acknowledge(let step) where step.note == old: record.replication = step.rest
        case .acknowledge(let step):
            // A key that changes faster than it is sent makes progress, too.
            guard let sent = step.arrived, var note = old, note.created == step.note.created,
                note.since == step.note.since
            else { break }
            note.pass(sent)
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
        return record.decision(
            (old, record.replication),
            orIfTooLong: (old, old),
            bytesMax: Limit.registerValueBytes
        ).checked(after: value, at: ballot)
    }
}

extension PendingReplication {
    /// Records that the versions with these times may have new tags or locks.
    mutating func addEdits(_ times: ClosedRange<HybridTime>) {
        let old = self.edited ?? times
        self.edited = min(old.lowerBound, times.lowerBound)...max(old.upperBound, times.upperBound)
    }

    /// Records that a version has arrived, while later ones still wait.
    mutating func pass(_ version: Version) {
        guard let since = self.since, since <= version.modified else { return }
        self.since = version.modified.next
        self.time = max(self.time, version.modified, version.id.time)
        self.bytes -= min(self.bytes, version.size)
    }
}
