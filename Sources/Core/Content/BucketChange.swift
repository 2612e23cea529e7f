package import Register
package import StoreModel

/// Creation, settings and deletion of a bucket, as changes of its register.
///
///     absent ──create──▶ active(g) ──beginDelete──▶ deleting(g+1) ──finishDelete──▶ tombstone
///                           ▲                            │
///                           └──────── active(g+2) ◀──abortDelete
///
/// Settings change while it is active; a setting that affects writes also starts the next generation.
///
/// Source: docs/protocol/registers.md, "Deleting a bucket".
package enum BucketChange: RegisterChange {
    /// Creates the bucket with this record if it does not exist.
    case create(BucketRecord)
    /// Starts the deletion of the bucket if it is active in that generation, without snapshots.
    case beginDelete(BucketID, generation: UInt64)
    /// Cancels the deletion of the bucket in that generation.
    case abortDelete(BucketID, generation: UInt64)
    /// Finishes the deletion of the bucket in that generation.
    case finishDelete(BucketID, generation: UInt64)
    /// Changes a setting of the bucket with this id if it is active.
    case set(BucketID, BucketSetting)

    package enum Outcome: Hashable, Sendable {
        case created
        case deleting(BucketRecord)
        case aborted
        case deleted
        /// The bucket's record after the change.
        case set(BucketRecord)
        /// The setting would end object lock, or leave it without versioning.
        case refused
        /// The bucket would have both versions and a live import.
        case refusedForImport
        /// Recovery points forbid the setting, for this reason.
        case refusedForPoints(String)
        /// The bucket is in another state than the change expects: its record.
        case unchanged(BucketRecord?)
    }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Outcome> {
        let current: BucketRecord?
        if let body = value?.body {
            let record = try BucketRecord(decoding: body)
            guard record.generation < .max else { throw .invalid("generation") }
            current = record
        } else {
            current = nil
        }
        switch (self, current) {
        case (.create(var record), nil):
            try record.settings.assignSubscribers(after: nil, in: record.generation)
            record.settings.startReplication(in: record.generation)
            return try Self.write(record, after: current, outcome: .created)
        case (.beginDelete(let id, let generation), var record?)
        where record.id == id && record.state == .active && record.generation == generation && record.snapshots.isEmpty:
            record.state = .deleting
            record.generation += 1
            return try Self.write(record, after: current, outcome: .deleting(record))
        case (.abortDelete(let id, let generation), var record?)
        where record.id == id && record.state == .deleting && record.generation == generation:
            record.state = .active
            record.generation += 1
            return try Self.write(record, after: current, outcome: .aborted)
        case (.finishDelete(let id, let generation), let record?)
        where record.id == id && (record.state == .deleting || record.isDiscarded) && record.generation == generation:
            return .write(body: nil, hasGarbage: false, .deleted)
        case (.set(let id, let setting), var record?) where record.state == .active && record.id == id:
            let before = record.settings
            record.settings.set(setting)
            try record.settings.assignSubscribers(after: before, in: record.generation + 1)
            record.settings.startReplication(in: record.generation + 1)
            guard record.settings != before else { return .keep(.set(record)) }
            guard record.settings.keepsObjectLock(of: before) else { return .keep(.refused) }
            guard record.settings.versioning == .never || !record.settings.readsThrough else {
                return .keep(.refusedForImport)
            }
            if let reason = record.settings.conflictOfPoints {
                return .keep(.refusedForPoints(reason))
            }
            if record.settings.replication?.incarnation != before.replication?.incarnation {
                record.settings[.rounds] = nil
                record.removeRound()
            }
            if setting.bindsWrites { record.generation += 1 }
            return try Self.write(record, after: current, outcome: .set(record))
        default:
            return .keep(.unchanged(current))
        }
    }

    private static func write(
        _ record: BucketRecord,
        after old: BucketRecord?,
        outcome: Outcome
    ) throws(RecordError) -> ChangeDecision<Outcome> {
        try record.settings.checkDocuments(changedFrom: old?.settings)
        let body = record.encoded
        assert((try? BucketRecord(decoding: body)) == record, "The written record can be decoded.")
        if let old {
            assert(record.id == old.id, "A bucket keeps its id.")
            assert(record.created == old.created, "A bucket keeps its creation time.")
            assert(record.generation >= old.generation, "Generations never decrease.")
            if record.generation == old.generation {
                let after = record.settings
                let before = old.settings
                assert(record.state == old.state, "A new state starts a new generation.")
                assert(after.versioning == before.versioning, "A versioning change starts a new generation.")
                assert(after[.lifecycle] == before[.lifecycle], "A change of lifecycle rules starts a new generation.")
            }
        } else {
            assert([.active, .filling].contains(record.state), "A new bucket takes writes.")
        }
        return .write(body: body, hasGarbage: false, outcome)
    }
}
