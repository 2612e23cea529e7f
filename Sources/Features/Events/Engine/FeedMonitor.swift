import ObjectStore
import Runtime
package import StoreModel
import Synchronization

/// Collects this node's counts of waiting events, dead letters and failed deliveries, for the status and the metrics.
package final class FeedMonitor: Sendable {
    /// This node's count of the undelivered events of one subscription.
    ///
    /// So that each event is counted by one node, a node counts only the object keys for which it comes first among the
    /// replicas that are up.
    package struct Backlog: Sendable {
        package let subscription: Subscription
        package var events = 0
        package var oldest: HybridTime?
    }

    /// The dead letters of a subscription in the whole cluster.
    package struct Letters: Sendable {
        package let subscription: Subscription
        package let count: Int
        package let bound: Int
    }

    /// This node's failed deliveries for a subscription, since the subscription last had no waiting event.
    struct Failures {
        let first: MonotonicInstant
        var last: DeliveryFailure
        /// The number of failed deliveries since the last successful one.
        var consecutive = 0
        var failed = MonotonicInstant.zero
        var succeeded: MonotonicInstant?
    }

    private let time: any TimeSource
    private let failuresByID = Mutex<[SubscriptionID: Failures]>([:])
    private let backlogsByBucket = Mutex<[BucketID: [Backlog]]>([:])
    private let counted = Mutex<[Letters]>([])

    init(time: any TimeSource) { self.time = time }

    /// The waiting events that the last scan of each bucket has counted, in no order.
    package var backlogs: [Backlog] { self.backlogsByBucket.withLock { $0.values.flatMap(\.self) } }

    /// The counts of dead letters, for the subscriptions of which this node stores at least one.
    package internal(set) var letters: [Letters] {
        get { self.counted.withLock { $0 } }
        set { self.counted.withLock { $0 = newValue } }
    }

    /// The reason of the last failed delivery; nil once no event is overdue.
    package func error(of id: SubscriptionID) -> String? { self.failures(of: id)?.last.description }

    func failures(of id: SubscriptionID) -> Failures? { self.failuresByID.withLock { $0[id] } }

    /// Records the result of a delivery; a nil `failure` is a success.
    func record(_ failure: DeliveryFailure?, of id: SubscriptionID) {
        self.failuresByID.withLock { all in
            guard let failure else {
                all[id]?.consecutive = 0
                all[id]?.succeeded = self.time.now
                return
            }
            all[id, default: Failures(first: self.time.now, last: failure)].consecutive += 1
            all[id]?.last = failure
            all[id]?.failed = self.time.now
        }
    }

    /// Records the result of a bucket's scan, and forgets the failures of subscriptions that have recovered or ended.
    func record(_ backlogs: [Backlog], of bucket: BucketID, overdue: [SubscriptionID]) {
        self.backlogsByBucket.withLock { $0[bucket] = backlogs }
        self.failuresByID.withLock { all in
            for (id, failures) in all where id.bucket == bucket && !overdue.contains(id) {
                if failures.consecutive == 0 || !backlogs.contains(where: { $0.subscription.id == id }) {
                    all[id] = nil
                }
            }
        }
    }

    /// Forgets the waiting-event counts and delivery failures of every bucket that is not in `buckets`.
    ///
    /// The caller passes the buckets for which this node still stores waiting events.
    func keep(_ buckets: Set<BucketID>) {
        self.backlogsByBucket.withLock { $0 = $0.filter { buckets.contains($0.key) } }
        self.failuresByID.withLock { $0 = $0.filter { buckets.contains($0.key.bucket) } }
    }
}
