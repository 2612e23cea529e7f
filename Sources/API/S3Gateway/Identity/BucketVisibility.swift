import AccessPolicy
package import HTTPServer
package import ObjectStore
package import Runtime
package import S3Protocol
import StoreModel

/// Selects the buckets of a list: those that a user owns, or that its own policies let it list.
///
/// As in MinIO, a policy for MinIO also shows the buckets whose location it lets the user read, and all buckets if it
/// allows `s3:ListAllMyBuckets`. Its Deny of that action only takes that away.
package struct BucketVisibility {
    private let user: S3User
    private let context: PolicyContext
    private let time: any TimeSource
    /// Whether the policies of the key and the session allow `s3:ListAllMyBuckets`.
    private let listsAll: Bool
    /// Whether a policy for MinIO allows `s3:ListAllMyBuckets`.
    private let showsAll: Bool
    private var stepsSpent = 0

    /// For a request to the console.
    ///
    /// - Throws: `AccessDenied` if a policy denies `s3:ListAllMyBuckets`.
    package init(for user: S3User, from client: ClientAddress, isSecure: Bool, time: any TimeSource) throws(S3Error) {
        var context = PolicyContext(of: user, at: time.calendarTime)
        context.set(client, isSecure: isSecure)
        try self.init(for: user, context: context, time: time)
    }

    init(for user: S3User, context: PolicyContext, time: any TimeSource) throws(S3Error) {
        let request = user.request("s3:ListAllMyBuckets", on: "arn:aws:s3:::*", context: context)
        guard !user.rules.hasDenial(of: request, among: { !$0.isOfMinIO }) else { throw S3Error(.accessDenied) }
        var budget = PolicyBudget()
        self.listsAll = user.rules.isWithinBoundaries(request, &budget)
        self.showsAll = user.rules.allowsAsInMinIO(request, &budget)
        self.user = user
        self.context = context.with("s3:prefix", "").with("s3:delimiter", "/")
        self.time = time
    }

    /// Whether the list has a bucket; `isGranted` counts like its ownership.
    ///
    /// - Throws: `AccessDenied` if the whole list takes more steps than one request has.
    package mutating func shows(_ bucket: BucketSummary, isGranted: Bool = false) async throws(S3Error) -> Bool {
        let isOwn = isGranted || bucket.isOwned(by: self.user)
        if self.showsAll || isOwn && self.listsAll { return true }
        var rules = self.user.rules
        guard isOwn || !rules.policies.isEmpty else { return false }
        guard self.stepsSpent <= PolicyBudget.requestSteps else { throw PolicyBudget.exhaustion }
        if self.listsAll { rules.boundaries.removeAll { !$0.hasStatementsOfMinIO } }

        var budget = PolicyBudget()
        let decision = rules.decision(
            on: self.user.request("s3:ListBucket", on: bucket.name.arn, context: self.context),
            &budget
        )
        let location = self.user.request("s3:GetBucketLocation", on: bucket.name.arn, context: self.context)
        let isShown = (isOwn ? decision != .denied : decision == .allowed) || rules.allowsAsInMinIO(location, &budget)
        let pauses = self.stepsSpent / PolicyBudget.decisionSteps
        self.stepsSpent += PolicyBudget.decisionSteps - budget.steps
        if self.stepsSpent / PolicyBudget.decisionSteps > pauses {
            // The event loop serves other requests meanwhile.
            await self.time.sleep(for: .milliseconds(1))
        }
        return isShown
    }
}
