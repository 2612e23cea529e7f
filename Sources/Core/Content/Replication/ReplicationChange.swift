package import Register
package import StoreModel

/// A change of a key's pending replication by the sender.
package enum ReplicationChange: RegisterChange {
    /// The pending replication before and after the change.
    package typealias Outcome = (old: PendingReplication?, new: PendingReplication?)

    /// Makes the sender compare the key's object with the target.
    /// It also sends the tags and the lock of the version whose time is `edited`.
    case compare(ReplicationScope, generation: UInt64, at: HybridTime, edited: HybridTime?)
    /// Records that a step is done: a compare-and-swap on the pending replication that it was planned for.
    case acknowledge(ReplicationStep, at: HybridTime)
    /// Removes a pending replication, since the bucket has no rule for it in this generation.
    case discard(through: UInt64)

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Outcome> {
        var record = try ObjectRecord(value)
        let old = record.replication
        switch self {
        case .compare(let scope, let generation, let now, let edited):
            guard scope == .mirror || scope.includes(record.current) else { break }
            var pending = old ?? PendingReplication(created: ballot, generation: generation, at: now)
            pending.changes &+= 1
            pending.first = 0
            pending.generation = max(pending.generation, generation)
            if !pending.hasWork { pending.time = now }
            pending.compare(record, in: scope)
            if record.current == nil {
                pending.deleted = pending.deleted ?? now
                pending.confirms = true
            }
            if let edited { pending.edited = (edited...edited).including(pending.edited) }
            record.replication = pending
        case .acknowledge(let step, let now) where step.pending == old:
            record.replication = step.rest
            if step.rest?.hasWork == false { record.replication?.created = ballot }
            if step.rest?.problem != nil, step.pending.problem == nil {
                record.replication?.failed = now
            }
        case .acknowledge(let step, _):
            // A key that changes faster than it is sent makes progress, too.
            guard let sent = step.arrived, var pending = old, pending.created == step.pending.created,
                pending.since == step.pending.since
            else { break }
            pending.pass(sent)
            // The only change has replaced or deleted the only version, which has now arrived.
            if step.pending.gap == nil, step.rest?.hasVersions != true, pending.changes == step.pending.changes &+ 1 {
                pending.gap = nil
            }
            // A later object answers the resync, which a hot key would keep for ever.
            if step.pending.compares, step.scope.includes(record.current), let since = pending.since,
                record.newest?.modified ?? sent.modified >= since
            {
                pending.compares = false
            }
            // A rename keeps the time of its version, which may be earlier.
            if let other = record[.null], other.id != step.nullVersion, let since = pending.since {
                pending.since = min(since, other.modified)
                pending.bytes = max(pending.bytes, other.size)
            }
            record.replication = pending
        case .discard(let generation):
            if old?.generation ?? 0 <= generation { record.replication = nil }
        }
        guard record.replication != old else { return .keep((old, old)) }
        return record.decision((old, record.replication), orIfTooLong: (old, old), bytesMax: Limit.registerValueBytes)
            .checked(after: value, at: ballot)
    }
}

extension PendingReplication {
    /// When the oldest version that waits was written; a resync may find one of any age.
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
