import Content
import Manifests
package import MetadataClient
package import ObjectStore
import PeerProtocol
import Runtime
package import StoreModel

/// Deletes objects and versions.
///
/// The content of deleted versions stays in the key's record, as garbage, until the garbage collector has released it.
package final class ObjectDeleter: Sendable {
    /// Maximum retries per request, after collecting a key's garbage, that delete no version.
    private static let garbageRetries = 10

    private let metadata: MetadataClient
    private let archive: VersionArchive
    private let idempotency: Idempotency
    private let upstream: any UpstreamSource

    init(archive: VersionArchive, idempotency: Idempotency, upstream: any UpstreamSource) {
        self.metadata = archive.metadata
        self.archive = archive
        self.idempotency = idempotency
        self.upstream = upstream
    }

    package func delete(_ request: DeleteRequest, in bucket: BucketRecord? = nil) async throws(ClusterError)
        -> DeleteResult
    {
        let (target, promised) = try await self.metadata.prepare(request.name, in: bucket)
        return try await self.delete(request, at: target, promised: promised)
    }

    package func delete(
        _ request: DeleteRequest,
        at target: ObjectLocation,
        promised: SharedBallot?
    ) async throws(ClusterError) -> DeleteResult {
        var marker = Version(
            marker: self.metadata.newVersion(),
            isNull: false,
            modified: self.metadata.ballots.now(),
            access: ACL(owner: request.owner)
        )
        if let replica = request.replica {
            guard self.metadata.clusterFormat >= .second else { throw ClusterError(.olderRelease) }
            _ = replica.apply(to: &marker, isLocked: target.bucket.settings.hasObjectLock)
        }
        let attempt = self.idempotency.attempt(request.token, operation: .delete, name: request.name) {
            request.condition.encode(into: &$0)
            $0.writeString(request.version?.description ?? "")
        }
        var promised = promised
        if request.version ?? .null == .null, try await self.upstream.prepare(for: request.condition, at: target) {
            promised = nil
        }
        let terms = WriteTerms(promised: promised)
        let authority = await self.authority(of: request, in: target.bucket)
        // The change reads the bucket again after a fence, and at the end of a freeze.
        var latest = target.bucket
        func change(in bucket: BucketRecord) -> DeleteChange {
            latest = bucket
            // The marker of a replica follows a version, so it must not be backdated (REPL-9).
            if bucket.settings.hasObjectLock { marker.keptTime = nil }
            var change = DeleteChange(
                Self.deletion(of: request.version, in: bucket, marker),
                condition: request.condition,
                now: marker.modified,
                attempt: attempt
            )
            change.authority = authority
            return change
        }
        let outcome: DeleteChange.Outcome
        do throws(ClusterError) {
            let room = try await self.admitMarker(of: request, at: target)
            outcome = try await room.covering { () throws(ClusterError) in
                var outcome = try await self.propose(at: target, terms: terms, making: change)
                if outcome == .absent, try await self.decideWritesOfJobs(at: target.key, in: latest) {
                    outcome = try await self.propose(at: target, terms: WriteTerms(), making: change)
                }
                if case .hidden = outcome { room?.markStored() }
                return outcome
            }
        } catch {
            let first = try await self.idempotency.firstTry(of: attempt, at: request.name, after: error)
            outcome = .repeated(first.request)
        }
        if case .repeated = outcome { self.idempotency.countRepetition(.delete) }
        return try self.result(outcome, of: request, in: target.bucket, marker: marker.id)
    }

    /// Excludes or completes a job's write that only an absent node has accepted (rule JOB-8).
    ///
    /// A deletion of an absent key writes nothing, so that write could still appear after it.
    ///
    /// - Returns: false, without any message, if the bucket has no such writes.
    private func decideWritesOfJobs(at key: RegisterKey, in bucket: BucketRecord) async throws(ClusterError) -> Bool {
        guard bucket.undecidedBelow != nil else { return false }
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.absenceNotCommitted) { return false }
        #endif
        // The recommit adds a tombstone, for any key that a client invents.
        try self.metadata.checkRoom(in: key.partition)
        try await self.metadata.recommit(key, generation: bucket.generation, above: .zero)
        return true
    }

    /// Changes the key: again with its archive pages if the deletion needs them.
    private func propose(
        at target: ObjectLocation,
        terms: WriteTerms,
        making change: (BucketRecord) -> DeleteChange
    ) async throws(ClusterError) -> DeleteChange.Outcome {
        try await self.metadata.makingRoom(at: target) { () throws(ClusterError) -> DeleteChange.Outcome in
            let outcome = try await self.metadata.change(target, as: .delete, terms, making: change)
            guard outcome == .needsPages else { return outcome }
            return try await self.archive.change(target, terms, making: change)
        } refusal: {
            if case .refused(let refusal) = $0 { refusal } else { nil }
        }
    }

    /// What a deletion may do despite a retention; one without a version id only adds a marker.
    private func authority(of request: DeleteRequest, in bucket: BucketRecord) async -> LockAuthority {
        guard request.version != nil else { return .none }
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.deletionIgnoresRetention) {
            return LockAuthority(now: .max)
        }
        #endif
        return await self.metadata.lockAuthority(in: bucket, bypassingGovernance: request.bypassesGovernance)
    }

    /// Checks disk space and quota for the delete marker, if the deletion adds one.
    ///
    /// A marker that hides an object is never refused. A marker on a key without a current object only adds data, so it
    /// can be refused. So can the deletion that a move has to remember.
    private func admitMarker(
        of request: DeleteRequest,
        at target: ObjectLocation
    ) async throws(ClusterError) -> QuotaReservation? {
        let settings = target.bucket.settings
        let isRemembered = settings.isImporting && request.version ?? .null == .null
        guard isRemembered || request.version == nil && settings.versioning != .never else { return nil }
        do throws(ClusterError) {
            return try await self.metadata.admitVersion(of: 0, at: target)
        } catch {
            // A node that has not read the quotas yet refuses no deletion.
            guard error.code != .notReady else { return nil }
            let record = try await self.metadata.record(target)
            guard (request.version == nil ? record.current : record.newest) == nil else { return nil }
            if settings.readsThrough {
                // Clients see the source's object, so they must be able to delete it.
                guard try await self.upstream.lacks(target) else { return nil }
            }
            throw error
        }
    }

    func delete(_ requests: [DeleteRequest]) async -> [Result<DeleteResult, ClusterError>] {
        var keys: [[Int]] = []
        var places: [ObjectName: Int] = [:]
        var buckets: [BucketReference: BucketRecord?] = [:]
        for (index, name) in requests.map(\.name).enumerated() {
            if places[name] == nil {
                places[name] = keys.count
                keys.append([])
            }
            keys[places[name, default: 0]].append(index)
            // If this read fails, each key reads the bucket again and reports the error itself.
            if requests.count > 1, buckets[name.bucket] == nil {
                buckets[name.bucket] = .some(try? await self.metadata.writableBucket(name.bucket))
            }
        }
        let outcomes = await self.metadata.inBatches(keys) { [buckets] indices in
            let ofKey = indices.map { requests[$0] }
            return await self.delete(ofKey: ofKey, in: buckets[ofKey[0].name.bucket] ?? nil)
        }
        // A cancelled task does not wait for deletions that have begun.
        var results = requests.map { _ in
            Result<DeleteResult, ClusterError>.failure(ClusterError(.outcomeUnknown))
        }
        for (indices, outcome) in outcomes {
            for (index, result) in zip(indices, outcome) { results[index] = result }
        }
        return results
    }

    /// Executes one key's deletions in order, batching consecutive ones that name a version.
    private func delete(
        ofKey requests: [DeleteRequest],
        in bucket: BucketRecord?
    ) async -> [Result<DeleteResult, ClusterError>] {
        var results: [Result<DeleteResult, ClusterError>] = []
        var retries = Self.garbageRetries
        while results.count < requests.count {
            let left = requests[results.count...]
            let first = requests[results.count]
            // Only a single deletion of an absent null version follows the rules UP-1 and JOB-8.
            let batchesNull =
                bucket.map {
                    !$0.settings.isImporting && $0.undecidedBelow == nil && $0.freeze == nil
                } ?? false
            let versions = left.prefix(DeleteVersionsChange.countMax).prefix {
                $0.version != nil && ($0.version != .null || batchesNull)
            }
            if versions.count > 1 {
                results += await self.deleteVersions(Array(versions), retries: &retries)
            } else {
                results.append(
                    await outcome { () async throws(ClusterError) in
                        try await self.delete(first, in: bucket)
                    }
                )
            }
            // Each further deletion would wait for seconds, too.
            if case .failure(let error)? = results.last, error.cause is OutboxFull {
                results += requests[results.count...].map { _ in .failure(error) }
            }
        }
        return results
    }

    /// Deletes versions of one key together.
    ///
    /// `retries` is the number of ``garbageRetries`` that the request has left.
    ///
    /// - Precondition: 1 to ``DeleteVersionsChange/countMax`` requests; each names a version.
    private func deleteVersions(
        _ requests: [DeleteRequest],
        retries: inout Int
    ) async -> [Result<DeleteResult, ClusterError>] {
        let now = self.metadata.ballots.now()
        do throws(ClusterError) {
            let (target, promised) = try await self.metadata.prepare(requests[0].name)
            var authority = await self.metadata.lockAuthority(in: target.bucket)
            #if INJECTED_BUGS
            if self.metadata.settings.injects(.batchIgnoresRetention) { authority.now = .max }
            #endif
            let deletions = requests.map { request in
                let deletion: Deletion = if case .id(let id)? = request.version { .version(id) } else { .null }
                var change = DeleteChange(deletion, condition: request.condition, now: now)
                change.authority = authority
                change.authority.bypassesGovernance = request.bypassesGovernance
                return change
            }
            let outcomes = try await self.change(target, deletions: deletions, promised: promised, retries: &retries)
            return zip(requests, outcomes).map { request, outcome in
                Result { () throws(ClusterError) in
                    let outcome = try outcome.get()
                    return try self.result(outcome, of: request, in: target.bucket, marker: nil)
                }
            }
        } catch { return requests.map { _ in .failure(error) } }
    }

    /// Executes deletions of one key in one change.
    ///
    /// Deletions that find the key's garbage list full are retried after garbage collection.
    ///
    /// - Returns: the outcome of each deletion in the last change that included it.
    /// - Throws: what the first change throws.
    private func change(
        _ target: ObjectLocation,
        deletions: [DeleteChange],
        promised: SharedBallot?,
        retries: inout Int
    ) async throws(ClusterError) -> [Result<DeleteChange.Outcome, ClusterError>] {
        let all = DeleteVersionsChange(deletions)
        let first = try await self.archive.change(target, WriteTerms(promised: promised)) { _ in all }
        var outcomes = first.map { Result<DeleteChange.Outcome, ClusterError>.success($0) }
        var left = Int.max
        while retries > 0 {
            let waiting = outcomes.indices.filter { index in
                if case .success(.refused(.garbageFull)) = outcomes[index] { true } else { false }
            }
            guard !waiting.isEmpty else { break }
            if waiting.count == left { retries -= 1 }
            left = waiting.count
            await self.metadata.makeRoom(at: target)
            let rest = DeleteVersionsChange(waiting.map { deletions[$0] })
            let again = await outcome { () throws(ClusterError) in
                try await self.archive.change(target, WriteTerms()) { _ in rest }
            }
            // A failure affects only the retried deletions; the others keep their outcomes.
            for (place, index) in waiting.enumerated() { outcomes[index] = again.map { $0[place] } }
        }
        return outcomes
    }

    /// The result that the client gets; `marker` is the delete marker that may have been created.
    private func result(
        _ outcome: DeleteChange.Outcome,
        of request: DeleteRequest,
        in bucket: BucketRecord,
        marker: VersionID?
    ) throws(ClusterError) -> DeleteResult {
        let named = bucket.settings.versioning == .never ? nil : request.version
        switch outcome {
        case .deleted, .absent: return DeleteResult(version: named, isMarker: false)
        case .markerDeleted: return DeleteResult(version: request.version, isMarker: true)
        case .hidden(let isNull):
            let name = isNull ? VersionName.null : marker.map { VersionName.id($0) }
            return DeleteResult(version: name, isMarker: true)
        case .repeated(let first):
            let outcome: DeleteChange.Outcome =
                switch first.effect {
                case .hidden: .hidden(isNull: first.isNull)
                case .markerDeleted: .markerDeleted
                default: .deleted
                }
            return try self.result(outcome, of: request, in: bucket, marker: first.version)
        case .needsPages: throw ClusterError(.internalError, "a deletion lacks its pages")
        case .refused(let refusal): throw self.metadata.error(of: refusal)
        }
    }

    /// Chooses the kind of deletion; if `version` is nil, the bucket's versioning state decides.
    private static func deletion(of version: VersionName?, in bucket: BucketRecord, _ marker: Version) -> Deletion {
        switch (version, bucket.settings.versioning) {
        case (.id(let id)?, _): return .version(id)
        case (.null?, _), (nil, .never): return .null
        case (nil, .enabled): return .hide(marker)
        case (nil, .suspended):
            var marker = marker
            marker.isNull = true
            return .hide(marker)
        }
    }
}
