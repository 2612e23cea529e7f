import AccessPolicy
import NIOCore
package import ObjectStore
import S3Protocol
import StoreModel

/// Reads what ``Authorizer`` needs for a request.
package final class AccessControl: StoreClient {
    package let store: any ObjectStore
    package let credentials: any Credentials
    let snapshots: SnapshotRouter
    let settings: S3Settings

    init(store: any ObjectStore, snapshots: SnapshotRouter, credentials: any Credentials, settings: S3Settings) {
        self.settings = settings
        self.snapshots = snapshots
        self.store = store
        self.credentials = credentials
    }

    /// Authorizes a request.
    ///
    /// Requests of the root user need no lookup of the bucket.
    ///
    /// - Returns: the request with its authorization.
    /// - Throws: `AccessDenied`, or `NoSuchBucket`.
    func authorize(_ request: GatewayRequest, operation: S3Operation) async throws(S3Error) -> GatewayRequest {
        let version = request.target["versionId"]
        var action = Authorizer.Action(operation, hasVersion: version != nil)
        let user = request.sender.user
        if action.authority == .allUsers || action.authority == .authenticatedUsers {
            try Authorizer.authorize(user, action, on: .service)
            return request
        }
        try await self.checkExpectedOwner(request)
        try await self.checkIsNoOwnImport(request)
        if Authorizer.isUnrestricted(user) { return request }
        var access = await BucketAccess(
            try await self.bucket(request),
            for: user,
            credentials: self.credentials,
            mayReplicate: request.mayBeOfReplication(operation)
        )
        try request.checkIsNoFormerSource(of: access.bucket)
        if request.snapshot != nil {
            let object = request.resource.key == nil ? nil : request.object
            access = try await self.access(toSnapshotOf: access, reading: object)
        } else if case .object = action.authority, access.drafts != .shown {
            access = try await self.access(access, toPresent: request.object, for: user)
        }
        // The keys of a DeleteObjects are authorized one by one, a part together with its upload.
        guard !operation.traits.contains(.authorizedByHandler) else {
            let isAnonymousDeletion = operation == .deleteObjects && user == nil
            if isAnonymousDeletion || action.authority == .bucketOwner, !access.hasPolicy {
                // Without a policy the body changes no decision, so it need not be waited for.
                try Authorizer.authorize(user, action, on: .bucket(access))
            }
            return request.with(.none, access: access)
        }
        var context = try request.policyContext(version: version, of: operation)
        if operation.writesObject, access.hasPolicy {
            try await self.describeObject(writtenBy: operation, request, to: access, in: &context)
        }
        action.further = operation.furtherActions(request, hasVersion: version != nil)
        let authorization = try Authorizer.authorize(
            user,
            action,
            on: .bucket(access, key: request.resource.key),
            context: context
        )
        let authorized = request.with(authorization, access: access)
        try await self.checkCondition(of: operation, authorized)
        return authorized
    }

    /// The source of a copy, and the access control of its bucket or snapshot; nil for root.
    func access(
        to source: CopySource,
        in bucket: (name: BucketName, snapshot: UInt64?),
        _ request: GatewayRequest
    ) async throws(S3Error) -> (name: ObjectName, access: BucketAccess?) {
        let access =
            Authorizer.isUnrestricted(request.sender.user)
            ? nil : try await self.access(toBucket: bucket.name, of: source, request)
        let name = ObjectName(request.reference(to: bucket.name), source.key, snapshot: bucket.snapshot)
        guard let access else { return (name, nil) }
        guard name.snapshot != nil else {
            return (name, try await self.access(access, toPresent: name, for: request.sender.user))
        }
        return (name, try await self.access(toSnapshotOf: access, reading: name))
    }

    private func access(
        toBucket name: BucketName,
        of source: CopySource,
        _ request: GatewayRequest
    ) async throws(S3Error) -> BucketAccess {
        if let own = request.access, own.bucket.name == name { return own }
        var subject = request.subject
        subject.source = source
        let bucket = try await self.withS3Errors(subject) { () throws(ClusterError) in
            do throws(ClusterError) {
                return try await self.bucket(name, for: request)
            } catch {
                guard error.code == .bucketNotFound else { throw error }
                throw ClusterError(.sourceBucketNotFound)
            }
        }
        return await BucketAccess(
            bucket,
            for: request.sender.user,
            credentials: self.credentials,
            mayReplicate: request.access?.isReplicating == true
        )
    }

    /// Authorizes the deletion of one key: in a DeleteObjects, or as the source of a rename.
    ///
    /// `etag` is its condition, as the client wrote it, and `context` that of the request.
    func checkDeletion(
        of key: ObjectKey,
        version: String?,
        ifMatch etag: String?,
        request: GatewayRequest,
        context: PolicyContext
    ) throws(S3Error) {
        try request.authorize(
            .init(.deleteObject, hasVersion: version != nil),
            key: key,
            context: context.with("s3:VersionId", version).with("s3:if-match", etag)
        )
    }

    private static let ownerHeaders = ["x-amz-expected-bucket-owner", "x-amz-source-expected-bucket-owner"]

    /// Refuses the request of an import into this cluster, unless that has begun with this source.
    ///
    /// The address of an old store often goes to the cluster that replaces it (rule UP-11).
    private func checkIsNoOwnImport(_ request: GatewayRequest) async throws(S3Error) {
        guard let text = request.headers.first(ImportTarget.header),
            let name = BucketName(String(text.prefix { $0 != "/" }))
        else { return }
        let target: BucketSummary
        do throws(ClusterError) { target = try await self.store.bucket(name) } catch {
            if error.code == .bucketNotFound { return }
            throw S3Error(error, about: request.subject)
        }
        guard text == "\(ImportTarget(name, id: target.id))" else { return }
        // This cluster need not have a bucket with the name of the source, so that is read last.
        guard target.settings.upstream?.isInternal != false, try await self.bucket(request).id != target.id else {
            throw S3Error(.importFromItself)
        }
    }

    /// Throws `AccessDenied` if the request expects another bucket owner.
    private func checkExpectedOwner(_ request: GatewayRequest) async throws(S3Error) {
        for name in Self.ownerHeaders {
            guard let expected = request.headers.first(name) else { continue }
            guard expected.utf8.count == 12, expected.hasOnlyDigits else {
                throw S3Error(
                    .invalidBucketOwner,
                    "The value of the expected bucket owner parameter must be an AWS Account ID... " + "[\(expected)]"
                )
            }
            var bucket = request.bucket
            if name.hasPrefix("x-amz-source"), let text = request.headers.first("x-amz-copy-source") {
                bucket = try await self.snapshots.bucket(of: try CopySource(parsing: text)).name
            }
            let found = try await self.withS3Errors(request.subject) { () throws(ClusterError) in
                try await self.bucket(bucket, for: request)
            }
            let users = await self.credentials.users()
            guard expected == users.owner(found.settings.access.owner).account else { throw S3Error(.accessDenied) }
        }
    }
}
