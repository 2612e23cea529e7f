import AdminAPI
import Coordinator
import Encryption
import MetadataClient
import ObjectStore
import S3Gateway
import StoreModel

/// Starts, changes and reports the replication of one bucket.
final class ReplicationAdmin {
    /// Tries of a change that the bucket's owner keeps overtaking.
    private static let attemptsMax = 10
    private static let prefixBytesMax = 512

    private let admin: Administrator
    private let name: BucketName

    init(_ bucket: String, of admin: Administrator) throws {
        self.admin = admin
        self.name = try NodeAccess.bucketName(bucket, kind: .unknown)
    }

    private var store: Coordinator { self.admin.access.store }

    static func list(of admin: Administrator) async throws -> ReplicationList {
        let reported = await Self.reportsOfSenders(of: admin)
        let buckets = try await admin.access.store.metadata.listing().buckets(keeping: [
            .replication, .comparison,
        ])
        return ReplicationList(
            replications: buckets.compactMap { name, bucket in
                bucket.settings.replication.map {
                    ReplicationReport(
                        of: name,
                        by: $0,
                        comparison: bucket.settings.comparison(of: $0),
                        counts: reported[name.text]
                    )
                }
            }
        )
    }

    private static func reportsOfSenders(of admin: Administrator) async -> [String:
        ReplicationReport]
    {
        let all = await admin.cluster.statuses().values.flatMap { $0?.replications ?? [] }
        return Dictionary(all.map { ($0.bucket, $0) }) { $0.lagSeconds > $1.lagSeconds ? $0 : $1 }
    }

    /// The counts are exact up to one page of keys, so that a caller can wait for 0.
    func report() async throws -> ReplicationReport {
        let (bucket, rules) = try await self.read()
        var report = ReplicationReport(
            of: self.name,
            by: rules,
            comparison: bucket.settings.comparison(of: rules),
            counts: await Self.reportsOfSenders(of: self.admin)[self.name.text]
        )
        let waiting = try await self.store.replicator.notes(
            in: self.name,
            bucket: bucket,
            failed: false,
            after: nil
        )
        let failed = try await self.store.replicator.notes(
            in: self.name,
            bucket: bucket,
            failed: true,
            after: nil
        )
        if waiting.next == nil && failed.next == nil || report.waiting < waiting.notes.count {
            var backlog = ReplicationBacklog(of: self.name, by: rules)
            for (_, note) in waiting.notes { backlog.waiting.add(note) }
            for (_, note) in failed.notes { backlog.failed.add(note) }
            report.setLag(of: backlog, in: self.store)
        }
        report.failed = max(failed.notes.count, failed.next == nil ? 0 : report.failed)
        return report
    }

    func start(_ request: ReplicationRequest) async throws -> StartedReplication {
        let target = try Self.target(request.target)
        try AdminError.require(
            (1...366 * 86_400).contains(request.comparisonSeconds ?? 1),
            "pause between comparisons (valid: 1 second to 366 days)"
        )
        let warnings = try await self.check(target, passesDeletions: request.deletions == true)
        let now = self.store.metadata.ballots.now()
        try await self.change { old in
            if let old, old.target != target {
                throw AdminError(
                    .conflict,
                    "\(self.name) has the target \(old.target), and can have only one "
                        + "(end that with: triolet replication stop \(self.name))"
                )
            }
            var new = ReplicationSettings(
                to: target,
                allowsDeletions: request.deletions == true,
                isDelegated: request.delegated == true,
                at: now
            )
            new.comparisonSeconds =
                request.comparisonSeconds.map(UInt32.init) ?? (old ?? new).comparisonSeconds
            // A script that sets the cluster up must not end the pause after a recovery.
            new.isPaused = old?.isPaused == true
            if let old, new.isDelegated {
                new.rules = old.rules
                new.role = old.role
            }
            new.succeed(old, at: now)
            return new
        }
        return StartedReplication(replication: try await self.report(), warnings: warnings)
    }

    private static func target(_ text: String) throws(AdminError) -> ReplicationTarget {
        let parts =
            text.utf8.split(
                separator: UInt8(ascii: "/"),
                maxSplits: 2,
                omittingEmptySubsequences: false
            ).map { String(decoding: $0, as: UTF8.self) } + ["", ""]
        let prefix = KeyPrefix.folder(parts[2])
        try AdminError.require(
            RemoteClient.isBucketName(parts[1]) && prefix.utf8.count <= Self.prefixBytesMax
                && ObjectKey(prefix)?.mayLeaveItsFolder != true,
            "target (valid: REMOTE/BUCKET, and optionally a folder of \(Self.prefixBytesMax) bytes)"
        )
        return ReplicationTarget(remote: parts[0], bucket: parts[1], prefix: prefix)
    }

    /// Tries the target, and returns what it does not protect against.
    private func check(_ target: ReplicationTarget, passesDeletions: Bool) async throws -> [String]
    {
        let settings = try await self.store.bucket(self.name).settings
        let url = try await self.admin.access.remote(target.remote).url
        let profile: TargetProfile
        do { profile = try await self.store.replicator.open(target).profile } catch let error
            as RemoteError
        { throw RemoteError(error.problem, "\(target): \(error)") }
        var warnings: [String] = []
        if settings.hasObjectLock, !profile.hasObjectLock {
            guard !profile.isTriolet else {
                throw AdminError(
                    .conflict,
                    "\(self.name) has object lock, so \(target) needs it, too"
                )
            }
            warnings.append("\(target) has no object lock, so replicas have no locks")
        }
        if !profile.keepsVersions, !profile.takesSnapshots {
            warnings.append(
                "\(target) has neither versions nor scheduled snapshots, "
                    + "so it does not survive overwrites\(passesDeletions ? " or deletions" : "")"
            )
        }
        if !url.hasPrefix("https:"), !self.store.metadata.keyring.keys.isEmpty {
            warnings.append("\(url) has no TLS, so encrypted objects are plain on their way")
        }
        return warnings
    }

    func stop() async throws {
        _ = try await self.read()
        try await self.store.set(.document(.replication, nil), of: self.name)
        try await self.store.set(.document(.comparison, nil), of: self.name)
    }

    func setPaused(_ isPaused: Bool) async throws -> ReplicationReport {
        try await self.change { old in
            guard var new = old else { throw self.absence }
            new.isPaused = isPaused
            return new
        }
        return try await self.report()
    }

    func compare() async throws -> ReplicationReport {
        let (bucket, rules) = try await self.read()
        var progress = bucket.settings.comparison(of: rules)
        progress.restart()
        try await self.store.set(.document(.comparison, progress.encoded), of: self.name)
        return try await self.report()
    }

    func failedKeys(after: String?) async throws -> FailedKeyList {
        let position = after.flatMap { Hexadecimal.bytes($0) }
        try AdminError.require(
            after == nil || position?.count ?? .max <= Limit.keyBytes,
            "after (valid: the next of a response)"
        )
        let page = try await self.store.replicator.notes(
            in: self.name,
            bucket: try await self.read().bucket,
            failed: true,
            after: position
        )
        let keys = page.notes.map { key, note in
            let (problem, detail) =
                switch note.problem {
                case .conflict: ("Conflict", "the target's object is no replica from this bucket")
                case .newerAtTarget: ("NewerAtTarget", "the target has a later version")
                case .customerKey: ("CustomerKey", "only the client has the key (SSE-C)")
                case .unsupportedKey: ("UnsupportedKey", note.detail)
                case .refused, nil: ("Refused", note.detail)
                }
            return FailedKeyList.Key(key: key.description, problem: problem, detail: detail)
        }
        return FailedKeyList(keys: keys, next: page.next.map { Hexadecimal.text($0) })
    }

    private var absence: AdminError {
        AdminError(
            .unknown,
            "\(self.name) has no target (list all with: triolet replication status)"
        )
    }

    private func read() async throws -> (bucket: BucketRecord, rules: ReplicationSettings) {
        let bucket = try await self.store.metadata.bucketRecord(self.name)
        guard let rules = bucket.settings.replication else { throw self.absence }
        return (bucket, rules)
    }

    /// Repeats a compare-and-swap until `edit` leaves the stored settings as they are.
    private func change(_ edit: (ReplicationSettings?) throws -> ReplicationSettings) async throws {
        for attempt in 1...Self.attemptsMax {
            let old = try await self.store.bucket(self.name).settings.replication
            let new = try edit(old)
            // The first write also repeats a fence that an earlier command may have missed.
            if new == old, attempt > 1 { return }
            try await self.store.set(
                .replacement(.replication, of: old?.encoded, by: new.encoded),
                of: self.name
            )
        }
        throw AdminError(
            .conflict,
            "the rules keep changing: repeat the command, or stop the replication"
        )
    }
}
