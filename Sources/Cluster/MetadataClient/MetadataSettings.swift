package import Encryption
import StoreModel

#if INJECTED_BUGS
package import Runtime
#endif

/// Timeouts and bounds of the metadata client, with defaults for production.
package struct MetadataSettings: Sendable {
    /// Timeout of a request to one replica, for a register or a page of rows.
    package var registerTimeout: Duration = .seconds(2)
    /// Least hedge delay of reads: a read requests a majority first, and the others after this.
    ///
    /// It is several times the duration of a reply under load. A read also waits for at least two of the round trips
    /// that were measured to that majority.
    package var readHedgeDelay: Duration = .milliseconds(15)
    /// A contended change fails after this: 503 SlowDown.
    package var changeDeadline: Duration = .seconds(10)
    /// Longest time for a page of a listing that has no entry yet, because all keys so far are deleted.
    ///
    /// Then the page ends empty, with the start of the next one. Clients wait for 30 s or more.
    package var emptyPageTimeout: Duration = .seconds(20)
    /// Age up to which a cached bucket serves reads of objects, puts of short content and copies by reference without a
    /// read of the bucket; zero reads the bucket each time.
    package var bucketCacheAge: Duration = .seconds(1)
    /// Attempts that a change loses to other coordinators before it is forwarded to the register's affinity node; 0
    /// forwards every change.
    ///
    /// A slow attempt counts as six.
    package var forwardAfter = 6
    /// Registers that are erased, repaired or read at the same time by one task.
    package var parallelRepairs = 16
    /// Segment lists of this size or more are detached: replicas that have them get their names.
    package var detachedListBytes = Limit.detachedListBytes
    /// Age at which the row of a tombstone is erased.
    ///
    /// For half as long, and at most 60 s, a missing row proves that an operation had no effect. An age below twice
    /// ``changeDeadline`` is safe, but makes more outcomes unknown.
    package var tombstoneAge: Duration = .seconds(600)
    /// The cluster keys at the start of the node; none by default.
    package var clusterKeys = ClusterKeys()
    /// Whether objects are encrypted even if neither their request nor their bucket asks for it.
    package var encryptsAll = false
    #if INJECTED_BUGS
    package var injectedBugs: Set<InjectedBug> = []
    #endif

    package init() {}
}

#if INJECTED_BUGS
extension MetadataSettings: InjectsBugs {}
#endif
