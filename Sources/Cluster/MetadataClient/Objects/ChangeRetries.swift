import ObjectStore
import Runtime
import StoreModel

/// Progress of one change of an object or a part through its retries.
///
/// The change is built anew for each retry, from the bucket as it is then.
struct ChangeRetries {
    /// Retries after a pending rename was ended.
    private static let renamesMax = 10
    /// Retries after revisions were pruned from a full record.
    private static let prunesMax = 3
    /// Pauses for room in a full outbox, which take 3.3 seconds together.
    private static let outboxPausesMax = 11

    let location: ObjectLocation
    /// The bucket whose generation the next accept carries.
    private(set) var bucket: BucketRecord
    private(set) var terms: WriteTerms
    /// Whether the change has yielded to competing coordinators.
    ///
    /// It is then forwarded, or proposed again without the option to yield.
    private(set) var hasYielded = false
    /// Start time of the change, from which ``MetadataSettings/changeDeadline`` is measured.
    private(set) var began: MonotonicInstant
    private var fences = 0
    private var prunes = 0
    private var outboxPauses = 0
    private(set) var renames = 0

    init(_ location: ObjectLocation, _ terms: WriteTerms, at now: MonotonicInstant) {
        self.location = location
        self.bucket = location.bucket
        self.terms = terms
        self.terms.generation = location.bucket.generation
        if let job = location.job { self.terms.beforeAccept = { try await job.confirm() } }
        self.began = now
        if self.needsPermissions { self.terms.isAbandoned = location.name.bucket.isAbandoned }
    }

    /// Whether each attempt confirms the permissions of the request (rule AUTH-3).
    ///
    /// A write by a live import serves all clients. The register of an upload is also changed to clean up, so the
    /// creation and the abort of an upload confirm their permissions themselves.
    var needsPermissions: Bool {
        if case .upload = self.location.key { false } else { !self.terms.keepsImportState }
    }

    /// Sets the options of the next proposal of a change that can be forwarded.
    mutating func propose(within deadline: Duration, mayYield: Bool) {
        self.terms.deadline = deadline
        self.terms.mayYield = mayYield && !self.hasYielded
    }

    mutating func yielded() {
        self.terms.promised = nil
        self.hasYielded = true
    }

    /// Starts again with the bucket's new generation.
    mutating func fenced(_ bucket: BucketRecord, at now: MonotonicInstant) throws(ClusterError) {
        self.fences += 1
        guard self.fences < MetadataClient.fencesMax else { throw ClusterError(.busy) }
        // The request has not asked the source of a live import that has begun meanwhile (rule UP-3).
        guard self.bucket.settings.readsThrough || !bucket.settings.readsThrough else {
            throw ClusterError(.busy, "a live import has begun")
        }
        self.bucket = bucket
        self.restart(at: now)
    }

    /// Starts again after the record has been pruned, by this record of the bucket.
    mutating func pruned(by bucket: BucketRecord, at now: MonotonicInstant) throws(ClusterError) {
        self.prunes += 1
        guard self.prunes < Self.prunesMax else {
            throw ClusterError(.tooManyVersions, "snapshots keep too much of this key: delete some")
        }
        self.bucket = bucket
        self.restart(at: now)
    }

    /// Starts again after a pending rename has ended.
    mutating func renameEnded(at now: MonotonicInstant) throws(ClusterError) {
        self.renames += 1
        guard self.renames < Self.renamesMax else {
            throw ClusterError(.busy, facts: ["renames": "\(self.renames)"])
        }
        self.fences = 0
        self.restart(at: now)
    }

    /// The time for which the change waits after it has found its outbox full (backpressure).
    mutating func pauseForOutbox() throws(ClusterError) -> Duration {
        self.outboxPauses += 1
        guard self.outboxPauses <= Self.outboxPausesMax else {
            throw ClusterError(.busy, cause: OutboxFull())
        }
        return .milliseconds(50) * self.outboxPauses
    }

    mutating func restart(at now: MonotonicInstant) {
        self.terms.generation = self.bucket.generation
        self.terms.promised = nil
        self.hasYielded = false
        self.began = now
    }
}
