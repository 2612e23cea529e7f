import AccessPolicy
import HTTPServer
import NIOHTTP1
package import ObjectStore
import S3Protocol
import StoreModel

/// Operations on a bucket: its creation and deletion, its settings, and lists of its objects.
package final class BucketOperations: StoreClient {
    fileprivate static let ownershipHeader = "x-amz-object-ownership"

    package let store: any ObjectStore
    let settings: S3Settings
    let credentials: any Credentials
    let accessControl: AccessControl
    let defaultOrigins: DefaultOrigins

    init(store: any ObjectStore, settings: S3Settings, credentials: any Credentials, accessControl: AccessControl) {
        self.store = store
        self.settings = settings
        self.credentials = credentials
        self.accessControl = accessControl
        self.defaultOrigins = DefaultOrigins(settings.corsOrigins)
    }

    func listBuckets(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let page = try BucketPage(request.target)
        let all = try await self.withS3Errors(ErrorSubject()) { () throws(ClusterError) in
            try await self.store.buckets()
        }
        guard let user = request.sender.user else { throw S3Error(.accessDenied) }
        var visibility = try BucketVisibility(
            for: user,
            context: try request.policyContext(version: nil),
            time: request.record.time
        )
        var buckets: [BucketSummary] = []
        for bucket in all where try await visibility.shows(bucket) { buckets.append(bucket) }
        let (shown, next) = page.select(from: buckets)
        let document = XMLWriter.document("ListAllMyBucketsResult") { writer in
            writer.owner(user)
            writer.element("Buckets") { writer in
                for bucket in shown {
                    writer.element("Bucket") { writer in
                        writer.element("Name", bucket.name.text)
                        writer.element("CreationDate", bucket.created.calendarTime.iso8601)
                        // S3 returns the region only if the request has parameters.
                        if !request.target.query.isEmpty {
                            writer.element("BucketRegion", self.settings.region)
                        }
                        writer.element("BucketArn", bucket.name.arn)
                    }
                }
            }
            writer.element("Prefix", ifPresent: request.target["prefix"])
            writer.element("ContinuationToken", ifPresent: next)
        }
        return .xml(document)
    }

    /// Creating one's own bucket again succeeds, as in us-east-1 of S3: clients do so before uploads.
    ///
    /// A repetition changes nothing. So it fails if it has tags, or if it states an ACL, an ownership or object
    /// lock that the bucket does not have. Settings and tags are in the bucket's first record, so that it is never
    /// visible without them.
    func createBucket(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let document = try NewBucketDocument(parsing: try await request.wholeBody(bytesMax: Limit.bucketDocumentBytes))
        try self.checkLocation(document.region)
        let context = try request.policyContext(version: nil).with("s3:LocationConstraint", document.region)
        let isAsInMinIO = Authorizer.createsAsInMinIO(request.bucket, by: request.sender.user, context: context)
        var settings = try await self.newBucketSettings(request, isPrivateToRoot: isAsInMinIO)
        settings[.tagging] = try document.tagging()
        let isByPolicy = try Authorizer.authorizeCreation(
            of: request.bucket,
            by: request.sender.user,
            with: settings,
            context: context
        )
        do throws(S3Error) {
            try await self.checkGrants(of: settings, request)
            try await self.withS3Errors(request.subject) { [settings] () throws(ClusterError) in
                let bucket = BucketReference(request.bucket, id: nil, permissions: request.permissions)
                try await self.store.createBucket(bucket, settings: settings)
            }
        } catch  where error.code == .bucketAlreadyOwnedByYou {
            let found = try await self.bucket(request)
            let existing = found.settings
            // Only root's buckets count as own by a policy: another owner would get the uploads.
            let owner = existing.access.owner
            guard owner == request.sender.recordID || isByPolicy && owner.isEmpty else {
                throw S3Error(.bucketAlreadyExists, nil, error.elements)
            }
            // A fork that is not complete may still be removed.
            guard !found.isFilling else { throw S3Error(ClusterError(.forkInProgress), about: request.subject) }
            guard document.tags.isEmpty, try existing.has(settings, statedBy: request) else { throw error }
        }
        return .empty(.ok, headers: ["Location": "/\(request.bucket)", "x-amz-bucket-arn": request.bucket.arn])
    }

    /// Refuses grants that a new bucket would not allow; an existing bucket is reported as that.
    private func checkGrants(of settings: BucketSettings, _ request: GatewayRequest) async throws(S3Error) {
        let isEnforced = ObjectOwnership(of: settings) == .enforced
        guard !settings.access.grants.isEmpty, isEnforced || settings.access.isBlocked(by: settings) else { return }
        if (try? await self.store.bucket(request.bucket)) != nil {
            throw S3Error(ClusterError(.bucketAlreadyOwned, bucket: request.bucket), about: request.subject)
        }
        throw S3Error(isEnforced ? .invalidBucketAclWithObjectOwnership : .invalidBucketAclWithBlockPublicAccess)
    }

    /// The settings of a new bucket from the headers.
    private func newBucketSettings(_ request: GatewayRequest, isPrivateToRoot: Bool) async throws(S3Error)
        -> BucketSettings
    {
        let owner = isPrivateToRoot ? "" : request.sender.recordID
        var settings = BucketSettings(privateTo: owner)
        if let text = request.headers.first(Self.ownershipHeader) {
            guard let ownership = ObjectOwnership(rawValue: text) else {
                throw .invalidArgument("Invalid \(Self.ownershipHeader) header", Self.ownershipHeader, text)
            }
            settings[.ownershipControls] = Array(ownership.rawValue.utf8)
        }
        let isIgnored = isPrivateToRoot || self.accessControl.ignoresACLs(under: settings)
        let headers = isIgnored ? nil : try AccessHeaders.read(request.headers)
        settings.access = try await self.accessControl.list(headers, owner: owner, bucketOwner: nil)
        let lockHeader = "x-amz-bucket-object-lock-enabled"
        switch request.headers.first(lockHeader)?.lowercased() {
        case nil, "false": break
        case "true": settings.enableObjectLock()
        case let text?: throw .invalidArgument("The value must be true or false.", lockHeader, text)
        }
        return settings
    }

    private func checkLocation(_ region: String?) throws(S3Error) {
        guard !self.settings.acceptsAnyRegion, let region, !region.isEmpty, region != self.settings.region else {
            return
        }
        throw S3Error(
            .illegalLocationConstraint,
            "The \(region) location constraint is incompatible for the region specific endpoint "
                + "this request was sent to."
        )
    }

    func headBucket(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let bucket = try await self.bucket(request)
        var headers: ResponseHeaders = [
            "x-amz-bucket-region": self.settings.region,
            "x-amz-bucket-arn": request.bucket.arn,
            "x-amz-access-point-alias": "false",
        ]
        guard request.snapshot == nil else { return .empty(.ok, headers: headers) }
        headers.addSnapshotHeaders(of: bucket)
        // As Ceph's RADOS Gateway. The bucket exists also if its sizes are not available.
        if let usage = try? await self.store.usage(of: request.authorizedBucket) {
            headers.add(name: "X-RGW-Object-Count", value: "\(usage.objects &+ usage.oldVersions)")
            headers.add(name: "X-RGW-Bytes-Used", value: "\(usage.bytes &+ usage.oldBytes)")
        }
        return .empty(.ok, headers: headers)
    }

    /// Deletes a bucket that has no versions, together with its open uploads.
    ///
    /// As in S3: tools that empty a bucket do not look for open uploads.
    func deleteBucket(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        do throws(S3Error) {
            try await self.removeBucket(request)
        } catch  where error.code == .bucketNotEmpty {
            guard try await self.abortUploadsOfEmptyBucket(request) else { throw error }
            try await self.removeBucket(request)
        }
        return .empty(.noContent)
    }

    private func removeBucket(_ request: GatewayRequest) async throws(S3Error) {
        try await self.withS3Errors(request.subject) { () throws(ClusterError) in
            try await self.store.deleteBucket(request.authorizedBucket)
        }
    }

    /// Aborts all open uploads; returns false without doing so if the bucket has a version, a delete marker, a snapshot
    /// or an unfinished move.
    private func abortUploadsOfEmptyBucket(_ request: GatewayRequest) async throws(S3Error) -> Bool {
        try await self.withS3Errors(request.subject) { () throws(ClusterError) in
            let summary = try await self.bucket(request.bucket, for: request)
            let bucket = request.authorizedBucket
            guard summary.snapshots.isEmpty, !summary.settings.hasUnfinishedImport else { return false }
            let versions = try await self.store.listVersions(ListVersionsRequest(bucket: bucket, limit: 1))
            guard versions.entries.isEmpty else { return false }
            for _ in 0..<Self.pagesOfUploads {
                let page = try await self.store.listUploads(
                    ListUploadsRequest(bucket: bucket, limit: Limit.listEntries)
                )
                for case .upload(let key, let upload) in page.entries {
                    let name = UploadName(ObjectName(bucket, key), upload.id)
                    do throws(ClusterError) {
                        try await self.store.abortUpload(name)
                    } catch  where error.code == .uploadNotFound {
                        continue
                    }
                }
                if page.next == nil { break }
            }
            return true
        }
    }

    /// Pages of uploads that one request aborts; with more, the response is `BucketNotEmpty`, and a retry continues.
    private static var pagesOfUploads: Int { 10 }

    func bucketLocation(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        try await self.checkBucket(request)
        // us-east-1 is an empty element. Source: S3 API Reference, "GetBucketLocation".
        let region = self.settings.region == "us-east-1" ? "" : self.settings.region
        var writer = XMLWriter()
        writer.element("LocationConstraint", attributes: [("xmlns", XMLWriter.namespace)], region)
        return .xml(writer.bytes)
    }
}

extension BucketSettings {
    /// Whether a bucket with these settings has all that the headers of a CreateBucket ask for.
    fileprivate func has(_ wanted: BucketSettings, statedBy request: GatewayRequest) throws(S3Error) -> Bool {
        if try AccessHeaders.read(request.headers) != nil {
            guard Set(self.access.grants) == Set(wanted.access.grants),
                self.access.isOwnerLimited == wanted.access.isOwnerLimited
            else { return false }
        }
        if request.headers.first(BucketOperations.ownershipHeader) != nil {
            guard ObjectOwnership(of: self) == ObjectOwnership(of: wanted) else { return false }
        }
        return self.hasObjectLock || !wanted.hasObjectLock
    }
}

/// The page of buckets that the request selects.
private struct BucketPage {
    let prefix: String
    let limit: Int
    let after: String

    init(_ target: RequestTarget) throws(S3Error) {
        self.prefix = target["prefix"] ?? ""
        if let text = target["max-buckets"] {
            guard let limit = Int(text), (1...10_000).contains(limit) else {
                throw .invalidArgument("Invalid max-buckets (valid: 1 to 10000).", "max-buckets", text)
            }
            self.limit = limit
        } else {
            self.limit = 10_000
        }
        if let token = target["continuation-token"], !token.isEmpty {
            self.after = String(decoding: try ContinuationToken.bytes(token), as: UTF8.self)
        } else {
            self.after = ""
        }
    }

    func select(from buckets: [BucketSummary]) -> ([BucketSummary], next: String?) {
        let matching = buckets.filter { bucket in
            bucket.name.text.utf8.starts(with: self.prefix.utf8)
                && self.after.utf8.lexicographicallyPrecedes(bucket.name.text.utf8)
        }
        let shown = Array(matching.prefix(self.limit))
        guard matching.count > shown.count, let last = shown.last else { return (shown, nil) }
        return (shown, ContinuationToken.text(Array(last.name.text.utf8)))
    }
}

extension GatewayRequest {
    package var subject: ErrorSubject {
        ErrorSubject(
            bucket: self.resource.bucket?.text,
            key: self.resource.key?.description,
            version: self.target["versionId"],
            method: self.method.rawValue
        )
    }
}

extension BucketName {
    /// The bucket's Amazon Resource Name (ARN), as in policies.
    package var arn: String { "arn:aws:s3:::\(self)" }
}

extension XMLWriter {
    package mutating func owner(_ owner: S3User, as name: String = "Owner") {
        self.element(name) { writer in
            writer.element("ID", owner.id)
            writer.element("DisplayName", owner.displayName)
        }
    }
}
