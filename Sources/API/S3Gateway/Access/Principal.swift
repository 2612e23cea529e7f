import S3Protocol

/// The sender of a request.
enum Principal: Sendable {
    /// Authenticated by a signature.
    case user(VerifiedSignature, S3User)
    /// No signature. The hash is the value of `x-amz-content-sha256`.
    case anonymous(PayloadHash)

    /// The canonical id in records of what was written without a signature.
    static let anonymousID = "anonymous"

    /// The payload hash that the request declares; the body is checked against it later.
    var payload: PayloadHash {
        switch self {
        case .user(let verified, _): verified.payload
        case .anonymous(let payload): payload
        }
    }

    var user: S3User? {
        if case .user(_, let owner) = self { return owner }
        return nil
    }

    /// The sender's id in stored records.
    var recordID: String { self.user?.recordID ?? Self.anonymousID }
}

extension S3User {
    var principal: BucketPolicy.Principal {
        BucketPolicy.Principal(
            canonicalID: self.id,
            name: self.displayName,
            account: self.account,
            role: self.role?.name
        )
    }

    /// The value of `aws:PrincipalArn`.
    var arn: String {
        self.role.map { AssumedRole.arn(of: $0.name) }
            ?? "arn:aws:iam::\(self.account):user/\(self.displayName)"
    }

    /// What the user's own policies are asked for an action that no bucket decides.
    func request(_ action: String, on resource: String, context: PolicyContext)
        -> BucketPolicy.DecisionRequest
    {
        .init(principal: self.principal, action: action, resource: resource, context: context)
    }
}
