package import AccessPolicy
import ObjectStore
package import S3Protocol
import StoreModel

/// The sender of a request.
package enum Principal: Sendable {
    /// Authenticated by a signature; the credential has the secret that has signed.
    case user(VerifiedSignature, Credential)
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

    package var user: S3User? {
        if case .user(_, let credential) = self { return credential.owner }
        return nil
    }

    /// The sender's id in stored records.
    var recordID: String { self.user?.recordID ?? Self.anonymousID }

    /// The same sender with its present policies; the expiry of a session does not count.
    ///
    /// - Throws: `InvalidAccessKeyId` if the key has ended, or has another secret or user by now.
    func renewed(by credentials: any Credentials, at now: CalendarTime) async throws(S3Error) -> Principal {
        guard case .user(let verified, let old) = self else { return self }
        let found: Credential?
        do throws(ClusterError) {
            found = try await credentials.credential(for: verified.accessKey, token: old.owner.session?.token.revealed)
        } catch { throw S3Error(error, about: ErrorSubject()) }
        guard let new = found, new.owner.recordID == old.owner.recordID,
            new.secret == old.secret || new.previousSecret == old.secret
        else {
            throw S3Error(.invalidAccessKeyId, "The access key was revoked during this request.")
        }
        if let refusal = new.revocation(at: now) { throw refusal }
        return .user(verified, Credential(secret: old.secret, owner: new.owner))
    }
}

extension S3User {
    var principal: BucketPolicy.Principal {
        BucketPolicy.Principal(
            canonicalID: self.id,
            name: self.displayName,
            account: self.account,
            role: self.role?.name,
            narrowingRole: self.session?.claims.narrowingRole
        )
    }

    /// The value of `aws:PrincipalArn`.
    package var arn: String {
        self.role.map { AssumedRole.arn(of: $0.name) } ?? "arn:aws:iam::\(self.account):user/\(self.displayName)"
    }

    /// What the user's own policies are asked for an action that no bucket decides.
    package func request(_ action: String, on resource: String, context: PolicyContext) -> BucketPolicy.DecisionRequest
    {
        .init(principal: self.principal, action: action, resource: resource, context: context)
    }
}
