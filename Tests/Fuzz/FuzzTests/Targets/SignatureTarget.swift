import S3Protocol

/// Request lines and headers, signed and unsigned: `METHOD target`, then `name: value` lines.
///
/// * A target has one canonical form; parsing it again gives an equal target.
/// * The verifier accepts the signer's requests, with headers and presigned, and no other signature.
/// * A generated claim is never accepted.
/// * The query of a presigned request cannot replace headers such as `Host` or `Content-Length`.
enum SignatureTarget {
    static let key = "AKIDEXAMPLE"
    static let secret = SecretKey("wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY")
    static let region = "us-east-1"
    /// 2013-05-24, noon.
    static let time = CalendarTime(seconds: 1_369_396_800)
    static let scope = CredentialScope(date: "20130524", region: Self.region)
    static let signer = RequestSigner(accessKey: Self.key, secret: Self.secret, region: Self.region)

    private static let signingKey = SigningKey(Self.secret, Self.scope)

    static func check(_ bytes: [UInt8]) throws {
        var input = FuzzInput(bytes)
        let line = input.line().split(separator: " ", maxSplits: 1)
        guard line.count == 2, let target = try? RequestTarget(parsing: String(line[1])) else { return }
        try Self.checkTarget(target)
        let headers = Self.headers(&input)
        let request = SignableRequest(
            method: String(line[0]),
            target: target,
            headers: headers,
            sentTarget: String(line[1])
        )
        try Self.checkQueryHeaders(request)
        try Self.checkClaim(request)
        try Self.checkSigned(request)
        try Self.checkPresigned(request)
    }

    /// Valid for the HTTP decoder: names are tokens, values have no control characters.
    static func headers(_ input: inout FuzzInput) -> [HeaderField] {
        var headers: [HeaderField] = []
        while !input.rest.isEmpty, headers.count < 24 {
            let line = input.line()
            guard let colon = line.utf8.firstIndex(of: 0x3A) else { continue }
            let name = line[..<colon]
            let isToken = name.utf8.allSatisfy { byte in
                byte > 0x20 && byte < 0x7F && !"\"(),/:;<=>?@[\\]{}".utf8.contains(byte)
            }
            let value = line[line.utf8.index(after: colon)...]
            guard isToken, !name.isEmpty, value.utf8.allSatisfy({ $0 >= 0x20 || $0 == 9 }) else { continue }
            headers.append(HeaderField(String(name), String(value.drop { $0 == " " })))
        }
        return headers
    }

    private static func checkTarget(_ target: RequestTarget) throws {
        let again = try RequestTarget(parsing: target.text)
        try require(again.path == target.path, "the path differs: \(target.text)")
        try require(again.text == target.text, "two canonical forms: \(target.text)")
        try require(Set(again.query) == Set(target.query), "the query differs: \(target.text)")
        _ = try? RequestResource(path: target.path, host: target["host"], domains: ["localhost"])
    }

    private static func checkQueryHeaders(_ request: SignableRequest) throws {
        let merged = QueryHeaders.merged(request.headers, with: request.target)
        for name in ["host", "authorization", "content-length", "x-amz-content-sha256"] {
            try require(
                merged.filter { $0.name == name } == request.headers.filter { $0.name == name },
                "the query replaces \(name)"
            )
        }
        let query = request.target.query.map { HeaderField($0.name, $0.value) }
        try require(
            merged.allSatisfy { request.headers.contains($0) || query.contains($0) },
            "a header that was not sent"
        )
    }

    private static func checkClaim(_ request: SignableRequest) throws {
        guard let claim = try? SignatureClaim.find(in: request, region: nil) else { return }
        // No input can be signed with this secret.
        let key = SigningKey(SecretKey("unknown"), claim.scope)
        let isBelieved = (try? claim.verify(request, with: key, at: Self.time)) != nil
        try require(!isBelieved, "a signature with an unknown secret is accepted")
    }

    /// Query and headers without signature parameters.
    private static func bare(_ request: SignableRequest) -> SignableRequest {
        let query = request.target.query.filter {
            !$0.name.hasPrefix("X-Amz-") && !["Signature", "AWSAccessKeyId"].contains($0.name)
        }
        let headers = request.headers.filter {
            !["authorization", "host", "x-amz-content-sha256"].contains($0.name)
        }
        return SignableRequest(
            method: request.method,
            target: RequestTarget(path: request.target.path, query: query),
            headers: headers + [HeaderField("host", "s3.example.com")]
        )
    }

    private static func verify(_ request: SignableRequest) throws -> Bool {
        guard let claim = try SignatureClaim.find(in: request, region: Self.region) else {
            throw FuzzFailure(description: "the signature was not found")
        }
        try require(claim.scope == Self.scope, "another scope: \(claim.scope)")
        return (try? claim.verify(request, with: Self.signingKey, at: Self.time)) != nil
    }

    private static func checkSigned(_ request: SignableRequest) throws {
        let bare = Self.bare(request)
        let headers = Self.signer.signed(
            method: bare.method,
            target: bare.target,
            headers: bare.headers,
            payload: .unsigned,
            at: Self.time
        )
        // Formatted and parsed, as it is received.
        let target = try RequestTarget(parsing: bare.target.text)
        let signed = SignableRequest(method: bare.method, target: target, headers: headers)
        try require(try Self.verify(signed), "a signed request is refused")
        let forged = SignableRequest(method: bare.method + "X", target: target, headers: headers)
        try require(try !Self.verify(forged), "a changed method is accepted")
        let more = SignableRequest(
            method: bare.method,
            target: target,
            headers: headers + [HeaderField("x-amz-unsigned", "1")]
        )
        let isFound = (try? SignatureClaim.find(in: more, region: Self.region)) != nil
        try require(!isFound, "an unsigned header is accepted")
    }

    private static func checkPresigned(_ request: SignableRequest) throws {
        let bare = Self.bare(request)
        let target = Self.signer.presigned(
            method: bare.method,
            target: bare.target,
            headers: bare.headers,
            expires: 3_600,
            at: Self.time
        )
        let arrived = SignableRequest(
            method: bare.method,
            target: try RequestTarget(parsing: target.text),
            headers: bare.headers
        )
        try require(try Self.verify(arrived), "a presigned request is refused")
    }
}
