/// How far the rounds of a bucket that sends recovery points have come: the bytes of a document.
///
///     epoch | confirmed generation u64? | is resting u8 | time of the point u64?
///     | requested u64 | answered u64
///
///     flowing ─► draining ─► confirming ─► resting ─► closed ─► flowing …
///        ▲          │             └──────────────────────▲
///        └──────────┘
///
/// Source: docs/protocol/replication.md, "A round".
package struct RoundState: Hashable, Sendable, BinaryRecord {
    /// The epoch that the target is known to have begun.
    package private(set) var epoch: Epoch
    /// The ``Snapshot/generation`` that is the goal of an odd epoch, until its round ends.
    package private(set) var goal: UInt64?
    /// Whether the odd epoch has ended with a point.
    package private(set) var isResting = false
    /// The last time at which the bucket is known to have had the state of the newest point.
    package var pointTime: HybridTime?
    /// Counts the requests for a point.
    package var requested: UInt64 = 0
    /// A point has all writes from before the requests up to this number.
    package private(set) var answered: UInt64 = 0

    fileprivate init(of rules: ReplicationSettings) {
        self.epoch = Epoch(incarnation: rules.incarnation, number: 1)
    }

    /// Whether the target has never begun an epoch of this incarnation, as far as is known.
    package var isNew: Bool { self.epoch.number == 1 }

    /// Enters the next epoch; an odd one with the snapshot that the target is to equal, if any.
    package mutating func advance(to goal: UInt64? = nil) {
        self.epoch = self.epoch.next
        assert(goal == nil || self.epoch.isOdd, "Only an odd epoch has a goal.")
        self.goal = goal
        self.isResting = false
    }

    /// Ends the round or the rest; only then may the target begin the next even epoch.
    package mutating func close() {
        self.goal = nil
        self.isResting = false
    }

    /// Stops all writes, so that an even epoch is the next one.
    package mutating func leaveEpoch() {
        if !self.epoch.isOdd { self.advance() }
        self.close()
    }

    /// Records that the target has a point of this epoch with the bucket's state at `time`.
    package mutating func rest(at time: HybridTime, answering request: UInt64) {
        assert(self.epoch.isOdd, "Points are taken in odd epochs.")
        self.goal = nil
        self.isResting = true
        self.pointTime = time
        self.answered = max(self.answered, request)
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.epoch = try Epoch(from: &reader)
        self.goal = try reader.readOptional()
        self.isResting = try reader.readBool()
        self.pointTime = try reader.readOptional()
        self.requested = try reader.read()
        self.answered = try reader.read()
    }

    package func encode(into writer: inout ByteWriter) {
        self.epoch.encode(into: &writer)
        writer.writeOptional(self.goal)
        writer.write(self.isResting)
        writer.writeOptional(self.pointTime)
        writer.write(self.requested)
        writer.write(self.answered)
    }
}

/// What the sender of a bucket with recovery points may send.
package enum RoundPhase: Hashable, Sendable {
    /// Every change.
    case flowing
    /// Only the versions of the keys that have not changed since this snapshot.
    case draining(Snapshot)
    /// Only what makes a key equal to this snapshot.
    case confirming(Snapshot)
    /// Nothing: the target equals its newest point.
    case resting
    /// Nothing, until the target has begun the next epoch.
    case closed

    /// Whether the ordinary steps of a pending replication may be executed (rule POINT-5).
    package func admits(_ pending: PendingReplication) -> Bool {
        switch self {
        case .flowing: true
        case .draining(let snapshot):
            pending.generation <= snapshot.generation && (pending.hasVersions || pending.edited != nil)
        case .confirming, .resting, .closed: false
        }
    }
}

extension BucketSettings {
    /// The state for these rules; that of earlier ones does not count.
    package func rounds(of rules: ReplicationSettings) -> RoundState {
        if let stored = self[.rounds].flatMap({ try? RoundState(decoding: $0) }),
            stored.epoch.incarnation == rules.incarnation
        {
            return stored
        }
        return RoundState(of: rules)
    }
}

extension BucketRecord {
    /// The snapshot of the open round, sealed or not.
    package var round: Snapshot? { self.snapshots.first(where: \.isRound) }

    /// It is always `flowing` without recovery points.
    package func phase(of rules: ReplicationSettings) -> RoundPhase {
        guard rules.hasPoints else { return .flowing }
        let state = self.settings.rounds(of: rules)
        guard state.epoch.isOdd else { return self.round.map { .draining($0) } ?? .flowing }
        if let round = self.round, round.generation == state.goal { return .confirming(round) }
        return state.isResting ? .resting : .closed
    }

    /// Deletes the snapshot of the open round, if there is one.
    package mutating func removeRound() {
        guard let index = self.snapshots.firstIndex(where: \.isRound) else { return }
        self.snapshots.remove(at: index)
        self.deletedSnapshots &+= 1
    }
}
