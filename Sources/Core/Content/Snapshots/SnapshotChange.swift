package import Register
package import StoreModel

/// The steps of snapshots, rollbacks and forks in the register of a bucket.
///
///     active(g) ─pause─► paused(g+1) ─resume─► active(g+2), snapshot listed ─seal─► visible
///
/// Source: docs/protocol/snapshots.md.
package struct SnapshotChange: RegisterChange {
    package enum Step: Hashable, Sendable {
        /// Pauses the bucket if it is active in that generation.
        case pause(generation: UInt64)
        /// Ends the pause of that generation, and stores the snapshot and the freeze, if any.
        case resume(generation: UInt64, Snapshot?, freeze: WriteFreeze? = nil)
        /// Makes the snapshot that closes a generation visible.
        case seal(UInt64)
        /// Records that a job begins to read the snapshot that closes a generation.
        case startJob(UInt64)
        /// Deletes a snapshot if it is unchanged, and the bucket's web site does not serve it.
        case delete(Snapshot)
        /// Makes a fork that is filling active, in the next generation.
        case open
        /// Gives up a fork that is filling, for good, and starts a generation.
        case discard
        /// Starts the generation from which a job spares the changes of clients, if the bucket is active.
        case beginJob
        /// Freezes keys from the next generation on, if the bucket is active and has no freeze.
        case freeze(WriteFreeze)
        /// Ends the freeze of this job with the next generation, if the bucket is active.
        case thaw(JobID)
        /// Starts a generation, and records that a job's write before it may still be undecided.
        case markUndecided
        /// Removes that mark, unless it has been set again since.
        case markDecided(below: UInt64)
    }

    private let bucket: BucketID
    private let step: Step

    package init(_ step: Step, of bucket: BucketID) {
        self.step = step
        self.bucket = bucket
    }

    /// - Returns: the record after the step; nil if the bucket is not in the state for it.
    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<BucketRecord?> {
        guard let body = value?.body else { return .keep(nil) }
        var record = try BucketRecord(decoding: body)
        guard record.generation < .max - 1 else { throw .invalid("generation") }
        guard record.id == self.bucket, self.apply(to: &record) else { return .keep(nil) }
        return .write(body: record.encoded, hasGarbage: false, record)
    }

    /// Executes the step on a record; false if the bucket is not in the state for it, and so stays as it is.
    package func apply(to record: inout BucketRecord) -> Bool {
        switch self.step {
        case .pause(let generation):
            guard record.state == .active, record.generation == generation else { return false }
            record.state = .paused
            record.generation = generation + 1
        case .resume(let generation, let snapshot, let freeze):
            guard record.state == .paused, record.generation == generation else { return false }
            assert(freeze == nil || record.freeze == nil, "One rollback runs at a time.")
            record.freeze = freeze ?? record.freeze
            record.state = .active
            record.generation = generation + 1
            guard let snapshot else { break }
            assert(snapshot.generation + 1 == generation, "A snapshot closes the paused generation.")
            assert(record.snapshots.count < ClusterFormat.newest.bucketSnapshots, "Only a pause adds a snapshot.")
            record.snapshots.append(snapshot)
        case .seal(let generation), .startJob(let generation):
            guard let index = record.snapshots.firstIndex(where: { $0.generation == generation }) else { return false }
            if self.step == .seal(generation) {
                record.snapshots[index].isSealed = true
            } else {
                record.snapshots[index].jobStarts &+= 1
            }
        case .delete(let snapshot):
            guard let index = record.snapshots.firstIndex(of: snapshot) else { return false }
            guard record.settings.publication?.generation != snapshot.generation else { return false }
            record.snapshots.remove(at: index)
            record.deletedSnapshots &+= 1
        case .open:
            guard record.state == .filling, !record.isDiscarded else { return false }
            record.state = .active
            record.generation += 1
        case .discard:
            guard record.state == .filling, !record.isDiscarded else { return false }
            record.forkSource = nil
            record.generation += 1
        case .beginJob:
            guard record.state == .active else { return false }
            record.recordsGenerations = true
            record.generation += 1
        case .freeze(let freeze):
            guard record.state == .active, record.freeze == nil else { return false }
            record.freeze = freeze
            record.generation += 1
        case .thaw(let job):
            guard record.state == .active, record.freeze?.job == job else { return false }
            record.freeze = nil
            record.generation += 1
        case .markUndecided:
            guard record.state == .active || record.state == .filling else { return false }
            record.generation += 1
            record.undecidedBelow = record.generation
        case .markDecided(let generation):
            guard record.undecidedBelow == generation else { return false }
            record.undecidedBelow = nil
        }
        return true
    }
}
