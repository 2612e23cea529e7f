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

    var isRoot: Bool { self.user?.isRoot == true }

    /// The sender's id in stored records.
    var recordID: String { self.user?.recordID ?? Self.anonymousID }

    /// The bucket's access control; nil for the root user, who is exempt from it.
    ///
    /// - Throws: `AccessDenied` for other senders if the bucket has not been read.
    func bound(by access: BucketAccess?) throws(S3Error) -> BucketAccess? {
        guard !self.isRoot else { return nil }
        guard let access else { throw S3Error(.accessDenied) }
        return access
    }
}

extension S3User {
    /// The user's id in stored records: empty for the root user, whose key may change.
    var recordID: String { self.isRoot ? "" : self.id }

    var principal: BucketPolicy.Principal {
        BucketPolicy.Principal(
            canonicalID: self.id,
            name: self.displayName,
            account: self.account
        )
    }
}
