import Content
import Manifests
import MetadataClient
import ObjectStore
import PeerProtocol
import Register
import Runtime
import StoreModel

/// Renames objects: a two-phase commit over two keys, which readers see as one step.
///
/// Problem: two keys are two registers, and no change covers both. Idea: the target first records the incoming version
/// without showing it. One change of the source then decides the rename. If a coordinator fails in between, the next
/// operation on either key finishes the rename or aborts it.
///
///     target: prepare ─► source: commit (the version leaves) ─► target: apply ─► source: forget
///
/// Invariant: readers find the object at exactly one of the two keys.
///
/// Source: docs/protocol/renaming.md.
final class ObjectRenamer: Sendable {
    /// Maximum attempts of a rename; it is retried if its source changes concurrently.
    private static let attemptsMax = 5

    /// What a rename has read before it writes anything.
    private struct Plan: Sendable {
        let request: RenameRequest
        let source: ObjectLocation
        let target: ObjectLocation
        /// The ballot prepared at the target key.
        let promised: SharedBallot?
        /// The record of the source key.
        let record: ObjectRecord
        let version: Version

        /// A rename adds nothing to a quota, unless a snapshot keeps the source beside the target.
        var admission: VersionWriter.Admission {
            let isKept = self.record.hasInSnapshot(self.version, of: self.source.bucket)
            return isKept ? .quota(bytes: self.version.size) : .diskOnly
        }
    }

    private let metadata: MetadataClient
    private let versions: VersionWriter
    private let idempotency: Idempotency
    private let lifecycleDay: LifecycleDay

    init(versions: VersionWriter, lifecycleDay: LifecycleDay) {
        self.metadata = versions.metadata
        self.versions = versions
        self.idempotency = versions.idempotency
        self.lifecycleDay = lifecycleDay
    }

    func rename(_ request: RenameRequest) async throws(ClusterError) -> ObjectSummary {
        do throws(ClusterError) { return try await self.execute(request) } catch {
            let first = try await self.idempotency.firstTry(
                of: self.identity(of: request)?.attempt,
                at: ObjectName(request.bucket, request.source),
                after: error
            )
            let version = try self.version(repeating: first.request, request)
            return version.summary(in: first.location.bucket)
        }
    }

    /// The idempotency key and parameter hash that the source key records for a rename.
    ///
    /// If the client token must not be reused, the idempotency key omits the parameters, so that a reuse with other
    /// parameters finds the first request and can be rejected.
    private func identity(of request: RenameRequest) -> (attempt: RequestTry, parameters: UInt64)? {
        guard let token = request.token else { return nil }
        let parameters = Idempotency.hash {
            $0.writeBytes(request.target.bytes)
            $0.writeConditions(of: token)
        }
        let source = ObjectName(request.bucket, request.source)
        let attempt = self.idempotency.attempt(token, operation: .rename, name: source) {
            if !token.forbidsReuse { $0.write(parameters) }
        }
        return attempt.map { ($0, parameters) }
    }

    /// - Throws: `tokenReused` if the first request with the token had other parameters.
    private func version(repeating first: RecentRequest, _ request: RenameRequest) throws(ClusterError) -> Version {
        guard case .renamed(let parameters) = first.effect, parameters == self.identity(of: request)?.parameters else {
            throw ClusterError(.tokenReused)
        }
        self.idempotency.countRepetition(.rename)
        return Version(answering: first, like: nil)
    }

    private func execute(_ request: RenameRequest) async throws(ClusterError) -> ObjectSummary {
        for attempt in 1...Self.attemptsMax {
            let (plan, bucket) = try await self.plan(request)
            let summary = plan.version.summary(asCurrentOf: plan.source, self.lifecycleDay)
            try request.sourceCheck(summary)
            if request.source == request.target {
                if let refusal = request.targetCheck(summary) { throw ClusterError(refusal) }
                return summary
            }
            try request.accessCheck(plan.version.access, bucket.settings)
            try await self.metadata.checkFreeze(at: plan.source)
            let renamed = try await self.versions.withDraft(
                at: plan.target,
                admission: plan.admission,
                promised: plan.promised
            ) { draft throws(ClusterError) in try await self.rename(plan, in: draft) }
            if let renamed {
                return renamed.summary(asCurrentOf: plan.target, self.lifecycleDay)
            }
            if attempt > 1 { await self.metadata.proposer.replicas.pause(upTo: .milliseconds(50)) }
        }
        throw ClusterError(.busy, facts: ["attempts": "\(Self.attemptsMax)"])
    }

    /// Reads the source while a ballot is promised at the target: in one round trip if the bucket is cached.
    ///
    /// - Returns: also the bucket as it is now, since the plan may have a cached record.
    private func plan(_ request: RenameRequest) async throws(ClusterError) -> (Plan, BucketRecord) {
        let found = try await self.metadata.withCachedBucket(
            in: request.bucket,
            revalidate: self.metadata.writableBucket
        ) { bucket in
            await outcome { () throws(ClusterError) in try await self.plan(request, in: bucket) }
        }
        guard found.bucket.settings.versioning == .never else {
            throw ClusterError(.bucketKeepsVersions)
        }
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.renameDuringLiveImport) {
            return (try await self.plan(request, in: found.bucket), found.bucket)
        }
        #endif
        try found.bucket.checkHasAllKeys()
        if let result = found.result { return (try result.get(), found.bucket) }
        return (try await self.plan(request, in: found.bucket), found.bucket)
    }

    private func plan(_ request: RenameRequest, in bucket: BucketRecord) async throws(ClusterError) -> Plan {
        let source = ObjectLocation(name: ObjectName(request.bucket, request.source), bucket: bucket)
        let target = ObjectLocation(name: ObjectName(request.bucket, request.target), bucket: bucket)
        async let promise = self.metadata.promise(target.key)
        let found = await outcome { () throws(ClusterError) in
            try await self.metadata.record(source)
        }
        let promised = await promise
        let record = try found.get()
        guard let version = record.current else { throw ClusterError(.sourceNotFound) }
        return Plan(
            request: request,
            source: source,
            target: target,
            promised: promised,
            record: record,
            version: version
        )
    }

    /// - Returns: nil if the source has changed: it has to be read again.
    private func rename(_ plan: Plan, in draft: VersionDraft) async throws(ClusterError) -> Version? {
        var content = DraftContent(of: plan.version)
        if let source = SharedContent(of: plan.version) {
            guard let shared = try await draft.share(source, as: content) else { return nil }
            content = shared
        }
        var version = draft.version(of: content, like: plan.version)
        // At its new key a replica is the write of a client.
        version.replica = nil
        draft.recordCopySource(plan.source.copySource(of: plan.version))
        let incoming = IncomingVersion(version, from: plan.request.source, plan.version.id, fence: plan.record.fence)
        async let promise = self.metadata.promise(plan.source.key)
        let prepared = try await self.prepare(incoming, plan: plan, in: draft)
        return try await self.commit(prepared, plan: plan, from: await promise)
    }

    /// Records the incoming version at the target.
    ///
    /// The incoming version has no effect until the source is changed. So even if the outcome of this step is unknown,
    /// the rename has certainly not happened.
    private func prepare(
        _ incoming: IncomingVersion,
        plan: Plan,
        in draft: VersionDraft
    ) async throws(ClusterError) -> IncomingVersion {
        do throws(ClusterError) {
            switch try await draft.offer(incoming, check: plan.request.targetCheck) {
            case .offered(let prepared): return prepared
            case .refused(let refusal): throw ClusterError(refusal)
            case .versioned: throw ClusterError(.bucketKeepsVersions)
            }
        } catch {
            guard error.code == .outcomeUnknown else { throw error }
            self.resolveLater(incoming, plan: plan)
            throw ClusterError(.quorumUnavailable, cause: error)
        }
    }

    /// Removes the version from the source, which commits the rename, and applies it at the target.
    ///
    /// - Returns: the version at the target; nil if the source has changed, and the rename has been aborted.
    private func commit(
        _ incoming: IncomingVersion,
        plan: Plan,
        from promised: SharedBallot?
    ) async throws(ClusterError) -> Version? {
        let versionID = incoming.version.id
        assert(incoming.sourceVersion == plan.version.id, "The version that leaves was offered.")
        await self.metadata.environment.failpoint(.rename)
        // Prepare a ballot for the target's next change, by this rename or another operation.
        async let ahead = self.metadata.promise(plan.target.key)
        let outcome: CommitRenameChange.Outcome
        do throws(ClusterError) {
            let now = self.metadata.ballots.now()
            let terms = WriteTerms(promised: promised)
            outcome = try await self.metadata.change(plan.source, terms) { bucket in
                // This change also decides the target, which may have been frozen since the offer.
                try await self.metadata.checkFreeze(at: ObjectLocation(name: plan.target.name, bucket: bucket))
                var change = CommitRenameChange(
                    plan.version,
                    fence: plan.record.fence,
                    to: plan.request.target,
                    as: versionID,
                    now: now
                )
                change.isAllowed = bucket.settings.versioning == .never
                // A snapshot since the plan may have followed the offer, and voids the admission.
                change.isOfferClosed =
                    bucket.closedGeneration >= plan.source.bucket.generation
                    || bucket.settings.replication?.generation ?? 0 > plan.source.bucket.generation
                #if INJECTED_BUGS
                if self.metadata.settings.injects(.moveInNewerGeneration) {
                    change.isOfferClosed = false
                }
                #endif
                change.request = self.identity(of: plan.request)
                return change
            }
        } catch {
            self.resolveLater(incoming, plan: plan)
            throw error
        }
        _ = await ahead
        if outcome == .moved {
            await self.apply(versionID, plan: plan)
            return incoming.version
        }
        await self.resolve(incoming, plan: plan)
        switch outcome {
        case .moved, .changed: return nil
        case .repeated(let first): return try self.version(repeating: first, plan.request)
        case .refused(let refusal): throw ClusterError(refusal)
        case .versioned: throw ClusterError(.bucketKeepsVersions)
        }
    }

    /// Finishes a committed rename: applies it at the target, and forgets it at the source in the background.
    ///
    /// This is best effort: if it fails, later operations on the keys resolve the pending rename.
    private func apply(_ versionID: VersionID, plan: Plan) async {
        let generation = plan.target.bucket.generation
        await self.metadata.environment.failpoint(.rename)
        let outcome = try? await self.metadata.changeDespiteFence(
            plan.target.key,
            change: ApplyRenameChange(versionID, isCommitted: true),
            generation: generation
        )
        guard outcome == .done else { return }
        self.metadata.environment.background.run {
            await self.metadata.environment.failpoint(.rename)
            _ = try? await self.metadata.changeDespiteFence(
                plan.source.key,
                change: ForgetRenameChange(versionID),
                generation: generation
            )
        }
    }

    /// Finishes or aborts a pending rename.
    private func resolve(_ incoming: IncomingVersion, plan: Plan) async {
        // Best effort: the next operation on the target resolves it if this fails.
        try? await self.metadata.end(
            .incoming(incoming),
            at: plan.target.key,
            generation: plan.target.bucket.generation
        )
    }

    private func resolveLater(_ incoming: IncomingVersion, plan: Plan) {
        self.metadata.environment.background.run { await self.resolve(incoming, plan: plan) }
    }
}
