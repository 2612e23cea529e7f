package import Content
import Logging
import Manifests
import MetadataClient
package import ObjectStore
import PeerProtocol
import Placement
package import Runtime
package import StoreModel

/// Lifecycle rules: deletes versions and uploads that the rules of their bucket expire.
///
/// Problem: millions of keys have to be judged each day, while clients write to them and change the rules. Idea: each
/// node reads its own rows to find candidates among the keys of its share (``Redundancy/share(of:)``). The change
/// itself then decides what is due (``ExpireChange``), so nodes may repeat it.
///
/// Invariant: a version is deleted only if the rules in force expire it as it is at that change. A single wrong
/// clock makes nothing expire more than a minute early.
///
/// Source: docs/protocol/content.md, "Lifecycle rules".
package final class LifecycleExpiration: MaintenancePart {
    /// Checks a day whether a pass is due: a node that was down, or a pass that failed, is at most an hour late.
    private static let checksPerDay: UInt64 = 24

    /// How long the result of a probe of the nodes is used.
    private static let probeAge = Duration.seconds(30)

    /// Changes of one key in one pass: for 20 million versions.
    private static let changesMax = 100_000

    /// Changes of one key in a row that remove nothing because its record is full.
    private static let refusalsMax = 3

    /// How far the local clock may be ahead of the majority's and still count.
    ///
    /// A pass begins at the local midnight. By the majority's time, a moment earlier, nothing would be due yet.
    private static let leadMicrosecondsMax: UInt64 = 60_000_000

    /// A pass in progress.
    private struct Pass {
        var summary = LifecycleSummary()
        var probe: (share: Set<PartitionID>, time: MonotonicInstant)?
    }

    let context: MaintenanceContext

    private let redundancy: RedundancyMonitor

    init(_ context: MaintenanceContext, redundancy: RedundancyMonitor) {
        self.context = context
        self.redundancy = redundancy
    }

    package var lifecycleDay: LifecycleDay {
        LifecycleDay(microseconds: max(1, self.settings.lifecycleDay.wholeMicroseconds))
    }

    /// Runs one pass at the beginning of each day.
    ///
    /// After a start the first pass comes at most an hour later. A pass with failures is repeated the same day.
    package var worker: any Worker { DailyWorker(lifecycle: self) }

    private struct DailyWorker: Worker {
        let name = "expire-objects"
        let lifecycle: LifecycleExpiration
        /// The day of the last pass, unless that pass had failures.
        var completedDay: UInt64?

        private var now: UInt64 { self.lifecycle.environment.time.wallMicroseconds }

        /// The time until the next check, or until the day ends.
        var firstPause: Duration {
            let day = self.lifecycle.lifecycleDay.microseconds
            return .microseconds(min(day - self.now % day, max(1, day / checksPerDay)))
        }

        mutating func step() async -> NextStep {
            let today = self.lifecycle.lifecycleDay.number(at: self.now)
            guard today != self.completedDay else { return .after(self.firstPause) }
            let summary = await self.lifecycle.expire()
            self.completedDay = summary.failures == 0 ? today : nil
            return NextStep(after: self.firstPause, failure: summary.failure)
        }
    }

    /// One pass over this node's share of all buckets that have rules.
    package func expire() async -> LifecycleSummary {
        let start = self.environment.time.now
        var pass = Pass()
        do throws(ClusterError) {
            let (buckets, skipped) = try await self.metadata.listing().readableBuckets(keeping: [.lifecycle])
            for (name, bucket) in buckets {
                guard bucket.settings[.lifecycle] != nil else { continue }
                await self.scanBucket(name, id: bucket.id, into: &pass) {
                    .forLifecycle(bucket.id, prefix: $0)
                }
                await self.scanBucket(name, id: bucket.id, into: &pass) {
                    .uploads(bucket.id, prefix: UploadRowName.shifted($0), delimiter: nil)
                }
            }
            if let skipped { throw skipped }
        } catch { self.recordFailure("\(error)", of: "the list of buckets", into: &pass) }
        let seconds = self.environment.time.now.elapsed(since: start) / .seconds(1)
        self.instruments.record(pass.summary, seconds: seconds)
        self.log(pass.summary, seconds: Int(seconds))
        return pass.summary
    }

    private func log(_ summary: LifecycleSummary, seconds: Int) {
        guard summary.checked + summary.failures > 0 else { return }
        self.logger.info(
            summary.failures == 0 ? "lifecycle rules applied" : "lifecycle rules applied in part: trying again later",
            metadata: [
                "seconds": "\(seconds)",
                "objects.checked": "\(summary.checked)",
                "objects.expired": "\(summary.objects)",
                "versions.expired": "\(summary.versions)",
                "uploads.aborted": "\(summary.uploads)",
                "failures": "\(summary.failures)",
            ]
        )
    }

    private func recordFailure(_ error: String, of subject: String, into pass: inout Pass) {
        pass.summary.failure = WorkFailure(at: subject, reason: error)
        pass.summary.failures += 1
        self.logger.debug("lifecycle rules postponed", metadata: ["subject": "\(subject)", "error": "\(error)"])
    }
}

// MARK: - Own rows

extension LifecycleExpiration {
    /// Expires what is due among the local rows of one bucket, page by page.
    ///
    /// Reads the bucket before each page: its rules may have changed.
    private func scanBucket(
        _ name: BucketName,
        id: BucketID,
        into pass: inout Pass,
        rows subject: ([UInt8]) -> ScanRequest.Subject
    ) async {
        var after: [UInt8]?
        repeat {
            let bucket: BucketRecord
            do throws(ClusterError) { bucket = try await self.metadata.bucketRecord(name) } catch {
                if error.code != .bucketNotFound {
                    self.recordFailure("\(error)", of: "bucket \(name)", into: &pass)
                }
                return
            }
            guard bucket.id == id, bucket.state == .active, bucket.settings[.lifecycle] != nil,
                !bucket.settings.isImporting
            else { return }
            guard let rules = bucket.settings.lifecycle else {
                // Reported once, with the objects.
                guard case .forLifecycle = subject([]) else { return }
                self.recordFailure("its rules cannot be decoded", of: "bucket \(name)", into: &pass)
                self.logger.warning("lifecycle rules not readable: set them again", metadata: ["bucket": "\(name)"])
                return
            }
            guard let prefix = rules.commonPrefix else { return }
            let scan = ScanRequest(
                subject(prefix),
                after: after,
                limit: min(self.settings.lifecycleRows, Limit.scanRows)
            )
            guard let page = await self.ownRows(scan) else {
                pass.summary.failures += 1
                return
            }
            let due = await self.dueKeys(in: page, of: bucket, by: rules, &pass)
            await self.expireKeys(due, in: name, as: bucket, into: &pass)
            after = page.next
            if after != nil { await self.environment.time.sleep(for: self.settings.lifecyclePause) }
        } while after != nil && !Task.isCancelled
    }

    /// The keys of a page that this node is responsible for and that have something to expire.
    private func dueKeys(
        in page: ScanPage,
        of bucket: BucketRecord,
        by rules: LifecycleRules,
        _ pass: inout Pass
    ) async -> [RegisterKey] {
        guard !page.rows.isEmpty else { return [] }
        let share = await self.share(&pass)
        let clock: LifecycleClock
        do throws(ClusterError) { clock = try await self.lifecycleClock(in: bucket) } catch {
            self.recordFailure("\(error)", of: "the time", into: &pass)
            return []
        }
        // The next pass, an hour later, judges the versions that have a retention.
        if bucket.settings.hasObjectLock, clock.authority.now == nil { pass.summary.failures += 1 }
        var due: [RegisterKey] = []
        for row in page.rows where share.contains(row.key.partition) {
            if case .upload(_, let key, let id) = row.key, row.content != .deleted {
                pass.summary.checked += 1
                if rules.aborts(key, initiated: id.time, at: clock) { due.append(row.key) }
            }
            if row.content == .corrupt {
                self.recordFailure(
                    RecordReporter.undecodableText,
                    of: self.metadata.records.name(of: row.key),
                    into: &pass
                )
            }
            guard case .object(_, let key) = row.key, case .live(let body) = row.content,
                let record = try? ObjectRecord(decoding: body)
            else { continue }
            pass.summary.checked += 1
            if !rules.dueEntries(in: record, of: key, at: clock).isEmpty { due.append(row.key) }
        }
        return due
    }

    private func share(_ pass: inout Pass) async -> Set<PartitionID> {
        let now = self.environment.time.now
        if let probe = pass.probe, now.elapsed(since: probe.time) < Self.probeAge {
            return probe.share
        }
        let share = await self.redundancy.check()?.share(of: self.local.id) ?? []
        pass.probe = (share, now)
        return share
    }

    /// The time for the rules, with the confirmed time for retentions.
    private func lifecycleClock(in bucket: BucketRecord) async throws(ClusterError) -> LifecycleClock {
        var clock = try await self.lifecycleClock()
        clock.authority = await self.metadata.lockAuthority(in: bucket)
        #if INJECTED_BUGS
        if self.settings.injects(.expiryIgnoresRetention) { clock.authority.now = .max }
        #endif
        return clock
    }

    /// The local time, or that of the majority if the local clock is ahead of it by more than ``leadMicrosecondsMax``.
    ///
    /// - Throws: `timeUnconfirmed`.
    private func lifecycleClock() async throws(ClusterError) -> LifecycleClock {
        let confirmed = try await self.metadata.confirmedTime().microseconds
        let own = self.environment.time.wallMicroseconds
        let now = own > confirmed.upperBound + Self.leadMicrosecondsMax ? confirmed.lowerBound : own
        return LifecycleClock(now: HybridTime(microseconds: now), day: self.lifecycleDay)
    }
}

// MARK: - Changes

extension LifecycleExpiration {
    private func expireKeys(
        _ due: [RegisterKey],
        in bucket: BucketName,
        as record: BucketRecord,
        into pass: inout Pass
    ) async {
        let outcomes = await self.metadata.inBatches(due) { key in
            await outcome { () throws(ClusterError) -> ExpireChange.Outcome in
                switch key {
                case .object(_, let object):
                    try await self.expire(ObjectName(bucket, object), in: record)
                case .upload(_, let object, let id):
                    try await self.abort(id, of: ObjectName(bucket, object))
                default: ExpireChange.Outcome()
                }
            }
        }
        for (key, result) in outcomes {
            do throws(ClusterError) {
                let outcome = try result.get()
                pass.summary.objects += outcome.objects
                pass.summary.versions += outcome.versions
                pass.summary.uploads += outcome.uploads
                if let refusal = outcome.refusal { throw ClusterError(refusal) }
            } catch {
                // Tomorrow's pass judges what the rollback has made of the key.
                if error.code == .rollbackInProgress { continue }
                self.recordFailure("\(error)", of: self.metadata.records.name(of: key), into: &pass)
            }
        }
        pass.summary.parallelMax = max(pass.summary.parallelMax, min(due.count, RequestBatcher.requestsMax))
    }

    /// Deletes what the present rules of its bucket expire of one key.
    ///
    /// The change has the generation of the bucket that has these rules: replicas refuse it once others are in force.
    ///
    /// `bucket` spares the first read of the bucket.
    package func expire(
        _ name: ObjectName,
        in bucket: BucketRecord? = nil
    ) async throws(ClusterError) -> ExpireChange.Outcome {
        var total = ExpireChange.Outcome()
        #if INJECTED_BUGS
        if self.settings.injects(.expiryTrustsScan) {
            let (target, promised) = try await self.metadata.prepare(name, in: bucket)
            let change = DeleteChange(condition: .none, now: self.metadata.ballots.now())
            _ = try await self.metadata.change(target, change, WriteTerms(promised: promised))
            return total
        }
        #endif
        var refusals = 0
        var bucket = bucket
        for _ in 0..<Self.changesMax {
            let (target, promised) = try await self.metadata.prepare(name, in: bucket.take())
            let outcome = try await self.expireOnce(target, promised: promised, from: total.next ?? 0)
            total.next = outcome.next ?? total.next
            assert(outcome.objects <= 1, "One change expires at most one current version.")
            total.objects += outcome.objects
            total.versions += outcome.versions

            total.refusal = outcome.refusal
            let isRefused = outcome.refusal != nil
            refusals = isRefused && outcome.isEmpty ? refusals + 1 : 0
            guard outcome.isMoreDue || isRefused, refusals < Self.refusalsMax, !Task.isCancelled else { break }
            if isRefused { await self.metadata.makeRoom(at: target) }
        }
        return total
    }

    private func abort(_ id: UploadID, of name: ObjectName) async throws(ClusterError) -> ExpireChange.Outcome {
        let target = ObjectLocation(name: name, bucket: try await self.metadata.writableBucket(name.bucket))
        let clock = try await self.lifecycleClock()
        let isAborted = try await self.metadata.uploads.abort(id, of: target) { bucket in
            bucket.settings.lifecycle?.aborts(name.key, initiated: id.time, at: clock) ?? false
        }
        var outcome = ExpireChange.Outcome()
        outcome.uploads = isAborted ? 1 : 0
        return outcome
    }

    private func expireOnce(
        _ target: ObjectLocation,
        promised: SharedBallot?,
        from start: UInt64
    ) async throws(ClusterError) -> ExpireChange.Outcome {
        let id = self.metadata.newVersion()
        let clock = try await self.lifecycleClock(in: target.bucket)
        var terms = WriteTerms(promised: promised)
        terms.needsNoTicket = true
        return try await self.manifests.archive.change(target, terms) { bucket in
            let marker = Version(
                marker: id,
                isNull: bucket.settings.versioning == .suspended,
                modified: self.metadata.ballots.now(),
                access: ACL(owner: bucket.settings.access.owner)
            )
            var change = ExpireChange(
                target.name.key,
                by: bucket.settings.lifecycle ?? LifecycleRules([]),
                at: clock,
                behind: bucket.settings.versioning == .never ? nil : marker
            )
            change.start = start
            change.sparesCurrent = bucket.settings.takesOnlyRemoteCopies
            change.sparesUnsent = bucket.settings.replication?.rule(for: target.name.key) != nil
            #if INJECTED_BUGS
            if self.metadata.settings.injects(.unsentVersionExpires) { change.sparesUnsent = false }
            #endif
            return change
        }
    }
}
