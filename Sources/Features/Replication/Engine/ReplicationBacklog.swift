package import StoreModel

/// What the target of a bucket lacks.
package struct ReplicationBacklog: Sendable {
    /// The sum of some notes; only those that the target may still take have bytes and an age.
    package struct Count: Sendable {
        /// The keys that have work and no problem.
        package private(set) var waiting = 0
        /// Those of them whose deletion waits for a write that has failed.
        package private(set) var held = 0
        /// Those whose deletion waits for a copy in another bucket; only the sender knows them.
        package private(set) var awaitingCopies = 0
        /// Those whose deletion has long waited for a chain of gaps; likewise.
        package private(set) var awaitingGaps = 0
        package private(set) var failed = 0
        /// The keys with versions that an operator has given up.
        package private(set) var skipped = 0
        /// The first of the failed keys.
        package private(set) var firstFailed: ObjectKey?
        /// The keys that may have changed since the newest recovery point.
        package private(set) var unconfirmed = 0
        /// The keys that a comparison has found, and that have not arrived.
        package private(set) var comparing = 0
        package private(set) var bytes: UInt64 = 0
        package private(set) var oldest: HybridTime?
        /// The first key whose record cannot be read; no other field counts it.
        var unreadable: ObjectKey?

        /// Why the count may be too low; nil if all records were read.
        package var error: String? { self.unreadable.map(Self.error(ofUnreadable:)) }

        static func error(ofUnreadable key: ObjectKey) -> String {
            "the record of the key \(key.description.debugDescription) cannot be read, so deletions wait"
        }

        package init() {}

        /// `heldFrom` is that of the bucket's `DeletionOrder`.
        mutating func add(
            _ note: PendingReplication,
            of key: ObjectKey,
            heldFrom: UInt64,
            obstacle: DeletionGate.Obstacle? = nil
        ) {
            if note.skipped != nil { self.skipped += 1 }
            if note.isUnconfirmed { self.unconfirmed += 1 }
            if note.compares, note.first == 0 { self.comparing += 1 }
            guard note.hasWork else { return }
            if note.problem != nil {
                self.failed += 1
                self.firstFailed = self.firstFailed ?? key
            } else {
                self.waiting += 1
                if !note.hasVersions, note.edited == nil, let barrier = note.barrier,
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
            guard note.problem ?? .refused == .refused else { return }
            self.bytes &+= note.bytes
            self.oldest = min(self.oldest ?? note.time, note.time)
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
    /// Nil until the notes have been listed.
    package var count: Count?
    /// Nil until the sender has read it.
    package var comparison: ComparisonProgress?
    /// Nil without recovery points, and until the sender has read it.
    package var rounds: RoundState?
    /// Why there is no newer recovery point.
    package var pointObstacle: String?
    /// When the target has last passed a probe; nil if it never has since the sender's start.
    package var contact: HybridTime?
    /// Why nothing is sent, or why the comparison stands still.
    package var error: String?

    init(of bucket: BucketName, by rules: ReplicationSettings) {
        self.bucket = bucket
        self.rules = rules
    }
}
