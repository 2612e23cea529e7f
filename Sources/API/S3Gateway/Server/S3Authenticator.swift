import ObjectStore
import S3Protocol

/// Authenticates requests: AWS Signature Version 4, and version 2 if that is accepted.
final class S3Authenticator: Sendable {
    let credentials: any Credentials
    /// The only region accepted; nil accepts any.
    let region: String?
    let cache = SigningKeyCache()
    /// Slots of bodies that are read before their request is authenticated.
    let bodies = RequestSlots(count: ReceivedBody.countMax)

    private let acceptsVersion2: Bool
    /// See ``S3Settings/domains``.
    private let domains: [String]

    /// The parameters that a signature of version 2 has to cover: all that select what is done.
    private static let signedParameters = S3Operation.subresources.union(S3Operation.overrides)
        .union(["partNumber", "versionId", "select-type"])

    init(
        credentials: any Credentials,
        region: String?,
        acceptsVersion2: Bool = false,
        domains: [String] = []
    ) {
        self.acceptsVersion2 = acceptsVersion2
        self.domains = domains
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
        let found: SignatureClaim?
        do throws(S3Error) {
            found = try SignatureClaim.find(in: request, region: self.region)
        } catch {
            guard Version2Claim.isUsed(by: request) else { throw error }
            found = nil
        }
        guard let claim = found else {
            if Version2Claim.isUsed(by: request) {
                return try await self.authenticate(version2: request, at: now)
            }
            return .anonymous(try Self.payload(request.headers))
        }
        return try await self.sender(claim.accessKey, scope: claim.scope) { key throws(S3Error) in
            try claim.verify(request, with: key, at: now)
        }
    }

    private func authenticate(version2 request: SignableRequest, at now: CalendarTime)
        async throws(S3Error) -> Principal
    {
        guard self.acceptsVersion2 else { throw Version2Claim.refusal }
        let bucket = try RequestResource(
            path: [0x2F],
            host: request.headers.first("host"),
            domains: self.domains
        ).bucket
        let claim = try Version2Claim(request, hostBucket: bucket, signing: Self.signedParameters)
        return try await self.sender(claim.accessKey) { secret throws(S3Error) in
            try claim.verify(with: secret, at: now)
        }
    }

    /// The user who has signed the policy of a form; anonymous without a signature.
    func authenticate(form fields: [HeaderField], at now: CalendarTime) async throws(S3Error)
        -> Principal
    {
        if Version2Claim.isUsed(by: fields) {
            guard self.acceptsVersion2 else { throw Version2Claim.refusal }
            let claim = try Version2Claim(form: fields)
            return try await self.sender(claim.accessKey) { secret throws(S3Error) in
                try claim.verify(with: secret, at: now)
            }
        }
        guard let claim = try FormClaim.find(in: fields, region: self.region) else {
            return .anonymous(.unsigned)
        }
        return try await self.sender(claim.accessKey, scope: claim.scope) { key throws(S3Error) in
            try claim.verify(with: key)
        }
    }

    func sender(
        _ accessKey: String,
        scope: CredentialScope,
        _ verify: (SigningKey) throws(S3Error) -> VerifiedSignature
    ) async throws(S3Error) -> Principal {
        try await self.sender(accessKey) { secret throws(S3Error) in
            try verify(self.cache.key(for: secret, scope))
        }
    }

    private func sender(
        _ accessKey: String,
        verify: (SecretKey) throws(S3Error) -> VerifiedSignature
    ) async throws(S3Error) -> Principal {
        let credential: Credential?
        do throws(ClusterError) {
            credential = try await self.credentials.credential(for: accessKey)
        } catch { throw S3Error(error, about: ErrorSubject()) }
        let secret = credential?.secret ?? Self.unknownUserSecret
        do throws(S3Error) {
            let verified = try verify(secret)
            if let credential { return .user(verified, credential.owner) }
        } catch {
            // The error is that of the present secret.
            if let credential, let previous = credential.previousSecret,
                let verified = try? verify(previous)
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
