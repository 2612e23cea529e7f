package import AccessPolicy
import ObjectStore
import StoreModel

/// What a user gets by writing into the bucket of another owner.
///
/// Source: docs/operate/policies.md, "Who may do what".
extension BucketAccess {
    /// Whether an administrator's grant includes `read` or `write` for a user.
    func grants(_ permission: BucketGrants.Permission, to user: S3User?) -> Bool {
        user.map { self.policy?.grants(permission, to: $0.principal) == true } ?? false
    }

    /// Whether the new objects of a user belong to the bucket's owner, as within one account of AWS.
    ///
    /// That holds if a grant or a policy of the user lets it write. Otherwise a user who may only write could read and
    /// publish its objects.
    package func writesForOwner(_ user: S3User?, context: PolicyContext) -> Bool {
        guard !self.isOwned(by: user) else { return false }
        return self.isReplicating || self.grants(.write, to: user)
            || self.allowsWrites(self.rules.policies.lazy.flatMap { $0.parsed.statements }, of: user, context: context)
    }

    /// Whether a user has the rights of an owner to the objects that belong to it.
    ///
    /// A user other than the bucket's owner has them only while the bucket's ACL lets it write, or a statement of the
    /// bucket's policy that is no grant. So a revocation leaves no right behind.
    func letsOwnObjects(_ user: S3User?, context: PolicyContext) -> Bool {
        guard !self.isOwned(by: user), self.ownership != .enforced else { return true }
        let statements = self.policy?.statements.filter { !$0.isGrant(to: .write) } ?? []
        return self.isWritableByACL(for: user) || self.allowsWrites(statements, of: user, context: context)
    }

    func isWritableByACL(for user: S3User?) -> Bool {
        self.bucket.settings.access.grants(
            .write,
            to: user?.recordID ?? Principal.anonymousID,
            hasSignature: user != nil,
            ignoringPublic: self.block.ignoresPublicAcls
        )
    }

    /// The tags of objects by which the bucket's policy or the sender's decide, by their keys in lower case.
    private var decidingTags: Set<String> {
        guard self.dependsOnTags else { return [] }
        let all = (self.rules.policies + self.rules.boundaries).map(\.parsed) + [self.policy].compactMap(\.self)
        return Set(all.flatMap(\.decidingTags))
    }

    /// Whether a request may set or remove a tag by which a policy decides, which a grant to write does not allow.
    func changesRightsByTags(_ request: BucketPolicy.DecisionRequest) -> Bool {
        self.dependsOnTags && ["s3:PutObjectTagging", "s3:DeleteObjectTagging"].contains(request.action)
            && !self.decidingTags.isEmpty
    }

    /// Whether a write that a policy allows may have its tags.
    ///
    /// Those by which a policy decides are rights, and so need `s3:PutObjectTagging`, as all tags do in S3.
    func allowsTags(of request: BucketPolicy.DecisionRequest, by user: S3User?) -> Bool {
        var tagging = request
        tagging.action = "s3:PutObjectTagging"
        guard self.dependsOnTags, request.furtherActions.contains(tagging.action), !self.isOfMinIO,
            !self.decidingTags.isDisjoint(
                with: (request.context["s3:RequestObjectTagKeys"] ?? []).map { $0.lowercased() }
            )
        else { return true }
        return self.isWritableByACL(for: user) || self.decision(on: tagging, of: user) == .allowed
    }

    private func allowsWrites(
        _ statements: some Collection<BucketPolicy.Statement>,
        of user: S3User?,
        context: PolicyContext
    ) -> Bool {
        guard !statements.isEmpty else { return false }
        let request = self.request(.init(.putObject), of: user, key: nil, context: context)
        var budget = PolicyBudget()
        return statements.contains { $0.isAllowing && $0.mayMatchAnObject(request, &budget) }
    }
}
