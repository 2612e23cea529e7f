import Coordinator
import MetadataClient
import Node
import ObjectStore
import Replication
import SimulatedRuntime
import StoreModel
import Synchronization

/// Checks that the target has all that the rules send, and nothing that they do not.
extension ReplicationClient {
    /// Ends the faults of the target, and judges all buckets before and after a resync.
    func check() async {
        self.target.hasFaults.store(false, ordering: .relaxed)
        var fault = await self.settle(isCompared: false)
        if fault == nil { fault = await self.compare() }
        fault = fault ?? self.brokenStory()
        if fault == nil { fault = await self.rebuildTarget() }
        if let fault { self.history.report(Violation(.wrongReplica, fault)) }
    }

    /// Empties the target, and takes the evidence of `status --wait` at its word.
    ///
    /// - Returns: what the target lacks when that wait ends.
    private func rebuildTarget() async -> String? {
        self.target.rebuild(losing: Self.all.filter { $0.bucket.name == Self.bucket })
        for _ in 0..<60 {
            let result = await self.execute("wait") { coordinator -> String?? in
                let bucket = try await coordinator.metadata.bucketRecord(Self.bucket)
                guard let rules = bucket.settings.replication else { return .some(nil) }
                let replicator = self.cluster.features(of: coordinator).replicator
                let progress = bucket.settings.resync(of: rules)
                guard progress.finished != nil else { return .some(nil) }
                let (count, _) = try await replicator.count(in: Self.bucket, bucket: bucket, by: rules)
                guard progress.position == nil, count.waiting + count.failed == 0,
                    try await replicator.verify(Self.bucket, bucket: bucket, by: rules)
                else { return .none }
                return .some(try await self.staleObject(in: Self.bucket, bucket: bucket, through: coordinator))
            }
            if case .some(.some(let fault)) = result { return fault }
            await self.simulator.sleep(nanoseconds: 3_000_000_000)
        }
        return "a target that was built anew is not filled"
    }

    /// Runs a resync that misses one replica, and fails to read another one at first.
    ///
    /// - Returns: what is wrong afterwards.
    private func compare() async -> String? {
        let unchanged = Self.early[1]
        let edits = self.target.log(of: unchanged).last?.edits
        self.target.write(.empty, at: Self.early[0])
        self.target.failsOnce.withLock { $0 = self.target.name(of: unchanged) }
        for _ in 0..<10 where await self.execute("compare", work: Self.startComparisons) != nil {
            break
        }
        if let fault = await self.settle(isCompared: true) { return fault }
        guard let edits, self.target.log(of: unchanged).last?.edits != edits else { return nil }
        return "a resync has replaced the tags and the legal hold of \(unchanged)"
    }

    private static func startComparisons(through coordinator: Coordinator) async throws {
        for bucket in try await coordinator.bucketsWithDocuments() {
            guard var progress = bucket.settings.replication.map(bucket.settings.resync) else { continue }
            progress.restart()
            try await coordinator.set(.document(.resync, progress.encoded), of: bucket.name)
        }
    }

    /// - Returns: how the target still differs after three minutes; nil once it does not.
    private func settle(isCompared: Bool) async -> String? {
        var fault: String? = ""
        for _ in 0..<60 where fault != nil {
            await self.simulator.sleep(nanoseconds: 3_000_000_000)
            fault =
                await self.execute("check") { coordinator -> String? in
                    for (name, bucket) in try await coordinator.metadata.listing().buckets(keeping: [
                        .replication, .resync,
                    ]) {
                        if let text = try await self.difference(
                            of: name,
                            bucket: bucket,
                            isCompared: isCompared,
                            through: coordinator
                        ) {
                            return text
                        }
                    }
                    return nil
                } ?? "the buckets cannot be read"
        }
        return fault
    }

    private func difference(
        of name: BucketName,
        bucket: BucketRecord,
        isCompared: Bool,
        through coordinator: Coordinator
    ) async throws -> String? {
        guard var rules = bucket.settings.replication else { return nil }
        let progress = bucket.settings.resync(of: rules)
        self.target.ids.withLock { $0[name] = bucket.id }
        for failed in [false, true] {
            let page = try await self.cluster.features(of: coordinator).replicator.entries(
                in: name,
                bucket: bucket,
                failed: failed,
                after: nil
            )
            if let (key, pending) = page.entries.first(where: {
                $0.pending.problem != .customerKey
                    && (ObjectName(name, $0.key), $0.pending.problem) != (Self.shared, .conflict)
            }) {
                // Conflicts and SSE-C hold deletions until an operator releases those.
                if name != Self.bucket, !pending.hasVersions, pending.barrier != nil,
                    try await self.cluster.features(of: coordinator).replicator.count(
                        in: name,
                        bucket: bucket,
                        by: rules
                    ).count.failed > 0
                {
                    rules.released = HybridTime(microseconds: 1 << 62)
                    try await coordinator.set(.document(.replication, rules.encoded), of: name)
                }
                return "\(name)/\(key) keeps \(pending)"
            }
        }
        // The initial sync cannot end without a node that is lost for good.
        if progress.finished == nil, self.cluster.all.contains(where: \.isRetired) { return nil }
        guard progress.position == nil else { return "the resync of \(name) does not end" }
        // Late senders to other stores need a resync.
        guard isCompared || self.target.profile.isTriolet else { return nil }
        return try await self.staleObject(in: name, bucket: bucket, through: coordinator)
    }

    /// Describes the first object whose replica is missing or stale; nil if there is none.
    private func staleObject(
        in name: BucketName,
        bucket: BucketRecord,
        through coordinator: Coordinator
    ) async throws -> String? {
        for case .object(let key, _) in try await coordinator.list(ListRequest(bucket: name)).entries {
            let object = ObjectName(name, key)
            guard let current = try await coordinator.newestVersion(of: object), object != Self.shared,
                object != Self.foreign, current.encryption?.key.kind != .customer
            else { continue }
            guard let replica = self.target.log(of: object).last?.version else {
                return "the target lacks \(object)"
            }
            // A late sender may have undone an edit again, but each has to arrive.
            let forms = self.target.log(of: object).flatMap {
                $0.edits + [$0.version].compactMap(\.self)
            }
            if replica.id == current.id,
                forms.contains(where: {
                    ($0.id, $0.tags, $0.lock) == (current.id, current.tags, current.lock)
                })
            {
                continue
            }
            // The target keeps a later version that was destroyed here.
            if bucket.settings.versioning != .never, replica.modified > current.modified {
                continue
            }
            return "the replica of \(object) is stale"
        }
        return nil
    }

    /// What the target's log must never show.
    private func brokenStory() -> String? {
        if let key = self.target.wrongCopies.withLock({ $0.first }) {
            return "\(key) is a copy of other content"
        }
        guard self.target.log(of: Self.foreign).isEmpty else { return "a replica was sent on" }
        for name in self.promised.withLock({ $0 }) where self.target.log(of: name).isEmpty {
            return "\(name) has expired before it was sent"
        }
        for name in Self.expiring + Self.destroyed
        where self.target.log(of: name).contains(where: { $0.state == .deleted }) {
            return "the target has lost \(name), which no client has deleted"
        }
        if let fault = Self.moves.lazy.compactMap(self.brokenMove).first { return fault }
        if let fault = self.brokenRotation() { return fault }
        if let etag = self.refusedETag.withLock({ $0 }),
            !self.target.log(of: Self.overwritten).contains(where: { $0.version?.etag == etag })
        {
            return "the refused version of \(Self.overwritten) was left out"
        }
        guard self.target.profile.isTriolet else { return nil }
        let states = self.target.log(of: Self.shared).map(\.state)
        guard zip(states, states.dropFirst()).allSatisfy({ $0 != .unmarked || $1 == .empty }) else {
            return "an object of the target's client was replaced"
        }
        let times = self.target.log(of: Self.destroyed[1]).compactMap(\.version?.modified)
        return self.target.profile.keepsVersions && times != times.sorted()
            ? "the target has followed a destruction" : nil
    }

    /// The source has always had one of the dumps, so the target must never lose its last one.
    private func brokenRotation() -> String? {
        guard self.scenario.hasExactClocks else { return nil }
        let logs = Self.dumps.map(self.target.log)
        for deletion in logs.joined() where deletion.state == .deleted {
            let isEmpty = logs.allSatisfy { log in
                log.last { $0.arrived <= deletion.arrived }?.version == nil
            }
            if isEmpty { return "the target has had none of the dumps" }
        }
        return nil
    }

    private func brokenMove(from source: ObjectName, to copy: ObjectName) -> String? {
        guard let last = self.target.log(of: source).last else { return nil }
        guard last.state == .deleted else {
            // A late sender may bring a deleted key back.
            return last.arrived < self.deleted.withLock({ $0[source] }) ?? 0 ? "the target keeps \(source)" : nil
        }
        guard self.scenario.hasExactClocks, last.arrived < self.target.log(of: copy).first?.arrived ?? .max else {
            return nil
        }
        return "the target has had neither \(source) nor its copy"
    }
}
