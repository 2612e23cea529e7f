import Cryptography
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
    private let signedParameters: Set<String>

    init(
        credentials: any Credentials,
        region: String?,
        acceptsVersion2: Bool = false,
        domains: [String] = [],
        operations: OperationTable = OperationTable()
    ) {
        self.signedParameters = operations.subresources.union(
            S3Operation.overrides + ["partNumber", "versionId", "select-type"]
        )
        self.acceptsVersion2 = acceptsVersion2
        self.domains = domains
        self.credentials = credentials
        self.region = region
    }

    /// The sender of a request; anonymous without a signature.
    ///
    /// An unknown access key takes as much time as a known one with a wrong signature.
    func authenticate(_ request: SignableRequest, at now: CalendarTime) async throws(S3Error) -> Principal {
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
        return try await self.sender(claim.accessKey, token: request.sessionToken, scope: claim.scope, at: now) {
            key throws(S3Error) in
            try claim.verify(request, with: key, at: now)
        }
    }

    private func authenticate(
        version2 request: SignableRequest,
        at now: CalendarTime
    ) async throws(S3Error) -> Principal {
        guard self.acceptsVersion2 else { throw Version2Claim.refusal }
        let bucket = try RequestResource(path: [0x2F], host: request.headers.first("host"), domains: self.domains)
            .bucket
        let claim = try Version2Claim(request, hostBucket: bucket, signing: self.signedParameters)
        return try await self.sender(claim.accessKey, token: request.sessionToken, at: now) { secret throws(S3Error) in
            try claim.verify(with: secret, at: now)
        }
    }

    /// The user who has signed the policy of a form; anonymous without a signature.
    func authenticate(form fields: [HeaderField], at now: CalendarTime) async throws(S3Error) -> Principal {
        let token = fields.first(SecurityToken.header)
        if Version2Claim.isUsed(by: fields) {
            guard self.acceptsVersion2 else { throw Version2Claim.refusal }
            let claim = try Version2Claim(form: fields)
            return try await self.sender(claim.accessKey, token: token, at: now) { secret throws(S3Error) in
                try claim.verify(with: secret, at: now)
            }
        }
        guard let claim = try FormClaim.find(in: fields, region: self.region) else { return .anonymous(.unsigned) }
        return try await self.sender(claim.accessKey, token: token, scope: claim.scope, at: now) {
            key throws(S3Error) in
            try claim.verify(with: key)
        }
    }

    func sender(
        _ accessKey: String,
        token: String?,
        scope: CredentialScope,
        at now: CalendarTime,
        _ verify: (SigningKey) throws(S3Error) -> VerifiedSignature
    ) async throws(S3Error) -> Principal {
        try await self.sender(accessKey, token: token, at: now) { secret throws(S3Error) in
            try verify(self.cache.key(for: secret, scope))
        }
    }

    private func sender(
        _ accessKey: String,
        token: String?,
        at now: CalendarTime,
        verify: (SecretKey) throws(S3Error) -> VerifiedSignature
    ) async throws(S3Error) -> Principal {
        let (verified, credential) = try await self.signer(accessKey, token: token, at: now, verify: verify)
        return .user(verified, credential)
    }

    /// Authenticates a request to another API than S3, whose signature has to cover its whole body.
    ///
    /// Any region is accepted, since MinIO's clients send none.
    ///
    /// - Returns: the access key, and its credential with the secret that has signed.
    func authenticate(
        _ request: SignableRequest,
        body: [UInt8],
        for service: CredentialScope.Service,
        at now: CalendarTime
    ) async throws(S3Error) -> (accessKey: String, credential: Credential) {
        guard let claim = try SignatureClaim.find(in: request, service: service), !claim.isPresigned else {
            throw S3Error(.accessDenied, "This request needs a signature of version 4 in its header.")
        }
        let (_, credential) = try await self.signer(claim.accessKey, token: request.sessionToken, at: now) {
            secret throws(S3Error) in
            try claim.verify(
                request,
                with: self.cache.key(for: secret, claim.scope),
                at: now,
                body: .sha256(Digest.sha256(of: body))
            )
        }
        return (claim.accessKey, credential)
    }

    private func signer(
        _ accessKey: String,
        token: String?,
        at now: CalendarTime,
        verify: (SecretKey) throws(S3Error) -> VerifiedSignature
    ) async throws(S3Error) -> (VerifiedSignature, Credential) {
        let found: Credential?
        do throws(ClusterError) {
            found = try await self.credentials.credential(for: accessKey, token: token)
        } catch { throw S3Error(error, about: ErrorSubject()) }
        guard var credential = found else {
            _ = try? verify(Self.unknownUserSecret)
            let isTemporary = SessionClaims.isTemporary(accessKey)
            if isTemporary, token != nil { throw S3Error(.invalidToken) }
            throw S3Error(
                .invalidAccessKeyId,
                isTemporary ? "A temporary key needs its session token." : nil,
                [.init("AWSAccessKeyId", accessKey)]
            )
        }
        let verified: VerifiedSignature
        do throws(S3Error) { verified = try verify(credential.secret) } catch {
            // The error is that of the present secret.
            guard let previous = credential.previousSecret, let earlier = try? verify(previous) else { throw error }
            self.credentials.recordUseOfPreviousSecret()
            credential = Credential(secret: previous, owner: credential.owner)
            verified = earlier
        }
        if let refusal = credential.refusal(at: now) { throw refusal }
        return (verified, credential)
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

extension SignableRequest {
    /// The token of a temporary key; links of signature version 2 name it in lower case.
    var sessionToken: String? {
        self.target["X-Amz-Security-Token"] ?? self.target[SecurityToken.header]
            ?? self.headers.first(SecurityToken.header)
    }
}
