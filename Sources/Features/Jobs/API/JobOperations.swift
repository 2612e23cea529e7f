import AccessPolicy
import Jobs
import NIOHTTP1
import ObjectStore
import S3Gateway
import S3Protocol
import StoreModel

// swift-format-ignore
/// The operations that start, show and cancel jobs; they are an extension of S3 (docs/reference/jobs.md).
extension JobOperations {
    var operations: [S3Operation] { [self.startJob, self.getJobs, self.cancelJob] }

    /// Starts a job.
    ///
    /// The handler checks that the sender may list the source; the job itself authorizes each key.
    private var startJob: S3Operation {
        S3Operation(
            "StartJob", route: .bucket(.POST, JobOperations.subresource), action: "s3:ListBucket",
            authority: .bucket(.read), effect: .none, traits: [.authorizedByHandler, .keepsAttributes]
        ) { _, request, _ throws(S3Error) in
            try await self.start(request)
        }
    }

    private var getJobs: S3Operation {
        S3Operation(
            "GetJobs",
            route: .service(.GET, JobOperations.subresource),
            action: "s3:GetJobs", authority: .authenticatedUsers, effect: .none
        ) { _, request, _ throws(S3Error) in
            try await self.get(request)
        }
    }

    private var cancelJob: S3Operation {
        S3Operation(
            "CancelJob",
            route: .service(.DELETE, JobOperations.subresource),
            action: "s3:CancelJob", authority: .authenticatedUsers, effect: .none
        ) { _, request, _ throws(S3Error) in
            try await self.cancel(request)
        }
    }
}

/// Starts, shows and cancels jobs.
///
/// A user sees only its own jobs, and root sees all jobs.
final class JobOperations: StoreClient {
    /// The query parameter of all operations on jobs; its value is the id of a job, or empty.
    static let subresource = "triolet-job"

    let store: any ObjectStore
    private let jobs: JobRegistry
    private let credentials: any Credentials

    init(store: any ObjectStore, jobs: JobRegistry, credentials: any Credentials) {
        self.store = store
        self.jobs = jobs
        self.credentials = credentials
    }

    func start(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        guard case .user(let verified, _) = request.sender, let user = request.sender.user else {
            throw S3Error(.accessDenied)
        }
        let definition = try JobDefinition(
            parsing: try await request.wholeBody(bytesMax: JobDefinition.documentBytesMax),
            bucket: request.bucket
        )
        // A job of the root user keeps no condition keys, because no policy applies to that user.
        let attributes = Authorizer.isUnrestricted(user) ? [] : try request.policyContext(version: nil).senderAttributes
        guard let sender = JobSender(accessKey: verified.accessKey, of: user, context: attributes) else {
            throw S3Error(.invalidRequest, "User-Agent and Referer are too long for a job.")
        }
        try definition.authorizeListing(
            for: user,
            in: request.access,
            context: PolicyContext(of: sender, as: user, at: request.received)
        )

        let subject = ErrorSubject(bucket: definition.target?.bucket.text, sourceBucket: request.bucket.text)
        let earlier = request.target[Self.subresource] == "" ? nil : try await self.job(request)
        let started = try await self.withS3Errors(subject) { () throws(ClusterError) in
            try await self.jobs.start(definition, in: request.authorizedBucket, for: sender, following: earlier)
        }
        return await self.response(try started.mapError { S3Error($0) }.get())
    }

    /// Responds with the job that the request names, or with all jobs that the sender may see.
    func get(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        guard request.target[Self.subresource] == "" else {
            return await self.response(try await self.job(request))
        }
        let jobs = try await self.visibleJobs(request)
        let users = await self.credentials.users()
        let document = XMLWriter.document("ListJobsResult") { writer in
            for job in jobs {
                writer.element("Job") {
                    job.write(to: &$0, owner: users.owner(job.sender.user), withReport: false)
                }
            }
        }
        return .xml(document)
    }

    func cancel(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let job = try await self.job(request)
        if let own = request.sender.user?.role?.name, let role = job.sender.role, role != own {
            throw S3Error(.accessDenied, "The job was started in another role.")
        }
        guard job.sender != .administrator else {
            throw S3Error(.accessDenied, "Only the admin API can cancel a job that it has started.")
        }
        let cancelled = try await self.withS3Errors(ErrorSubject()) { () throws(ClusterError) in
            try await request.confirmPermissions()
            return try await self.jobs.cancel(job.id)
        }
        return await self.response(cancelled ?? job)
    }

    private func visibleJobs(_ request: GatewayRequest) async throws(S3Error) -> [JobRecord] {
        let all = try await self.withS3Errors(ErrorSubject()) { () throws(ClusterError) in
            try await self.jobs.jobs()
        }
        guard case .user(let verified, _) = request.sender, let user = request.sender.user else { return [] }
        let context = try request.policyContext(version: nil)
        let action = self.getJobs
        let rules = IdentityRules(policies: user.rules.policies)
        var budget = PolicyBudget(steps: PolicyBudget.requestSteps / 4)
        return all.filter { job in
            guard Authorizer.allows(user, action, onPropertyOf: job.sender.user) else { return false }
            // An access key or session with restricted permissions sees only the jobs that it started itself. The
            // user's other jobs may reveal object keys that this access key or session is not allowed to list.
            let isOwn = job.sender.accessKey == verified.accessKey
            guard isOwn || user.rules.boundaries.isEmpty else { return false }
            let source = job.definition.source
            let listing = user.request(
                "s3:ListBucket",
                on: source.bucket.arn,
                context: context.with("s3:prefix", source.text)
            )
            return switch rules.decision(on: listing, &budget) {
            case .allowed: true
            case .denied: false
            // No policy allows or denies listing the job's source. In this case a web identity sees a job from another
            // of its sessions only if both sessions have the same role, because a different role may have had access to
            // other objects.
            case .silent: isOwn || user.role == nil || user.role?.name == job.sender.role
            }
        }
    }

    private func job(_ request: GatewayRequest) async throws(S3Error) -> JobRecord {
        let id = request.target[Self.subresource].flatMap { JobID($0) }
        guard let job = try await self.visibleJobs(request).first(where: { $0.id == id }) else {
            throw S3Error(.noSuchJob)
        }
        return job
    }

    private func response(_ job: JobRecord) async -> GatewayResponse {
        let owner = await self.credentials.users().owner(job.sender.user)
        return .xml(XMLWriter.document("Job") { job.write(to: &$0, owner: owner, withReport: true) })
    }
}

extension S3Error {
    fileprivate init(_ refusal: JobRefusal) {
        switch refusal {
        case .overlap:
            self.init(.invalidRequest, "Source and target overlap: one begins with the other.")
        case .targetNotVersioned:
            self.init(.invalidRequest, JobProblem.targetNotVersioned.text.message)
        case .userLimit:
            self.init(.slowDown, "A user may have \(Limit.userJobs) active jobs. Wait for one, or cancel it.")
        case .clusterLimit, .conflict:
            self.init(.slowDown, "The cluster has too many active jobs. Try again later.")
        case .olderRelease:
            self.init(.serviceUnavailable, "Jobs start once all nodes have run release 0.3.0 or later.")
        }
    }
}
