import Content
import Encryption
import Membership
import MetadataClient
import ObjectStore
import Runtime
import StoreModel

/// Adds bytes to the end of objects.
///
/// Problem: versions and manifests never change, and an append must not copy the object. Idea: it writes a new version
/// that lists the old chunks and one further run, and commits it on condition of the old version.
///
///     read the version ─► store the new bytes, with a small old tail if that is due ─► commit
///
/// Invariant: a committed append has exactly the bytes of the version that it replaces, followed by its own. Source:
/// docs/protocol/appends.md.
final class ObjectAppender: Sendable {
    private let metadata: MetadataClient
    private let versions: VersionWriter
    private let idempotency: Idempotency
    private let membership: Membership
    private let lifecycleDay: LifecycleDay
    private let upstream: any UpstreamSource

    init(versions: VersionWriter, membership: Membership, lifecycleDay: LifecycleDay, upstream: any UpstreamSource) {
        self.metadata = versions.metadata
        self.versions = versions
        self.idempotency = versions.idempotency
        self.membership = membership
        self.lifecycleDay = lifecycleDay
        self.upstream = upstream
    }

    func append(_ request: AppendRequest, body: any BodySource) async throws(ClusterError) -> ObjectSummary {
        // A new cluster learns its format in the background, shortly after it has formed.
        if self.metadata.clusterFormat < .third { await self.membership.raiseFormat() }
        guard self.metadata.clusterFormat >= .third else {
            throw ClusterError(.olderRelease, "appends work once all nodes have run release 0.4.0 or later")
        }
        let body = AppendBody(body)
        do throws(ClusterError) {
            return try await self.extend(request, body: body)
        } catch {
            // The first try of this request may have moved the end of the object.
            guard request.token?.isFirstTry == false, error.code.dependsOnObjects else { throw error }
            try await body.drain()
            let attempt = self.attempt(request, body: body)
            let first = try await self.idempotency.firstTry(of: attempt, at: request.name, after: error)
            self.idempotency.countRepetition(.put)
            return self.summary(first.version, of: request, at: first.location)
        }
    }

    private func extend(_ request: AppendRequest, body: AppendBody) async throws(ClusterError) -> ObjectSummary {
        let began = self.metadata.ballots.now()
        do throws(ClusterError) {
            let (target, record) = try await self.record(of: request)
            let base = record.current
            try Self.check(request, on: base, in: target.bucket)
            let key = try await self.key(of: request, for: base, in: target.bucket)
            let admission = Self.admission(of: request, to: record, in: target.bucket)
            return try await self.versions.withDraft(at: target, admission: admission) {
                draft throws(ClusterError) in
                var content = try await draft.store(body, bytes: request.bytes, after: base, for: request, key: key)
                content.checksums = Self.checksums(of: request, after: base, body: body)
                let committed = try await draft.commit(
                    content,
                    of: request,
                    extending: base,
                    attempt: self.attempt(request, body: body),
                    began: began
                )
                if committed.firstTry != nil { self.idempotency.countRepetition(.put) }
                return self.summary(committed.version, of: request, at: target)
            }
        } catch {
            guard error.code == .versionGone else { throw error }
            throw ClusterError(request.condition == .none ? .invalidWriteOffset : .preconditionFailed)
        }
    }

    /// The result counts as a further object if the old one is kept beside it: as an old version, or by a snapshot.
    private static func admission(
        of request: AppendRequest,
        to record: ObjectRecord,
        in bucket: BucketRecord
    ) -> VersionWriter.Admission {
        guard let base = record.current, base.isNull, !record.hasInSnapshot(base, of: bucket) else {
            return .quota(bytes: request.size)
        }
        return .growth(bytes: request.bytes)
    }

    /// The record of the key, once a live import has brought its object.
    private func record(of request: AppendRequest) async throws(ClusterError) -> (ObjectLocation, ObjectRecord) {
        let name = request.name
        let found = try await self.metadata.withCachedBucket(in: name.bucket, revalidate: self.metadata.writableBucket)
        { bucket in
            await outcome { () throws(ClusterError) in
                try await self.metadata.record(ObjectLocation(name: name, bucket: bucket))
            }
        }
        let target = ObjectLocation(name: name, bucket: found.bucket)
        try target.bucket.checkAcceptsAppends()
        try target.bucket.checkAccepts(request.attributes.lock)
        let isImported: Bool
        do throws(ClusterError) {
            let expected = ExpectedVersion(isRequired: request.offset > 0, size: request.offset)
            isImported = try await self.upstream.prepare(for: .expects(expected), at: target)
        } catch {
            throw error.code == .preconditionFailed ? ClusterError(.invalidWriteOffset) : error
        }
        if !isImported, let record = try found.result?.get() { return (target, record) }
        return (target, try await self.metadata.record(target))
    }

    /// Refuses an append before its body is read.
    private static func check(
        _ request: AppendRequest,
        on base: Version?,
        in bucket: BucketRecord
    ) throws(ClusterError) {
        // An append at 0 needs no right to read, so it learns nothing of an object that has content.
        if let base, request.offset > 0 || base.size == 0 {
            try request.objectCheck(base.summary(in: bucket), bucket.settings)
        }
        if let refusal = request.condition.refusal(on: base) { throw ClusterError(refusal) }
        guard base != nil || request.offset == 0 else { throw ClusterError(.objectNotFound) }
        guard request.offset == base?.size ?? 0 else { throw ClusterError(.invalidWriteOffset) }
        guard request.bytes <= min(Limit.objectBytes, Limit.assembledBytes - request.offset) else {
            throw ClusterError(.entityTooLarge)
        }
    }

    /// The content key of the result: that of the object, or a new one if it has neither a key nor content.
    private func key(
        of request: AppendRequest,
        for base: Version?,
        in bucket: BucketRecord
    ) async throws(ClusterError) -> ContentKey? {
        let keyring = self.metadata.keyring
        guard let encryption = base?.encryption else {
            guard request.offset == 0 || keyring.encryption(request.encryption, in: bucket) == nil else {
                throw ClusterError(
                    .notAppendable,
                    "new bytes have to be encrypted, and the object is not. Copy it onto itself with encryption first"
                )
            }
            return try await keyring.newKey(request.encryption, in: bucket)
        }
        let wrapped = encryption.key
        var customer: CustomerKey?
        switch request.encryption {
        case nil: break
        case .customer(let key)? where wrapped.kind == .customer: customer = key
        case .managed? where wrapped.kind == .managed && !encryption.isPartial: break
        case .named(let name, _)? where wrapped.kind == .named && keyring.keys.version(wrapped.keyID)?.name == name:
            break
        default:
            throw ClusterError(.notAppendable, "an append keeps the encryption of its object, and asks for another")
        }
        if customer != nil { try bucket.checkAcceptsCustomerKeys() }
        return try keyring.unwrap(wrapped, with: customer)
    }

    /// The CRC64NVME of the whole result; nothing if the old bytes have none.
    private static func checksums(of request: AppendRequest, after base: Version?, body: AppendBody) -> [Checksum] {
        let new = body.checksum
        guard request.offset > 0 else { return [new] }
        guard let old = base?.checksums[ofContent: .crc64nvme],
            let value = request.checksums.combine(
                .crc64nvme,
                [(old.value, request.offset), (new.value, request.bytes)]
            )
        else { return [] }
        return [Checksum(algorithm: .crc64nvme, value: value)]
    }

    /// Identifies the tries of an append (rule APPEND-4).
    ///
    /// - Precondition: the body has ended.
    private func attempt(_ request: AppendRequest, body: AppendBody) -> RequestTry? {
        self.idempotency.attempt(request.token, operation: .put, name: request.name) {
            request.condition.encode(into: &$0)
            $0.write(request.attributes, request.encryption)
            $0.write(request.offset)
            $0.write(request.bytes)
            #if INJECTED_BUGS
            if self.metadata.settings.injects(.appendRetryIgnoresBytes) { return }
            #endif
            body.checksum.encode(into: &$0)
        }
    }

    private func summary(_ version: Version, of request: AppendRequest, at target: ObjectLocation) -> ObjectSummary {
        var version = version
        // The answer to a retry lacks the size if its version has been replaced since.
        version.size = request.size
        return version.summary(asCurrentOf: target, self.lifecycleDay)
    }
}

extension AppendRequest {
    /// The size of the result, in bytes.
    fileprivate var size: UInt64 { self.offset + self.bytes }
}

extension BucketRecord {
    /// Each append would be a version of its own, with a list of all runs before it.
    func checkAcceptsAppends() throws(ClusterError) {
        guard self.keepsVersions else { return }
        throw ClusterError(.notAppendable, "a bucket with versioning enabled takes no appends")
    }
}
