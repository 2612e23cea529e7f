import ChunkClient
import Content
import Manifests
import MetadataClient
package import ObjectStore
import Runtime
import StoreModel

/// What surrounds the copy that a client requests: retries, the cached bucket, and the answer.
extension ObjectCopier {
    /// Executes a CopyObject; a retry that is refused gets the answer of its first try.
    package func copy(_ request: CopyRequest) async throws(ClusterError) -> CopyResult {
        do throws(ClusterError) { return try await self.run(request) } catch {
            let first = try await self.versions.idempotency.firstTry(
                of: self.attempt(of: request),
                at: request.target,
                after: error
            )
            let mode: CopyRequest.Mode = request.mode == .independent ? .independent : .reference
            return self.result(repeating: first.request, version: first.version, at: first.location, mode: mode)
        }
    }

    func attempt(of request: CopyRequest) -> RequestTry? {
        self.versions.idempotency.attempt(request.token, operation: .copy, name: request.target) {
            request.condition.encode(into: &$0)
            $0.write(request.source)
            $0.writeString(request.sourceVersion?.description ?? "")
            $0.writeConditions(of: request.token)
            var metadata = request.metadata ?? ObjectMetadata()
            if request.metadata == nil { metadata.websiteRedirect = request.websiteRedirect }
            let attributes = ObjectAttributes(
                metadata: metadata,
                storageClass: request.storageClass,
                tags: request.tags ?? [],
                access: request.access,
                lock: request.lock
            )
            $0.write(attributes, request.encryption)
            for isSet in [request.metadata != nil, request.tags != nil, request.mode == .automatic] { $0.write(isSet) }
            $0.writeOptional(request.checksums.required)
        }
    }

    /// Runs a copy in the table of copies: into the cached bucket first, if there is one.
    private func run(_ request: CopyRequest) async throws(ClusterError) -> CopyResult {
        try await self.table.run(request.source, to: request.target) { progress throws(ClusterError) in
            let began = self.metadata.environment.time.now
            let cached = self.cachedBucket(for: request)
            do throws(ClusterError) {
                return try await self.copyLatestSource(of: request, to: cached, progress: progress)
            } catch {
                guard cached != nil, error.code == .bucketNotFound else { throw error }
            }
            // Nothing was written. The cached bucket is gone; another one may have its name.
            let waited = self.metadata.environment.time.now.elapsed(since: began)
            if waited >= self.metadata.settings.bucketCacheAge,
                try await self.metadata.writableBucket(request.target.bucket).id != cached?.id
            {
                throw ClusterError(.busy, "the bucket was deleted and created again")
            }
            return try await self.copyLatestSource(of: request, to: nil, progress: progress)
        }
    }

    /// The target's bucket if the copy can be committed without revalidating it.
    ///
    /// As with a short put, a successful accept proves that the bucket exists; otherwise the reference is discarded. A
    /// copy that moves content calls ``revalidateBucket(_:)`` first.
    private func cachedBucket(for request: CopyRequest) -> BucketRecord? {
        guard request.condition == .none, request.mode != .independent, request.lock.isEmpty else { return nil }
        return self.metadata.freshCachedBucket(of: request.target.bucket)
    }

    /// - Throws: `bucketNotFound` if the target's bucket is not the cached one any more.
    func revalidateBucket(_ plan: Plan) async throws(ClusterError) {
        guard plan.hasCachedBucket else { return }
        let bucket = try await self.metadata.writableBucket(plan.target.name.bucket)
        guard bucket.isSameGeneration(as: plan.target.bucket) else {
            throw ClusterError(.bucketNotFound)
        }
    }

    /// Reads the source and, unless it is cached, the target's bucket at the same time.
    ///
    /// Meanwhile it prepares the ballot of the commit, which finds that in the cache. The value that the prepare
    /// returns may be older than the source, so it counts as no read of the target. A false condition would then cost a
    /// write, so a conditional copy prepares later. A copy that its source refuses has prepared in vain, which writes
    /// nothing.
    func findBucketAndSource(
        of request: CopyRequest,
        cached: BucketRecord?,
        progress: CopyProgress
    ) async throws(ClusterError) -> (BucketRecord, (ObjectLocation, Version)) {
        async let found = outcome { () throws(ClusterError) in
            try await self.manifests.archive.findSource(
                request.source,
                version: request.sourceVersion,
                for: progress,
                upstream: self.upstream,
                check: request.sourceCheck
            )
        }
        let bucket: BucketRecord
        if let cached {
            bucket = cached
            _ = await self.metadata.promise(ObjectLocation(name: request.target, bucket: cached).key)
        } else if request.condition == .none {
            bucket = try await self.metadata.prepare(request.target).0.bucket
        } else {
            bucket = try await self.metadata.writableBucket(request.target.bucket)
        }
        let (source, version) = try await found.get()
        if request.condition != .none, bucket.settings.readsThrough {
            try request.check(version, at: source)
            try await self.upstream.prepare(
                for: request.condition,
                at: ObjectLocation(name: request.target, bucket: bucket)
            )
            try progress.check()
        }
        return (bucket, (source, version))
    }

    /// The id for the next attempt; the last one may still get a late reference (rule R10).
    func newVersion(after last: VersionID) -> VersionID {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.orphanSearchIgnoresManifest) { return last }
        #endif
        return self.metadata.newVersion()
    }

    func result(of committed: CommittedVersion, copied: CopiedContent, mode: CopyRequest.Mode, plan: Plan) -> CopyResult
    {
        let version = committed.version
        if let first = committed.firstTry {
            return self.result(repeating: first, version: version, at: plan.target, mode: mode)
        }
        var result = CopyResult(
            summary: version.summary(asCurrentOf: plan.target, self.lifecycleDay),
            mode: mode,
            chunksPulled: copied.chunksPulled,
            bytesMoved: copied.bytesMoved
        )
        result.source = plan.sourceName
        return result
    }

    /// Builds the result of a retry from its first try, and reports no bytes as moved.
    private func result(
        repeating first: RecentRequest,
        version: Version,
        at target: ObjectLocation,
        mode: CopyRequest.Mode
    ) -> CopyResult {
        self.versions.idempotency.countRepetition(.copy)
        let summary = version.summary(asCurrentOf: target, self.lifecycleDay)
        var result = CopyResult(summary: summary, mode: mode, chunksPulled: 0, bytesMoved: 0)
        if case .stored(let source) = first.effect { result.source = source }
        return result
    }
}

extension CopyRequest {
    /// Throws unless the request's conditions and its limit of size allow this source.
    func check(_ version: Version, at source: ObjectLocation) throws(ClusterError) {
        try self.sourceCheck(version.summary(in: source.bucket))
        guard version.size <= self.sizeMax else {
            throw ClusterError(.entityTooLarge, facts: ["bytes": "\(version.size)", "max": "\(self.sizeMax)"])
        }
    }
}
