import Cryptography
package import S3Protocol
import StoreModel

/// Credentials of the load generator and the region of its signatures.
package struct LoadIdentity: Sendable {
    package let accessKey: String
    package let secret: SecretKey
    package let region: String
    /// The session token of a temporary key.
    let token: SecretText?

    package init(accessKey: String, secret: SecretKey, token: String? = nil, region: String) {
        self.token = token.map(SecretText.init)
        self.accessKey = accessKey
        self.secret = secret
        self.region = region
    }
}

/// A request without its body.
struct LoadRequest {
    var method: String
    /// Starts with a slash; only unreserved characters and slashes, so that it needs no encoding.
    var path: String
    /// The canonical query: sorted and encoded.
    var query = ""
    /// Names in lower case; all are signed.
    var headers: [(name: String, value: String)] = []
    /// Size of the body; nil for a method without one.
    var bodyBytes: UInt64?
}

/// Writes request heads with signature version 4.
///
/// Faster than `RequestSigner`, which derives the signing key for each request: this one caches all that stays the same
/// within a second. `RequestTextTests` compares the signatures.
struct RequestText {
    private let identity: LoadIdentity
    private let host: String
    private var second: Int64 = .min
    private var time = ""
    private var scope = ""
    private var key: SigningKey?

    init(_ identity: LoadIdentity, host: String) {
        self.identity = identity
        self.host = host
    }

    /// The head including the empty line, signed at `second` since 1970.
    mutating func head(_ request: LoadRequest, at second: Int64) -> [UInt8] {
        let key = self.key(at: second)
        var headers = request.headers
        headers.append((name: "host", value: self.host))
        headers.append((name: "x-amz-content-sha256", value: "UNSIGNED-PAYLOAD"))
        headers.append((name: "x-amz-date", value: self.time))
        if let token = self.identity.token {
            headers.append((name: "x-amz-security-token", value: token.revealed))
        }
        headers.sort { $0.name < $1.name }
        let names = headers.map(\.name).joined(separator: ";")
        var canonical = "\(request.method)\n\(request.path)\n\(request.query)\n"
        for header in headers { canonical += "\(header.name):\(header.value)\n" }
        canonical += "\n\(names)\nUNSIGNED-PAYLOAD"
        let digest = Hexadecimal.text(Digest.sha256(of: Array(canonical.utf8)))
        let signed = "AWS4-HMAC-SHA256\n\(self.time)\n\(self.scope)\n\(digest)"
        let signature = Hexadecimal.text(key.sign(signed))

        var text = "\(request.method) \(request.path)"
        if !request.query.isEmpty { text += "?\(request.query)" }
        text += " HTTP/1.1\r\n"
        for header in headers { text += "\(header.name): \(header.value)\r\n" }
        if let bytes = request.bodyBytes { text += "content-length: \(bytes)\r\n" }
        text += "authorization: AWS4-HMAC-SHA256 Credential=\(self.identity.accessKey)/"
        text += "\(self.scope), SignedHeaders=\(names), Signature=\(signature)\r\n\r\n"
        return Array(text.utf8)
    }

    private mutating func key(at second: Int64) -> SigningKey {
        if second == self.second, let key = self.key { return key }
        self.second = second
        self.time = CalendarTime(seconds: second).basic
        let scope = CredentialScope(date: String(self.time.prefix(8)), region: self.identity.region)
        if let key = self.key, key.scope == scope { return key }
        self.scope = scope.description
        let key = SigningKey(self.identity.secret, scope)
        self.key = key
        return key
    }
}
