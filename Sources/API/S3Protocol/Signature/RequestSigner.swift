import StoreModel

/// Signs requests as a client (AWS Signature Version 4).
package struct RequestSigner: Sendable {
    package let accessKey: String
    private let secret: SecretKey
    private let region: String
    private let token: SecretText?

    /// `token` is the session token of a temporary key.
    package init(accessKey: String, secret: SecretKey, token: String? = nil, region: String) {
        self.token = token.map(SecretText.init)
        self.accessKey = accessKey
        self.secret = secret
        self.region = region
    }

    /// Adds `x-amz-date`, `x-amz-content-sha256` and `Authorization`; every header is signed.
    ///
    /// `headers` are those of the request, including `host`. Returns all headers to be sent.
    package func signed(
        method: String,
        target: RequestTarget,
        headers: [HeaderField],
        payload: PayloadHash,
        at time: CalendarTime
    ) -> [HeaderField] {
        var headers = headers.filter { !Self.ours.contains($0.name) }
        headers.append(HeaderField("x-amz-date", time.basic))
        headers.append(HeaderField("x-amz-content-sha256", payload.text))
        headers += self.tokenFields
        let scope = self.scope(at: time)
        let names = SignedHeaders(headers.map(\.name))
        let canonical = CanonicalRequest(
            SignableRequest(method: method, target: target, headers: headers),
            signedHeaders: names,
            payload: payload
        )
        let signature = SigningKey(self.secret, scope).sign(canonical.textToSign(time: time.basic, scope: scope))
        headers.append(
            HeaderField(
                "authorization",
                "AWS4-HMAC-SHA256 Credential=\(self.accessKey)/\(scope), " + "SignedHeaders=\(names.text), "
                    + "Signature=\(Hexadecimal.text(signature))"
            )
        )
        return headers
    }

    private static let ours: Set<String> = [
        "authorization", "x-amz-date", "x-amz-content-sha256", "x-amz-security-token",
    ]

    private var tokenFields: [HeaderField] {
        self.token.map { [HeaderField("x-amz-security-token", $0.revealed)] } ?? []
    }

    /// Creates a presigned target: its holder may use it with `method` until it expires.
    ///
    /// `headers` must be sent with the request, including `host`; `expires` is 1 to 604,800 seconds (a week).
    package func presigned(
        method: String,
        target: RequestTarget,
        headers: [HeaderField],
        expires: Int,
        at time: CalendarTime
    ) -> RequestTarget {
        let scope = self.scope(at: time)
        let names = SignedHeaders(headers.map(\.name))
        var query = target.query + self.tokenFields.map { .init(name: "X-Amz-Security-Token", value: $0.value) }
        for (name, value) in [
            ("X-Amz-Algorithm", "AWS4-HMAC-SHA256"),
            ("X-Amz-Credential", "\(self.accessKey)/\(scope)"),
            ("X-Amz-Date", time.basic),
            ("X-Amz-Expires", String(expires)),
            ("X-Amz-SignedHeaders", names.text),
        ] {
            query.append(RequestTarget.Item(name: name, value: value))
        }
        let canonical = CanonicalRequest(
            SignableRequest(method: method, target: RequestTarget(path: target.path, query: query), headers: headers),
            signedHeaders: names,
            payload: .unsigned
        )
        let signature = SigningKey(self.secret, scope).sign(canonical.textToSign(time: time.basic, scope: scope))
        query.append(RequestTarget.Item(name: "X-Amz-Signature", value: Hexadecimal.text(signature)))
        return RequestTarget(path: target.path, query: query)
    }

    /// The signature fields of a POST form; `policy` is JSON.
    package func fields(policy: String, at time: CalendarTime) -> [HeaderField] {
        let scope = self.scope(at: time)
        let text = Base64.text(Array(policy.utf8))
        let signature = SigningKey(self.secret, scope).sign(text)
        return [
            HeaderField("policy", text),
            HeaderField("x-amz-algorithm", "AWS4-HMAC-SHA256"),
            HeaderField("x-amz-credential", "\(self.accessKey)/\(scope)"),
            HeaderField("x-amz-date", time.basic),
            HeaderField("x-amz-signature", Hexadecimal.text(signature)),
        ] + self.tokenFields
    }

    private func scope(at time: CalendarTime) -> CredentialScope {
        CredentialScope(date: String(time.basic.prefix(8)), region: self.region)
    }
}
