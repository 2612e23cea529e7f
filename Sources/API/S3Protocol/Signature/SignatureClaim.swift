import StoreModel

/// The signature of a request, not yet verified.
///
/// This is AWS4-HMAC-SHA256, in the `Authorization` header or in the query.
/// Source: AWS, "Signature Version 4"; docs/reference/s3.md, "Signatures".
package final class SignatureClaim: Sendable {
    /// Largest clock skew of a client, in seconds (15 minutes).
    static let skewSeconds: Int64 = 15 * 60
    /// Longest validity of a presigned request, in seconds (a week).
    static let expirySecondsMax: Int64 = 7 * 24 * 3_600
    /// Maximum number of names of signed headers: as many as a request has headers.
    ///
    /// Each name is searched for among the headers, also for clients that are not authenticated.
    static let signedHeadersMax = 256
    /// Maximum bytes of these names, which are searched for each header: all that S3 allows a request.
    static let signedHeadersBytesMax = 8 << 10

    private let credential: CredentialField
    /// The declared payload hash.
    package let payload: PayloadHash
    /// The payload hash that is signed; nil if the request has none, as of curl 7.88 and older.
    let signedPayload: PayloadHash?
    let signature: [UInt8]
    let signedHeaders: SignedHeaders
    /// The unparsed time.
    let time: String
    let signedAt: CalendarTime
    /// Seconds after ``signedAt``; nil for a header.
    let expires: Int64?

    init(
        _ credential: CredentialField,
        payload: (declared: PayloadHash, signed: PayloadHash?),
        signature: [UInt8],
        signedHeaders: SignedHeaders,
        time: (text: String, parsed: CalendarTime),
        expires: Int64? = nil
    ) {
        self.credential = credential
        (self.payload, self.signedPayload) = payload
        self.signature = signature
        self.signedHeaders = signedHeaders
        (self.time, self.signedAt) = time
        self.expires = expires
    }

    package var accessKey: String { self.credential.accessKey }
    package var scope: CredentialScope { self.credential.scope }

    /// Whether the signature is in the query.
    package var isPresigned: Bool { self.expires != nil }

    /// Parses the signature of a request.
    ///
    /// Returns nil for a request without a signature. `region` is the only valid one; nil accepts any. `service` is
    /// that of a signature in the header; a presigned request is one for S3.
    package static func find(
        in request: SignableRequest,
        region: String? = nil,
        service: CredentialScope.Service = .s3
    ) throws(S3Error) -> SignatureClaim? {
        let authorization = request.headers.first("authorization")
        let inQuery = request.target.contains("X-Amz-Algorithm") || request.target.contains("X-Amz-Signature")
        try request.checkSingleSignature()
        let claim: SignatureClaim
        if let authorization {
            claim = try authorization.withBytes { text in
                Result { () throws(S3Error) in
                    try SignatureClaim(header: text, request, service: service)
                }
            }.get()
        } else if inQuery {
            claim = try SignatureClaim(query: request)
        } else {
            return nil
        }
        try claim.checkRegion(region)
        try claim.checkCoverage(of: request)
        return claim
    }

    static let unsupported = S3Error(
        .invalidRequest,
        "The authorization mechanism you have provided is not supported. " + "Please use AWS4-HMAC-SHA256."
    )

    /// Whether the signature may cover a hash of the body although the request has no `x-amz-content-sha256`.
    ///
    /// If ``verify(_:with:at:body:)`` fails without that hash, try again with it.
    package var mayCoverBody: Bool { self.signedPayload == nil }

    /// Checks the time and compares the signature, in constant time.
    ///
    /// `body` is the hash of the body if ``mayCoverBody``.
    ///
    /// - Precondition: `key` was derived for ``scope``.
    package func verify(
        _ request: SignableRequest,
        with key: SigningKey,
        at now: CalendarTime,
        body: PayloadHash? = nil
    ) throws(S3Error) -> VerifiedSignature {
        precondition(key.scope == self.scope, "A signing key serves one scope.")
        let payload = body ?? self.signedPayload ?? .empty
        let canonical = CanonicalRequest(request, signedHeaders: self.signedHeaders, payload: payload)
        guard let verified = self.verified(canonical, key, body) ?? self.verifiedOtherwise(request, payload, key, body)
        else {
            throw S3Error(
                .signatureDoesNotMatch,
                nil,
                [
                    .init("AWSAccessKeyId", self.accessKey),
                    .init("StringToSign", String(decoding: self.textToSign(canonical), as: UTF8.self)),
                    .init("SignatureProvided", Hexadecimal.text(self.signature)),
                    .init("CanonicalRequest", canonical.text),
                ]
            )
        }
        try self.checkTime(now)
        return verified
    }

    private func textToSign(_ canonical: CanonicalRequest) -> [UInt8] {
        canonical.textToSign(time: self.time, scope: self.scope)
    }

    /// Nil if the signature does not match.
    private func verified(_ canonical: CanonicalRequest, _ key: SigningKey, _ body: PayloadHash?) -> VerifiedSignature?
    {
        try? VerifiedSignature(claim: self, textToSign: self.textToSign(canonical), key: key, body: body)
    }

    /// Tries the non-standard forms that some clients sign, each once.
    ///
    /// git-annex omits the port in `host`. curl 7.88 signs path and query unnormalised; newer versions send
    /// `x-amz-content-sha256` and do not need this. `mc admin`, which names no region, leaves the values of a repeated
    /// parameter unsorted.
    private func verifiedOtherwise(
        _ request: SignableRequest,
        _ payload: PayloadHash,
        _ key: SigningKey,
        _ body: PayloadHash?
    ) -> VerifiedSignature? {
        // S3 takes a hash in capital digits, which is signed as it is sent.
        if let sent = request.target["X-Amz-Content-Sha256"] ?? request.headers.first(PayloadHash.header),
            sent != payload.text, sent.lowercased() == payload.text
        {
            let canonical = CanonicalRequest(
                request,
                signedHeaders: self.signedHeaders,
                payload: payload,
                sentPayload: sent
            )
            if let verified = self.verified(canonical, key, body) { return verified }
        }
        if let portless = request.withoutPort {
            let canonical = CanonicalRequest(portless, signedHeaders: self.signedHeaders, payload: payload)
            if let verified = self.verified(canonical, key, body) { return verified }
        }
        guard self.mayCoverBody || self.scope.region.isEmpty, let sent = request.sentTarget else { return nil }
        let canonical = CanonicalRequest(request, signedHeaders: self.signedHeaders, payload: payload, sentTarget: sent)
        return self.verified(canonical, key, body)
    }

    private func checkTime(_ now: CalendarTime) throws(S3Error) {
        let age = now.seconds - self.signedAt.seconds
        if let expires = self.expires {
            guard age >= -Self.skewSeconds else {
                throw S3Error(.accessDenied, "Request is not valid yet")
            }
            guard age <= expires else {
                throw S3Error(
                    .accessDenied,
                    "Request has expired",
                    [
                        .init("X-Amz-Expires", String(expires)),
                        .init("Expires", CalendarTime(seconds: self.signedAt.seconds + expires).iso8601),
                        .init("ServerTime", now.iso8601),
                    ]
                )
            }
        } else {
            try Self.checkSkew(of: self.signedAt, text: self.time, at: now)
        }
    }

    /// Throws unless a request that is signed in its header is recent; `text` is its time as sent.
    static func checkSkew(of time: CalendarTime, text: String, at now: CalendarTime) throws(S3Error) {
        guard abs(now.seconds - time.seconds) > Self.skewSeconds else { return }
        throw S3Error(
            .requestTimeTooSkewed,
            nil,
            [
                .init("RequestTime", text),
                .init("ServerTime", now.iso8601),
                .init("MaxAllowedSkewMilliseconds", String(Self.skewSeconds * 1_000)),
            ]
        )
    }

    private func checkRegion(_ region: String?) throws(S3Error) {
        guard let region, region != self.scope.region else { return }
        let message = "the region '\(self.scope.region)' is wrong; expecting '\(region)'"
        let elements = [S3Error.Element("Region", region)]
        if self.isPresigned {
            throw S3Error(
                .authorizationQueryParametersError,
                "Error parsing the X-Amz-Credential parameter; \(message)",
                elements
            )
        }
        throw S3Error(.authorizationHeaderMalformed, "The authorization header is malformed; \(message)", elements)
    }

    /// Throws if a header that changes the meaning of the request is not signed: an attacker could have added it.
    private func checkCoverage(of request: SignableRequest) throws(S3Error) {
        guard self.signedHeaders.count <= Self.signedHeadersMax,
            self.signedHeaders.text.utf8.count <= Self.signedHeadersBytesMax
        else {
            throw S3Error(
                .invalidRequest,
                "A signature covers at most \(Self.signedHeadersMax) headers, "
                    + "whose names have at most \(Self.signedHeadersBytesMax) bytes."
            )
        }
        var bare: [String] = []
        let headers = request.headers
        for index in headers.indices where self.needsSignature(headers[index]) && !self.covers(headers[index].name) {
            if self.leavesToHolder(headers[index].name, of: request) { continue }
            bare.append(headers[index].name)
        }
        if !self.covers("host") { bare.insert("host", at: 0) }
        guard !bare.isEmpty else { return }
        throw S3Error(
            .accessDenied,
            "There were headers present in the request which were not signed",
            [.init("HeadersNotSigned", bare.joined(separator: ", "))]
        )
    }

    /// Whether the holder of a presigned URL adds the header: a key of SSE-C, or its MD5.
    ///
    /// The URL has to sign the algorithm. Source: S3 User Guide, "Presigned URLs and SSE-C".
    private func leavesToHolder(_ name: String, of request: SignableRequest) -> Bool {
        self.isPresigned
            && ["x-amz-", "x-amz-copy-source-"].contains { side in
                let prefix = side + "server-side-encryption-customer-"
                let algorithm = prefix + "algorithm"
                return [prefix + "key", prefix + "key-md5"].contains(name)
                    && (self.covers(algorithm) || request.target.query.contains { $0.name.lowercased() == algorithm })
            }
    }

    /// Whether the signature covers a header, or need not.
    @inline(__always)
    private func covers(_ name: String) -> Bool {
        // The payload hash only describes the body, which is compared with it.
        self.signedHeaders.contains(name) || self.isPresigned && name == PayloadHash.header
    }

    /// Whether a header other than `host` has to be signed.
    ///
    /// Required for this server's own headers in presigned requests, to which a holder of the URL could add them, and
    /// for those of replicas. Elsewhere it is optional, as for all headers outside `x-amz-`.
    @inline(__always)
    private func needsSignature(_ header: HeaderField) -> Bool {
        header.prefix == .amazon || self.isPresigned && header.name.hasPrefix("x-triolet-")
            || header.name.hasPrefix("x-tigris-") || header.name.hasPrefix("x-triolet-replica")
    }
}
