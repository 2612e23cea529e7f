import AccessPolicy
package import ObjectStore
import Runtime
import S3Protocol
package import StoreModel

/// A request that an administrator describes, to learn what decides it: `triolet policy explain`.
///
/// ``Authorizer`` gives the verdict, as for a real request. This type only searches for its reason.
package struct AccessQuestion: Sendable {
    package struct Answer: Sendable {
        package let isAllowed: Bool
        /// Completes "allowed by" or "denied by": `statement 2 (Home) of the policy team`.
        package let reason: String
    }

    /// The actions that requests have, by their names in lower case.
    private static func actions(of operations: OperationTable) -> [String: Authorizer.Action] {
        let ofOperations = operations.all.filter {
            $0.route.resource != .service && $0.authority != .allUsers || $0.traits.contains(.managesSnapshots)
        }.flatMap { [Authorizer.Action($0), Authorizer.Action($0, hasVersion: true)] }
        let bypass = Authorizer.Action(name: "s3:BypassGovernanceRetention", authority: .bucketOwner)
        return Dictionary((ofOperations + [bypass, .readSnapshot]).map { ($0.name.lowercased(), $0) }) { first, _ in
            first
        }
    }

    private let action: Authorizer.Action
    /// The operation on snapshots that has the action; nil for all other actions.
    private let snapshotOperation: S3Operation?
    private let bucket: BucketName
    /// Nil for an action on the bucket.
    private let key: ObjectKey?
    private var values: [String: String]

    /// `path` is the key, or the prefix of a list; `values` are those of further condition keys.
    ///
    /// - Throws: `InvalidArgument`.
    package init(
        action name: String,
        bucket: BucketName,
        path: String,
        values: [String: String],
        operations: OperationTable
    ) throws {
        let name = name.lowercased().hasPrefix("s3:") ? name : "s3:" + name
        guard let action = Self.actions(of: operations)[name.lowercased()] else {
            throw S3Error(.invalidArgument, "no request to a bucket has the action \(name) (try s3:GetObject)")
        }
        let isOfObject = PolicyAction.matching(name.lowercased()).first?.resource == .object
        self.action = action
        self.snapshotOperation = operations.all.first {
            $0.traits.contains(.managesSnapshots) && $0.action(hasVersion: false) == action.name
        }
        self.bucket = bucket
        self.key = isOfObject ? ObjectKey(path) : nil
        self.values = ["s3:prefix": path].merging(values) { _, given in given }
        guard isOfObject == (self.key != nil) else {
            throw S3Error(.invalidArgument, "\(action.name) needs an object: s3://\(bucket)/KEY")
        }
        for name in values.keys where !PolicyConditionKey.isKnown(name) {
            throw S3Error(.invalidArgument, "unknown condition key \(name) (try aws:SourceIp)")
        }
    }

    /// Answers for a user's name, an access key, `role/NAME` or `role/NAME/SUBJECT`.
    ///
    /// - Returns: nil if there is no such sender.
    package func answer(
        for sender: String,
        keys: KeyDirectory,
        store: any ObjectStore
    ) async throws(ClusterError) -> Answer? {
        if sender == "root" || keys.rootCredential(for: sender) != nil {
            return Answer(isAllowed: true, reason: "the root key, which no policy binds")
        }
        let index = try await keys.index()
        let now = keys.environment.time.calendarTime
        let parts = sender.split(separator: "/", maxSplits: 2).map(String.init)
        let role =
            parts.count > 1 && parts[0] == "role"
            ? WebIdentity(role: parts[1], subject: parts.dropFirst(2).first ?? "-") : nil
        if let role, index.record.identities.roles[role.role]?.isDisabled == true {
            return Answer(isAllowed: false, reason: "the role's status: it is disabled")
        }
        let member = index.members[sender]
        let credential = member == nil ? role.flatMap(index.credential) ?? index.credentials[sender] : nil
        guard let user = member?.user ?? credential?.owner else { return nil }
        if member?.isDisabled ?? credential?.status.isDisabled == true {
            return Answer(isAllowed: false, reason: "the \(member == nil ? "key" : "user")'s status: it is disabled")
        }
        if credential?.refusal(at: now) != nil {
            return Answer(isAllowed: false, reason: "the key's expiry")
        }

        var context = PolicyContext(of: user, at: now)
        for (name, value) in self.values { context[name] = [value] }
        guard self.action.name == "s3:CreateBucket" else {
            let access = await BucketAccess(try await store.bucket(self.bucket), for: user, credentials: keys)
            return self.answer(
                for: user,
                in: access,
                object: try await self.object(of: access.bucket.id, in: store),
                context: context
            )
        }
        let isAllowed = (try? Authorizer.authorizeCreation(of: self.bucket, by: user, context: context)) != nil
        let request = user.request(self.action.name, on: self.bucket.arn, context: context)
        return Self.answer(
            isAllowed,
            to: request,
            rules: user.rules,
            bucketPolicy: nil,
            otherRight: "the user's right to create buckets"
        )
    }

    private func object(of id: BucketID, in store: any ObjectStore) async throws(ClusterError) -> ObjectSummary? {
        guard let key, case .object = self.action.authority else { return nil }
        do throws(ClusterError) {
            return try await store.open(ObjectName(BucketReference(self.bucket, id: id), key)).summary
        } catch {
            guard error.code == .objectNotFound else { throw error }
            return nil
        }
    }

    private func answer(
        for user: S3User,
        in access: BucketAccess,
        object: ObjectSummary?,
        context: PolicyContext
    ) -> Answer {
        var request = access.request(self.action, of: user, key: self.key, context: context)
        request.context.add(existingTags: object?.tags ?? [])
        var isAllowed = true
        do throws(S3Error) {
            if let operation = self.snapshotOperation {
                try Authorizer.authorizeSnapshots(operation, of: access, by: user, context: context)
            } else {
                let authorization = try Authorizer.authorize(
                    user,
                    self.action,
                    on: .bucket(access, key: self.key),
                    context: context
                )
                if case .object(let permission) = self.action.authority {
                    // A key without an object is judged like a private object of the owner.
                    try authorization.check(permission, on: object ?? ObjectSummary(privateTo: access.owner))
                }
            }
        } catch { isAllowed = false }
        let owner = access.ownership == .enforced ? access.owner : object?.access.owner ?? access.owner
        return Self.answer(
            isAllowed,
            to: request,
            rules: access.rules,
            bucketPolicy: access.bucketDecision(on: request, of: user) == .silent ? nil : access.policy,
            otherRight: owner == user.recordID ? "ownership" : "an ACL"
        )
    }

    /// Finds the first statement whose effect is the verdict; `otherRight` allows without one.
    private static func answer(
        _ isAllowed: Bool,
        to request: BucketPolicy.DecisionRequest,
        rules: IdentityRules,
        bucketPolicy: BucketPolicy?,
        otherRight: String
    ) -> Answer {
        func decision(of statements: [BucketPolicy.Statement]) -> BucketPolicy.Decision {
            var budget = PolicyBudget()
            return BucketPolicy.decision(of: statements, on: request, &budget)
        }
        var policies = ((isAllowed ? [] : rules.boundaries) + rules.policies).map {
            ($0.origin, $0.parsed)
        }
        if let bucketPolicy { policies.append(("the bucket's policy", bucketPolicy)) }
        for (origin, policy) in policies {
            guard
                let index = policy.statements.firstIndex(where: {
                    decision(of: [$0]) == (isAllowed ? .allowed : .denied)
                })
            else { continue }
            let id = policy.statements[index].id
            return Answer(
                isAllowed: isAllowed,
                reason: "statement \(index + 1)\(id.isEmpty ? "" : " (\(id))") of \(origin)"
            )
        }
        if isAllowed { return Answer(isAllowed: true, reason: otherRight) }
        let boundary = rules.boundaries.first { decision(of: $0.parsed.statements) != .allowed }
        return Answer(
            isAllowed: false,
            reason: boundary.map { "\($0.origin), which does not allow it" }
                ?? "default: no statement, ACL or ownership allows it"
        )
    }
}
