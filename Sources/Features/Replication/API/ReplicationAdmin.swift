import AdminAPI
import AdminCore
import Coordinator
import Encryption
import ImportAPI
import MetadataClient
import ObjectStore
import RemotesAPI
import Replication
import Runtime
import S3Client
import S3Gateway
import StoreModel

/// Starts, changes and reports the replication of one bucket.
final class ReplicationAdmin {
    /// How often a change of the rules is tried if the bucket's owner keeps changing them at the same time.
    private static let attemptsMax = 10
    private static let prefixBytesMax = 512

    private let feature: ReplicationFeature
    private let name: BucketName

    init(_ bucket: String, of feature: ReplicationFeature) throws {
        self.feature = feature
        self.name = try NodeAccess.bucketName(bucket, kind: .unknown)
    }

    private var store: Coordinator { self.feature.store }

    static func list(of feature: ReplicationFeature) async throws -> ReplicationList {
        let reported = await Self.reportsOfSenders(of: feature)
        let buckets = try await feature.store.metadata.listing().buckets(keeping: [
            .replication, .resync, .acceptedSource, .objectLock, .pointTarget, .rounds,
        ])
        let roster = try await feature.access.roster()
        let now = feature.store.metadata.ballots.now()
        return ReplicationList(
            replications: buckets.compactMap { name, bucket in
                bucket.settings.replication.map {
                    ReplicationReport(
                        of: name,
                        by: $0,
                        resync: bucket.settings.resync(of: $0),
                        rounds: bucket.settings.rounds(of: $0),
                        counts: reported[name.text],
                        at: now
                    )
                }
            },
            targets: buckets.compactMap { name, bucket in
                let source = bucket.settings.acceptedSource
                guard source != nil || bucket.settings.pointTarget != nil else { return nil }
                let user = source.map { roster.user($0.user).name } ?? ""
                return TargetReport(BucketSummary(name, bucket), user: user, at: now)
            }
        )
    }

    private static func reportsOfSenders(of feature: ReplicationFeature) async -> [String: ReplicationReport] {
        let all = await feature.statuses().flatMap { $0.replications ?? [] }
        return Dictionary(all.map { ($0.bucket, $0) }) { $0.lagSeconds > $1.lagSeconds ? $0 : $1 }
    }

    /// Builds the report of the bucket's replication, with a fresh count of its pending keys.
    ///
    /// If the pending keys fit into one page of a listing, the counts are exact, so a caller can poll until they are 0.
    /// For a longer backlog the report may use the sender's last counts.
    func report() async throws -> ReplicationReport {
        let (bucket, rules) = try await self.read()
        return try await self.report(on: bucket, by: rules)
    }

    private func report(on bucket: BucketRecord, by rules: ReplicationSettings) async throws -> ReplicationReport {
        var report = ReplicationReport(
            of: self.name,
            by: rules,
            resync: bucket.settings.resync(of: rules),
            rounds: bucket.settings.rounds(of: rules),
            counts: await Self.reportsOfSenders(of: self.feature)[self.name.text],
            at: self.store.metadata.ballots.now()
        )
        let sender = report
        let (count, isComplete) = try await self.feature.replicator.count(in: self.name, bucket: bucket, by: rules)
        report.set(count, in: self.store)
        guard !isComplete else { return report }
        if sender.waiting + sender.failed >= count.waiting + count.failed { report = sender }
        report.waiting = max(report.waiting, count.waiting)
        report.failed = max(report.failed, count.failed)
        report.counted = report.waiting + report.failed > 0
        report.error = report.error ?? count.error
        return report
    }

    /// Like ``report()``, but sets `verified` if the backlog is empty and the target confirms that it still has what
    /// was sent.
    ///
    /// For a bucket with recovery points, the first call checks the target, requests a new point, and returns the
    /// request's number in `points.request`. The caller polls with that number as `request`; `verified` is set once the
    /// point exists, unless the target is suspected of having lost objects.
    func verify(request: UInt64? = nil) async throws -> ReplicationReport {
        let (bucket, rules) = try await self.read()
        var report = try await self.report(on: bucket, by: rules)
        if rules.hasPoints {
            let rounds = bucket.settings.rounds(of: rules)
            if let request, request > 0, request <= rounds.requested {
                report.points?.request = request
                report.verified = rounds.answered >= request && report.doubted == nil
                return report
            }
            guard report.state != .paused else { return report }
        } else {
            guard report.state == .active, report.counted, report.waiting == 0 else { return report }
        }
        do {
            guard try await self.feature.replicator.verify(self.name, bucket: bucket, by: rules) else {
                return try await self.report()
            }
            if rules.hasPoints {
                report.points?.request = try await self.feature.replicator.requestPoint(
                    of: self.name,
                    bucket: bucket,
                    by: rules
                )
                return report
            }
            report.verified = true
            report.error = nil
            report.contact = self.store.metadata.environment.time.wallMicroseconds / 1_000_000
        } catch let error as RemoteError {
            report.error = "\(error)"
            report.markIfPromoted()
        } catch let error as ClusterError where error.code == .cancelled {
            // The check was cancelled because the replication rules have just changed. The error is ignored and the
            // report is returned unverified, so the caller asks again.
        }
        return report
    }

    /// Starts or changes the replication.
    ///
    /// `confirm` gets the description of each risk, and throws unless the caller accepts it.
    func start(_ request: ReplicationRequest, confirm: (String) async throws -> Void) async throws -> StartedReplication
    {
        let target = try Self.target(request.target)
        try AdminError.require(
            (1...366 * 86_400).contains(request.resyncSeconds ?? 1),
            "pause between resyncs (valid: 1 second to 366 days)"
        )
        try AdminError.require(
            !(1..<RunRequest.rateMin).contains(request.bytesPerSecond ?? 0),
            "bandwidth (valid: 0 for no limit, or at least 64KiB a second)"
        )
        try AdminError.require(
            ReplicationSettings.pointSeconds.contains(request.pointSeconds ?? 1)
                && (request.points != false || request.pointSeconds == nil),
            "pause between recovery points (valid: 1 second to 1 day, and only with points)"
        )
        let bucket = try await self.store.bucket(self.name)
        let settings = bucket.settings
        if settings.takesOnlyRemoteCopies { throw ClusterError(replicaOnly: self.name) }
        let profile: TargetProfile
        let lack: String?
        var losses = TargetLosses()
        do {
            let store = try await self.feature.replicator.open(target)
            profile = store.profile
            lack = try await self.lackOfPoints(for: request, from: bucket, to: target, in: store)
            if settings.replication == nil, !profile.isTriolet, let s3 = store as? S3Target {
                losses = try await TargetLosses(of: self.name, in: self.store, at: target, s3)
            }
        } catch let error as RemoteError {
            throw RemoteError(error.problem, "\(target): \(error)")
        }
        let scope: ReplicationScope = lack == nil ? .mirror : settings.acceptedSource == nil ? .objects : .originals
        let dropsLocks = settings.hasObjectLock && !profile.hasObjectLock
        let isConfirmed = settings.replication.map { $0.target == target && $0.dropsLocks } ?? false
        var risks = losses.risks
        if dropsLocks, !isConfirmed {
            risks.append("\(self.name) has object lock and \(target) has none, so remote copies lose their locks")
        }
        if scope == .originals, settings.replication?.scope != .originals {
            risks.append(
                "\(self.name) takes remote copies, and does not send those on; after a failover, first "
                    + "promote it as it is (triolet replication promote \(self.name) --current)"
            )
        }
        if settings.replication?.isDelegated == true, request.delegated != true {
            risks.append(
                "the owner's rules of \(self.name) end, and all its objects are sent (keep them with --delegate)"
            )
        }
        if !risks.isEmpty { try await confirm(risks.joined(separator: "; ")) }
        var warnings = self.warnings(of: request, from: settings, to: profile, lack: lack) + losses.warnings
        let now = self.store.metadata.ballots.now()
        try await self.change { old in
            if let old, old.target != target {
                throw AdminError(
                    .conflict,
                    "\(self.name) has the target \(old.target), and can have only one "
                        + "(end that with: triolet replication delete \(self.name))"
                )
            }
            var new = ReplicationSettings(
                to: target,
                allowsDeletions: request.deletions,
                isDelegated: request.delegated == true,
                at: now
            )
            new.resyncSeconds = request.resyncSeconds.map(UInt32.init) ?? (old ?? new).resyncSeconds
            new.bytesPerSecond = request.bytesPerSecond ?? (old ?? new).bytesPerSecond
            new.scope = scope
            new.pointSeconds = request.pointSeconds.map(UInt32.init) ?? (old ?? new).pointSeconds
            new.dropsLocks = dropsLocks
            new.released = (old ?? new).released
            // A paused replication stays paused, so that a set-up script cannot resume it after a recovery.
            new.isPaused = old?.isPaused == true
            if let old, new.isDelegated {
                new.rules = old.rules
                new.role = old.role
            }
            new.succeed(old, at: now)
            return new
        }
        if let bound = profile.points?.target, !bound.mayRebind, bound.state != .binding,
            bound.epoch.incarnation != (try await self.read().rules.incarnation)
        {
            warnings.append("nothing is sent yet: " + PointTarget.recoveredMessage(for: target.bucket))
        }
        let report = scope == .mirror ? try await self.report() : try await self.verify()
        return StartedReplication(replication: report, warnings: warnings)
    }

    /// Returns the reason why the requested replication will run without recovery points (consistent snapshots at the
    /// target), or nil if it will create them.
    ///
    /// - Throws: a conflict if the request explicitly asks for recovery points that are impossible, if the target
    ///   already has recovery points but would get no more, or if its points belong to another source bucket.
    private func lackOfPoints(
        for request: ReplicationRequest,
        from bucket: BucketSummary,
        to target: ReplicationTarget,
        in store: any TargetStore
    ) async throws -> String? {
        let bound = store.profile.points?.target
        let conditions = [
            (request.points != false, "they are turned off"),
            (store.profile.isTriolet, "the target is no Triolet"),
            (request.deletions, "deletions are not passed on"),
            (request.delegated != true && target.prefix.isEmpty, "they need whole buckets, and no delegation"),
            (bucket.settings.acceptedSource == nil, "\(self.name) takes remote copies itself"),
            (store.profile.points != nil, "the target has an import, or a target of its own"),
        ]
        var lack = conditions.first { !$0.0 }?.1
        if lack == nil, bound == nil, try await !store.keys(of: target.bucket, after: nil, limit: 1).keys.isEmpty {
            lack = "the target has objects already"
        }
        guard bound?.source ?? bucket.id == bucket.id else {
            throw AdminError(.conflict, "\(target) has the recovery points of another bucket: use a new target")
        }
        guard let lack else { return nil }
        guard bound == nil else {
            throw AdminError(.conflict, "\(target) takes only recovery points, and \(lack)")
        }
        guard request.points != true, request.pointSeconds == nil else {
            throw AdminError(.conflict, "there can be no recovery points, since \(lack)")
        }
        return lack
    }

    private static func target(_ text: String) throws(AdminError) -> ReplicationTarget {
        let parts =
            text.utf8.split(separator: UInt8(ascii: "/"), maxSplits: 2, omittingEmptySubsequences: false).map {
                String(decoding: $0, as: UTF8.self)
            } + ["", ""]
        let prefix = KeyPrefix.folder(parts[2])
        try AdminError.require(
            S3Client.isBucketName(parts[1]) && prefix.utf8.count <= Self.prefixBytesMax
                && ObjectKey(prefix)?.mayLeaveItsFolder != true,
            "target (valid: REMOTE/BUCKET, and optionally a folder of \(Self.prefixBytesMax) bytes)"
        )
        return ReplicationTarget(remote: parts[0], bucket: parts[1], prefix: prefix)
    }

    /// Returns a warning for each kind of data loss against which the replication's target does not protect.
    ///
    /// `lack` is the reason why the replication cannot have recovery points, worded to follow "since"; if it is nil,
    /// there is no warning about recovery points.
    private func warnings(
        of request: ReplicationRequest,
        from settings: BucketSettings,
        to profile: TargetProfile,
        lack: String?
    ) -> [String] {
        let target = request.target
        var warnings: [String] = []
        if let lack {
            warnings.append(
                "there are no recovery points, since \(lack): keys arrive in any order, so after a "
                    + "failover tables and backups at \(target) may be damaged, not just behind "
                    + "(cures: docs/reference/tables.md)"
            )
        }
        if settings.hasObjectLock, !profile.hasObjectLock {
            warnings.append("\(target) has no object lock, so remote copies have no locks")
        }
        if !profile.keepsVersions, !profile.takesSnapshots, lack != nil {
            warnings.append(
                "\(target) has neither versions nor scheduled snapshots, "
                    + "so it does not survive overwrites\(request.deletions ? " or deletions" : "")"
            )
        }
        if profile.keepsVersions, !profile.isTriolet, !profile.hasObjectLock {
            warnings.append(
                "at some stores, MinIO among them, only object lock keeps a stolen key from "
                    + "destroying versions, and \(target) has none"
            )
        }
        return warnings
    }

    func stop() async throws {
        _ = try await self.read()
        try await self.store.set(.document(.replication, nil), of: self.name)
        try await self.store.set(.document(.resync, nil), of: self.name)
    }

    func setPaused(_ isPaused: Bool) async throws -> ReplicationReport {
        try await self.change { old in
            guard var new = old else { throw self.absence }
            new.isPaused = isPaused
            return new
        }
        return try await self.report()
    }

    func release() async throws -> ReplicationReport {
        let now = self.store.metadata.ballots.now()
        try await self.change { old in
            guard var new = old else { throw self.absence }
            new.released = now
            return new
        }
        return try await self.report()
    }

    func skip(_ text: String) async throws -> ReplicationReport {
        guard let key = ObjectKey(text) else { throw AdminError(.invalid, "invalid key") }
        let (bucket, rules) = try await self.read()
        guard try await self.feature.replicator.skip(key, in: self.name, bucket: bucket, by: rules) else {
            throw AdminError(
                .conflict,
                "the key has not failed, or has just changed "
                    + "(list all with: triolet replication failed \(self.name))"
            )
        }
        return try await self.report()
    }

    func compare() async throws -> ReplicationReport {
        for _ in 0..<Self.attemptsMax {
            let (bucket, rules) = try await self.read()
            var progress = bucket.settings.resync(of: rules)
            progress.restart()
            // The progress is replaced by compare-and-swap, because the sender may just have recorded in it that the
            // target may have lost objects (`doubted`). A plain write would erase that.
            try await self.store.set(
                .replacement(.resync, of: bucket.settings[.resync], by: progress.encoded),
                of: self.name
            )
            let stored = try await self.read().bucket.settings.resync(of: rules)
            if stored.number >= progress.number { return try await self.report() }
        }
        throw AdminError(.conflict, "a resync keeps advancing: repeat the command")
    }

    func failedKeys(after: String?) async throws -> FailedKeyList {
        let position = after.flatMap { Hexadecimal.bytes($0) }
        try AdminError.require(
            after == nil || position?.count ?? .max <= Limit.keyBytes,
            "after (valid: the next of a response)"
        )
        let page = try await self.feature.replicator.entries(
            in: self.name,
            bucket: try await self.read().bucket,
            failed: true,
            after: position
        )
        let shown = page.entries.filter { $0.pending.problem != nil || $0.pending.skipped != nil }
        let keys = shown.map { key, pending in
            let (problem, detail) =
                switch pending.problem {
                case .conflict: ("Conflict", "the target's object is no remote copy from this bucket")
                case .newerAtTarget: ("NewerAtTarget", "the target has a later version")
                case .customerKey: ("CustomerKey", "only the client has the key (SSE-C)")
                case .unsupportedKey: ("UnsupportedKey", pending.detail)
                case .refused: ("Refused", pending.detail)
                case nil: ("Skipped", "an operator has given up versions")
                }
            return FailedKeyList.Key(key: key.description, problem: problem, detail: detail)
        }
        return FailedKeyList(keys: keys, next: page.next.map { Hexadecimal.text($0) })
    }

    private var absence: AdminError {
        AdminError(.unknown, "\(self.name) has no target (list all with: triolet replication status)")
    }

    private func read() async throws -> (bucket: BucketRecord, rules: ReplicationSettings) {
        let bucket = try await self.store.metadata.bucketRecord(self.name)
        guard let rules = bucket.settings.replication else { throw self.absence }
        return (bucket, rules)
    }

    /// Applies `edit` to the bucket's replication settings, and stores the result with a compare-and-swap.
    ///
    /// The settings are then read and edited again, until `edit` changes nothing, which shows that the change has been
    /// stored. So `edit` must be idempotent.
    private func change(_ edit: (ReplicationSettings?) throws -> ReplicationSettings) async throws {
        for attempt in 1...Self.attemptsMax {
            let old = try await self.store.bucket(self.name).settings.replication
            let new = try edit(old)
            // The first attempt writes the settings even if they are unchanged. An interrupted earlier command may have
            // stored them without the step that makes the nodes refuse writes under the old settings (the fence), and
            // writing again repeats that step.
            if new == old, attempt > 1 { return }
            try await self.store.set(.replacement(.replication, of: old?.encoded, by: new.encoded), of: self.name)
        }
        throw AdminError(.conflict, "the rules keep changing: repeat the command, or stop the replication")
    }
}
