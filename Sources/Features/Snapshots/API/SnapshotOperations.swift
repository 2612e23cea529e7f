import AccessPolicy
import HTTPServer
import Jobs
import JobsAPI
import NIOHTTP1
import ObjectStore
import Runtime
import S3Gateway
import S3Protocol
import Snapshots
import StoreModel

// swift-format-ignore
/// The S3 operations that a request selects with a snapshot header.
///
/// Each handler authorizes its request itself.
extension SnapshotOperations {
    var operations: [S3Operation] { [self.createSnapshot, self.listSnapshots, self.deleteSnapshot, self.createFork] }

    private var createSnapshot: S3Operation {
        S3Operation(
            "CreateSnapshot", route: .bucket(.PUT), selector: .snapshotHeaders([[SnapshotHeaders.snapshot]]),
            action: "s3:CreateSnapshot", authority: .authenticatedUsers, effect: .none, traits: [.managesSnapshots]
        ) { _, request, _ throws(S3Error) in try await self.create(request) }
    }

    private var listSnapshots: S3Operation {
        S3Operation(
            "ListSnapshots", route: .service(.GET), selector: .snapshotHeaders([[SnapshotHeaders.snapshot]]),
            action: "s3:ListSnapshots", authority: .authenticatedUsers, effect: .none, traits: [.managesSnapshots]
        ) { _, request, _ throws(S3Error) in try await self.list(request) }
    }

    private var deleteSnapshot: S3Operation {
        S3Operation(
            "DeleteSnapshot", route: .bucket(.DELETE), selector: .snapshotHeaders([[SnapshotHeaders.version]]),
            action: "s3:DeleteSnapshot", authority: .authenticatedUsers, effect: .none, traits: [.managesSnapshots]
        ) { _, request, _ throws(S3Error) in try await self.delete(request) }
    }

    private var createFork: S3Operation {
        let source = SnapshotHeaders.forkSource
        return S3Operation(
            "CreateFork", route: .bucket(.PUT),
            selector: .snapshotHeaders([[source], [source, SnapshotHeaders.forkVersion]]),
            action: "s3:CreateBucket", authority: .authenticatedUsers, effect: .none
        ) { _, request, _ throws(S3Error) in try await self.fork(request) }
    }
}

/// Handles the S3 requests that create, list and delete snapshots, and that create forks.
final class SnapshotOperations: StoreClient {
    /// How long the request for a fork waits for the fork's job.
    ///
    /// The value stays below the 60 s after which clients give up.
    private static let forkWaitMax = Duration.seconds(30)

    let store: any ObjectStore
    let snapshots: SnapshotRegistry
    private let credentials: any Credentials
    private let time: any TimeSource

    init(
        store: any ObjectStore,
        snapshots: SnapshotRegistry,
        credentials: any Credentials,
        time: any TimeSource
    ) {
        self.credentials = credentials
        self.store = store
        self.snapshots = snapshots
        self.time = time
    }

    func create(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let text = request.snapshotParameter(SnapshotHeaders.snapshot) ?? ""
        let given = ["true; name=", "true;name="].first(where: text.hasPrefix).map {
            String(text.dropFirst($0.count))
        }
        let name = given.flatMap(SnapshotName.init)
        guard text == "true" || name?.isReserved == false else {
            throw .invalidArgument(
                "Expected true, or true; name=NAME. A name has \(SnapshotName.rule), and does not "
                    + "begin with auto-, undo-, fork- or point-.",
                SnapshotHeaders.snapshot,
                text
            )
        }
        try await self.authorize(self.createSnapshot, of: request.bucket, for: request)
        var creation = SnapshotRequest(of: request.authorizedBucket, name: name)
        creation.token = request.invocationID
        let created = try await self.withS3Errors(request.subject) { () throws(ClusterError) in
            try await self.snapshots.create(creation)
        }
        return .empty(.ok, headers: [SnapshotHeaders.version: created.snapshot.version])
    }

    /// Lists a bucket's snapshots in the format of ListBuckets, newest first.
    func list(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let bucket = try await self.authorize(
            self.listSnapshots,
            of: try request.bucket(in: SnapshotHeaders.snapshot),
            for: request
        )
        let document = XMLWriter.document("ListAllMyBucketsResult") { writer in
            writer.element("Buckets") { writer in
                for snapshot in bucket.snapshots.reversed() {
                    writer.element("Bucket") { writer in
                        writer.element("Name", snapshot.version + (snapshot.name.map { "; name=\($0)" } ?? ""))
                        writer.element("CreationDate", snapshot.created.calendarTime.iso8601)
                    }
                }
            }
        }
        return .xml(document)
    }

    func delete(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        try await self.authorize(self.deleteSnapshot, of: request.bucket, for: request)
        let label = request.snapshotParameter(SnapshotHeaders.version) ?? ""
        try await self.withS3Errors(request.subject) { () throws(ClusterError) in
            try await self.snapshots.delete(label, of: request.authorizedBucket, asAdministrator: false)
        }
        return .empty(.noContent)
    }

    /// Creates a fork, and answers once the fork has all its objects.
    ///
    /// If that takes too long the answer is 503, and a retry of the request waits for the same job.
    func fork(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let source = try await self.authorize(
            self.createSnapshot,
            of: try request.bucket(in: SnapshotHeaders.forkSource),
            isFork: true,
            for: request
        )
        guard case .user(let verified, _) = request.sender, let user = request.sender.user,
            let sender = JobSender(accessKey: verified.accessKey, of: user)
        else { throw S3Error(.accessDenied) }
        try await Self.checkSettings(ofFork: request, source: source)
        let label = request.snapshotParameter(SnapshotHeaders.forkVersion)
        let job = try await self.withS3Errors(request.subject) { () throws(ClusterError) in
            try await self.waitForEnd(
                of: try await self.snapshots.fork(
                    request.reference(to: source.name),
                    at: label,
                    as: request.bucket,
                    for: sender,
                    policy: PolicyText.denials
                ),
                request.bucket
            )
        }
        guard job.state == .done, job.progress.failed.keys == 0 else {
            let reason = (job.failure ?? job.progress.report.first?.problem)?.text.message ?? "It was cancelled."
            throw S3Error(.invalidBucketState, "The fork has failed, and is removed: see the job \(job.id). \(reason)")
        }
        return .empty(.ok, headers: ["Location": "/\(request.bucket)"])
    }

    /// Throws `NotImplemented` if the request states a setting that the fork would not get.
    private static func checkSettings(ofFork request: GatewayRequest, source: BucketSummary) async throws(S3Error) {
        let body = try await request.wholeBody(bytesMax: Limit.bucketDocumentBytes)
        guard try NewBucketDocument(parsing: body).tags.isEmpty else {
            throw .notImplemented("A fork with tags")
        }
        guard request.headers.first("x-amz-bucket-object-lock-enabled")?.lowercased() != "true" else {
            throw .notImplemented("A fork with object lock")
        }
        guard [nil, .canned("private")].contains(try AccessHeaders.read(request.headers)) else {
            throw .notImplemented("A fork with an ACL")
        }
        let ownership = request.headers.first("x-amz-object-ownership")
        let inherited = source.settings[.ownershipControls] == nil ? .enforced : ObjectOwnership(of: source.settings)
        guard ownership == nil || ownership == inherited.rawValue else {
            throw .notImplemented("A fork with another object ownership than its source")
        }
    }

    /// Waits until the fork's job has ended and the new bucket is open.
    ///
    /// - Throws: `forkInProgress` if that does not happen in time; `quotaExceeded` if other writes took the room before
    ///   the job could reserve it.
    private func waitForEnd(of started: JobRecord, _ name: BucketName) async throws(ClusterError) -> JobRecord {
        let began = self.time.now
        while self.time.now.elapsed(since: began) < Self.forkWaitMax, !Task.isCancelled {
            if let job = try await self.snapshots.jobs.jobs().first(where: { $0.id == started.id }), !job.state.isActive
            {
                if job.failure == .quotaExceeded {
                    // The fork has exceeded a quota, so the empty bucket that was created for it is being deleted. The
                    // error is thrown only once that bucket is gone; until then the loop keeps waiting.
                    guard (try? await self.store.bucket(name))?.created == job.created else {
                        throw ClusterError(.quotaExceeded, "the fork does not fit into a quota")
                    }
                } else {
                    guard job.state == .done, job.progress.failed.keys == 0, try await self.store.bucket(name).isFilling
                    else { return job }
                }
            }
            await self.time.sleep(for: .milliseconds(5) + self.time.now.elapsed(since: began) / 50)
        }
        throw ClusterError(.forkInProgress)
    }

    /// Checks that the sender may perform an action on a bucket.
    ///
    /// - Throws: `AccessDenied`, or `NoSuchBucket`.
    @discardableResult
    private func authorize(
        _ operation: S3Operation,
        of name: BucketName,
        isFork: Bool = false,
        for request: GatewayRequest
    ) async throws(S3Error) -> BucketSummary {
        let bucket = try await self.withS3Errors(ErrorSubject(bucket: name.text)) { () throws(ClusterError) in
            try await self.bucket(name, for: request)
        }
        let user = request.sender.user
        let access = await BucketAccess(bucket, for: user, credentials: self.credentials)
        // `s3:prefix` and `s3:delimiter` are removed from the policy context, because snapshot operations ignore these
        // parameters. Otherwise a user who may list only one prefix could satisfy the policy's condition just by adding
        // `prefix` to the request.
        let context = try request.policyContext(version: nil).with("s3:prefix", nil).with("s3:delimiter", nil)
        try Authorizer.authorizeSnapshots(
            operation,
            of: access,
            by: user,
            context: context
        )
        if isFork {
            try Authorizer.authorizeFork(of: access, as: request.bucket, by: user, context: context)
        }
        request.onRenewal { renewed, _ throws(S3Error) in
            try await self.authorize(operation, of: name, isFork: isFork, for: renewed)
        }
        return bucket
    }
}

extension GatewayRequest {
    fileprivate func bucket(in header: String) throws(S3Error) -> BucketName {
        guard let name = self.snapshotParameter(header).flatMap(BucketName.init) else {
            throw S3Error(.invalidBucketName)
        }
        return name
    }
}
