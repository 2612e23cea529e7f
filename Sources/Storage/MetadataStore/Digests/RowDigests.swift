import Runtime
import StoreModel
import Synchronization

/// Digests of the partitions that anti-entropy has requested so far; 16 KiB each.
final class RowDigests: Sendable {
    private struct Change {
        let partition: PartitionID
        let before: Ballot
    }

    private struct State {
        var partitions: [PartitionID: PartitionDigest] = [:]
        /// Changes in flight by index key, at most ``RowLocks/count``.
        var inFlight: [[UInt8]: Change] = [:]
    }

    private let state = Mutex(State())
    /// Serializes the building of digests.
    let lock = AsyncMutex()

    /// Announces a change of a row; ``end(_:in:after:)`` must follow.
    func begin(_ key: [UInt8], in partition: PartitionID, before: Ballot) {
        self.state.withLock {
            $0.inFlight[key] = Change(partition: partition, before: before)
        }
    }

    /// Ends a change; `after` is the row's accepted ballot now.
    func end(_ key: [UInt8], in partition: PartitionID, after: Ballot) {
        self.state.withLock { state in
            guard let change = state.inFlight.removeValue(forKey: key) else {
                preconditionFailure("No change was begun for this key.")
            }
            state.partitions[partition]?.changed(key, from: change.before, to: after)
        }
    }

    /// The digest of a partition, complete or not; nil before ``reset(_:)``.
    subscript(_ partition: PartitionID) -> PartitionDigest? {
        self.state.withLock { $0.partitions[partition] }
    }

    /// Replaces a digest; by default by an empty one that is to be built.
    func reset(_ partition: PartitionID, to digest: PartitionDigest = PartitionDigest()) {
        self.state.withLock { $0.partitions[partition] = digest }
    }

    /// Removes a digest that may be wrong; the next request builds it again.
    func invalidate(_ partition: PartitionID) {
        self.state.withLock { $0.partitions[partition] = nil }
    }

    /// Adds a page of the index to the digest.
    ///
    /// - Returns: false if the digest has been invalidated meanwhile.
    func count(_ page: [(key: [UInt8], accepted: Ballot)], isLast: Bool, in partition: PartitionID) -> Bool {
        self.state.withLock { state in
            let inFlight = state.inFlight.filter { $0.value.partition == partition }
            return state.partitions[partition]?.count(page, isLast: isLast, inFlight: inFlight.mapValues(\.before))
                != nil
        }
    }
}
