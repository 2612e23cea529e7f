import Logging
import MetadataClient
import ObjectStore
import PeerProtocol
import Runtime
import StoreModel
import Synchronization

/// The connection from one bucket to its target, valid for as long as the bucket keeps its current rules.
///
/// It is a circuit breaker: after each failure a probe decides whether the target is down, so that all keys wait, or
/// has refused only one key.
final class TargetLink: Sendable {
    let name: BucketName
    let rules: ReplicationSettings
    let replicator: Replicator
    let id: BucketID
    private let throttle: UploadThrottle?
    private let logsOutages: Bool
    private let lastContact = Mutex<HybridTime?>(nil)
    private let downSince = Mutex<MonotonicInstant?>(nil)
    private let sent = Mutex<(created: ObjectKey?, replaced: ObjectKey?)>((nil, nil))
    private let stopped = Atomic(false)
    private let probing = AsyncMutex()
    private let probe = Mutex<(result: Result<any TargetStore, any Error>, at: MonotonicInstant)?>(nil)

    init(
        of name: BucketName,
        id: BucketID,
        by rules: ReplicationSettings,
        replicator: Replicator,
        logsOutages: Bool = true
    ) {
        self.name = name
        self.id = id
        self.rules = rules
        self.replicator = replicator
        self.logsOutages = logsOutages
        self.throttle = BandwidthLimit(bytesPerSecond: rules.bytesPerSecond, time: replicator.metadata.environment.time)
            .map(UploadThrottle.init)
    }

    var metadata: MetadataClient { self.replicator.metadata }
    var time: any TimeSource { self.metadata.environment.time }
    var interval: Duration { self.replicator.settings.interval }
    var wallTime: HybridTime { HybridTime(microseconds: self.time.wallMicroseconds) }
    /// The time at which the target last passed a probe; nil if it never has.
    var contact: HybridTime? { self.lastContact.withLock { $0 } }
    var isStopped: Bool { self.stopped.load(ordering: .relaxed) }

    func stop() { self.stopped.store(true, ordering: .relaxed) }

    /// For how long all probes of the target have failed.
    var outage: Duration { self.downSince.withLock { $0 }.map(self.time.now.elapsed) ?? .zero }

    /// The last key whose transfer created a remote copy at the target, and the last key whose transfer replaced one.
    ///
    /// ``BucketResync`` looks these keys up at the target from time to time, to notice a target that has lost recently
    /// sent objects.
    var witnesses: [ObjectKey] {
        self.sent.withLock { [$0.created, $0.replaced].compactMap(\.self) }
    }

    func recordArrival(of key: ObjectKey, isNew: Bool) {
        self.sent.withLock { if isNew { $0.created = key } else { $0.replaced = key } }
    }

    /// The error of the last probe of the target; nil if that probe has succeeded.
    var error: String? {
        guard case .failure(let error)? = self.probe.withLock({ $0?.result }) else { return nil }
        return "\(error)"
    }

    /// The bucket's record, from the cache unless `isFresh`.
    ///
    /// - Throws: as ``check(_:)``, or the error of the read.
    func bucket(isFresh: Bool = false) async throws(ClusterError) -> BucketRecord {
        if !isFresh, let cached = self.metadata.freshCachedBucket(of: self.name) {
            return try self.check(cached)
        }
        return try self.check(try await self.metadata.bucket(withID: self.id))
    }

    /// Whether a pending replication may be sent in the ordinary way during this phase of a round, which is the process
    /// that creates one recovery point.
    ///
    /// In the phase `flowing` all may be sent. In `draining` only versions and edits of keys that have not changed
    /// since the round's snapshot may be sent, and in the other phases none. See `RoundPhase.admits(_:)`.
    func admits(_ pending: PendingReplication, in phase: RoundPhase) -> Bool {
        #if INJECTED_BUGS
        if case .draining = phase, self.metadata.settings.injects(.roundSendsNewerChange) {
            return true
        }
        #endif
        return phase.admits(pending)
    }

    /// Returns the bucket if it still has the replication rules of this link.
    ///
    /// Otherwise the function stops the link and throws `cancelled`.
    @discardableResult
    func check(_ bucket: BucketRecord?) throws(ClusterError) -> BucketRecord {
        guard let bucket, bucket.id == self.id, bucket.settings.replication == self.rules, !self.isStopped else {
            self.stop()
            throw ClusterError(.cancelled)
        }
        return bucket
    }

    /// Returns the target store once it has passed a recent probe.
    ///
    /// That probe must have begun after `failure`, the time at which a request last failed.
    @discardableResult
    func store(after failure: MonotonicInstant = .zero) async throws -> any TargetStore {
        await self.probing.acquire()
        defer { self.probing.release() }
        let now = self.time.now
        let wasDown = self.error != nil
        if let (result, time) = self.probe.withLock({ $0 }), wasDown || time >= failure,
            now.elapsed(since: time) < self.interval * (wasDown ? 4 : 20)
        {
            return try result.get()
        }
        do {
            let store = try await self.replicator.open(self.rules.target, throttle: self.throttle)
            self.lastContact.withLock { $0 = self.wallTime }
            self.downSince.withLock { $0 = nil }
            self.probe.withLock { $0 = (.success(store), now) }
            if wasDown {
                self.replicator.logger.info("the target works again", metadata: ["bucket": "\(self.name)"])
            }
            return store
        } catch {
            self.probe.withLock { $0 = (.failure(error), self.time.now) }
            self.downSince.withLock { $0 = $0 ?? now }
            if !wasDown, !self.isStopped, self.logsOutages {
                self.replicator.logger.warning(
                    "replication waits for its target",
                    metadata: ["bucket": "\(self.name)", "error": "\(error)"]
                )
            }
            throw error
        }
    }
}
