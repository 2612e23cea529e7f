import ObjectStore
import S3Protocol

/// Authenticates requests: AWS Signature Version 4.
final class S3Authenticator: Sendable {
    let credentials: any Credentials
    /// The only region accepted; nil accepts any.
    let region: String?
    let cache = SigningKeyCache()
    /// Slots of bodies that are read before their request is authenticated.
    let bodies = RequestSlots(count: ReceivedBody.countMax)

    init(credentials: any Credentials, region: String?) {
        self.credentials = credentials
        self.region = region
    }

    /// The sender of a request; anonymous without a signature.
    ///
    /// An unknown access key takes as much time as a known one with a wrong signature.
    func authenticate(
        _ request: SignableRequest,
        at now: CalendarTime
    ) async throws(S3Error) -> Principal {
        guard let claim = try SignatureClaim.find(in: request, region: self.region) else {
            return .anonymous(try Self.payload(request.headers))
        }
        return try await self.sender(claim.accessKey, scope: claim.scope) { key throws(S3Error) in
            try claim.verify(request, with: key, at: now)
        }
    }

    /// The user who signed the policy of a form.
    func authenticate(_ claim: FormClaim) async throws(S3Error) -> Principal {
        try await self.sender(claim.accessKey, scope: claim.scope) { key throws(S3Error) in
            try claim.verify(with: key)
        }
    }

    func sender(
        _ accessKey: String,
        scope: CredentialScope,
        _ verify: (SigningKey) throws(S3Error) -> VerifiedSignature
    ) async throws(S3Error) -> Principal {
        let credential: Credential?
        do throws(ClusterError) {
            credential = try await self.credentials.credential(for: accessKey)
        } catch { throw S3Error(error, about: ErrorSubject()) }
        let secret = credential?.secret ?? Self.unknownUserSecret
        let key = self.cache.key(for: secret, scope)
        do throws(S3Error) {
            let verified = try verify(key)
            if let credential { return .user(verified, credential.owner) }
        } catch {
            // The error is that of the present secret.
            if let credential, let previous = credential.previousSecret,
                let verified = try? verify(self.cache.key(for: previous, scope))
            {
                self.credentials.recordUseOfPreviousSecret()
                return .user(verified, credential.owner)
            }
            if credential != nil { throw error }
        }
        throw S3Error(.invalidAccessKeyId, nil, [.init("AWSAccessKeyId", accessKey)])
    }

    /// The payload hash that an anonymous request declares.
    private static func payload(_ headers: [HeaderField]) throws(S3Error) -> PayloadHash {
        guard let text = headers.first("x-amz-content-sha256") else { return .unsigned }
        let payload = try PayloadHash(parsing: text)
        // Signed chunks require an access key.
        if case .signedChunks = payload { throw S3Error(.accessDenied) }
        return payload
    }

    private static let unknownUserSecret = SecretKey("")
}
