package import StoreModel

/// What the target of a bucket lacks.
package struct ReplicationBacklog: Sendable {
    /// The totals of a list of pending replications; bytes and age count only the keys that the target may still
    /// accept.
    package struct Count: Sendable {
        /// The number of keys that have changes to send, and have not failed.
        package private(set) var waiting = 0
        /// The number of waiting keys whose deletion is held back by an earlier write that has failed.
        package private(set) var held = 0
        /// The number of waiting keys whose deletion is held back by an unsent copy in another bucket; only the sender
        /// counts these.
        package private(set) var awaitingCopies = 0
        /// The number of waiting keys whose deletion has been held back for a long time because other objects keep
        /// being replaced or deleted before they are sent.
        ///
        /// The data of such an object may have moved into a later one, so the deletion waits for the later writes too
        /// (a "gap" in `DeletionOrder`). Only the node that sends the bucket counts these keys.
        package private(set) var awaitingGaps = 0
        package private(set) var failed = 0
        /// The number of keys with versions that an operator has chosen to skip.
        package private(set) var skipped = 0
        /// The first key that cannot be sent.
        package private(set) var firstFailed: ObjectKey?
        /// The number of keys that may have changed since the newest recovery point.
        package private(set) var unconfirmed = 0
        /// The number of keys that a resync (a pass over the whole bucket) has queued to be compared with the target
        /// and sent if necessary, and that are still waiting.
        package private(set) var comparing = 0
        package private(set) var bytes: UInt64 = 0
        package private(set) var oldest: HybridTime?
        /// The first key whose record could not be read when the pending replications were listed; nil if all records
        /// were read.
        ///
        /// Such keys are missing from all the other totals, which may therefore be too low.
        var unreadable: ObjectKey?

        /// Why the count may be too low; nil if all records were read.
        package var error: String? { self.unreadable.map(Self.error(ofUnreadable:)) }

        static func error(ofUnreadable key: ObjectKey) -> String {
            "the record of the key \(key.description.debugDescription) cannot be read, so deletions wait"
        }

        package init() {}

        /// Adds one key to the totals; `heldFrom` is the time from which a failed write holds deletions back
        /// (`DeletionOrder`).
        mutating func add(
            _ pending: PendingReplication,
            of key: ObjectKey,
            heldFrom: UInt64,
            obstacle: DeletionGate.Obstacle? = nil
        ) {
            if pending.skipped != nil { self.skipped += 1 }
            if pending.isUnconfirmed { self.unconfirmed += 1 }
            if pending.compares, pending.first == 0 { self.comparing += 1 }
            guard pending.hasWork else { return }
            if pending.problem != nil {
                self.failed += 1
                self.firstFailed = self.firstFailed ?? key
            } else {
                self.waiting += 1
                if !pending.hasVersions, pending.edited == nil, let barrier = pending.barrier,
                    barrier.microseconds >= heldFrom || obstacle == .failedCopy
                {
                    self.held += 1
                }
                if obstacle == .copy || obstacle == .failedCopy { self.awaitingCopies += 1 }
                if obstacle == .gaps { self.awaitingGaps += 1 }
                assert(
                    max(self.held, self.awaitingCopies + self.awaitingGaps) <= self.waiting,
                    "Only a waiting key is held."
                )
            }
            guard pending.problem ?? .refused == .refused else { return }
            self.bytes &+= pending.bytes
            self.oldest = min(self.oldest ?? pending.time, pending.time)
        }

        func adding(_ other: Count) -> Count {
            var sum = self
            sum.waiting += other.waiting
            sum.held += other.held
            sum.awaitingCopies += other.awaitingCopies
            sum.awaitingGaps += other.awaitingGaps
            sum.failed += other.failed
            sum.skipped += other.skipped
            sum.firstFailed = self.firstFailed ?? other.firstFailed
            sum.unreadable = self.unreadable ?? other.unreadable
            sum.unconfirmed += other.unconfirmed
            sum.comparing += other.comparing
            sum.bytes &+= other.bytes
            sum.oldest = [self.oldest, other.oldest].compactMap(\.self).min()
            return sum
        }
    }

    package let bucket: BucketName
    package let rules: ReplicationSettings
    /// The totals of the bucket's pending replications; nil until the sender has listed them.
    package var count: Count?
    /// The progress of the resync; nil until the sender has read it.
    package var resync: ResyncProgress?
    /// The progress of the rounds, each of which creates one recovery point at the target.
    ///
    /// The value is nil if the replication creates no recovery points, or if the sending node has not read this state
    /// yet.
    package var rounds: RoundState?
    /// Why there is no newer recovery point.
    package var pointObstacle: String?
    /// When the target has last passed a probe; nil if it has passed none since the sender started.
    package var contact: HybridTime?
    /// Why nothing is sent, or why the resync makes no progress.
    package var error: String?

    init(of bucket: BucketName, by rules: ReplicationSettings) {
        self.bucket = bucket
        self.rules = rules
    }
}
