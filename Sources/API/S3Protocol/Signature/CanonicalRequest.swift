import Cryptography
import StoreModel

/// The parts of a request that signatures cover.
package final class SignableRequest: Sendable {
    package let method: String
    package let target: RequestTarget
    /// All headers, including `host`.
    package let headers: [HeaderField]
    /// Path and query of the request line, not decoded; nil if unknown.
    package let sentTarget: String?

    package init(method: String, target: RequestTarget, headers: [HeaderField], sentTarget: String? = nil) {
        self.method = method
        self.target = target
        self.headers = headers
        self.sentTarget = sentTarget
    }

    /// Throws if the request has several signatures, in headers or in the query.
    func checkSingleSignature() throws(S3Error) {
        let target = self.target
        let isNew = target.contains("X-Amz-Algorithm") || target.contains("X-Amz-Signature")
        let isOld = target.contains("Signature") && target.contains("AWSAccessKeyId")
        guard self.headers.count(named: "authorization") + (isNew ? 1 : 0) + (isOld ? 1 : 0) > 1 else { return }
        throw .invalidArgument(
            "Only one auth mechanism allowed; only the X-Amz-Algorithm query parameter, "
                + "Signature query string parameter or the Authorization header should be " + "specified",
            "Authorization",
            self.headers.first("authorization") ?? ""
        )
    }

    /// The request with a `Host` without port; nil if it has none.
    var withoutPort: SignableRequest? {
        guard let host = self.headers.first("host"), let colon = host.lastIndex(of: ":"),
            case let port = host[colon...].utf8.dropFirst(), !port.isEmpty,
            port.allSatisfy({ (0x30...0x39).contains($0) })
        else { return nil }
        let name = HeaderField("host", String(host[..<colon]))
        return SignableRequest(
            method: self.method,
            target: self.target,
            headers: self.headers.map { $0.name == "host" ? name : $0 }
        )
    }
}

/// Canonical request: the text that client and server derive from a request to sign it.
///
/// Written as bytes into one buffer: this runs for every request.
/// Source: AWS, "Signature Version 4 signing process", "Create a canonical request".
struct CanonicalRequest {
    private(set) var bytes: [UInt8] = []

    /// `sentTarget` replaces the canonical path and query, and `sentPayload` the canonical hash.
    init(
        _ request: SignableRequest,
        signedHeaders: SignedHeaders,
        payload: PayloadHash,
        sentTarget: String? = nil,
        sentPayload: String? = nil
    ) {
        self.bytes.reserveCapacity(Self.usualBytes)
        self.bytes.append(text: request.method)
        self.add("\n")
        if let sentTarget {
            let end = sentTarget.utf8.firstIndex(of: 0x3F) ?? sentTarget.endIndex
            self.bytes += sentTarget.utf8[..<end]
            self.add("\n")
            self.bytes += sentTarget.utf8[end...].dropFirst()
        } else {
            PercentEncoding.write(path: request.target.path, into: &self.bytes)
            self.add("\n")
            if !request.target.query.isEmpty {
                self.bytes.append(text: request.target.canonicalQuery(without: "X-Amz-Signature"))
            }
        }
        self.add("\n")
        signedHeaders.forEachName { self.add($0, request.headers) }
        self.add("\n")
        self.bytes.append(text: signedHeaders.text)
        self.add("\n")
        if let sentPayload {
            self.bytes.append(text: sentPayload)
        } else {
            payload.write(into: &self.bytes)
        }
    }

    /// Initial capacity, sufficient for most requests.
    private static let usualBytes = 960

    var text: String { String(decoding: self.bytes, as: UTF8.self) }

    private mutating func add(_ separator: Unicode.Scalar) {
        self.bytes.append(UInt8(ascii: separator))
    }

    /// Adds a line with all values of a header.
    private mutating func add(_ name: TextSlice, _ headers: [HeaderField]) {
        self.bytes.append(text: name)
        self.add(":")
        var isFirst = true
        for index in headers.indices where headers[index].hasName(name) {
            if !isFirst { self.add(",") }
            headers[index].value.withBytes { self.add(trimming: $0) }
            isFirst = false
        }
        self.add("\n")
    }

    /// Adds a value without spaces at its ends, and with one space for several.
    private mutating func add(trimming value: TextSlice) {
        let start = self.bytes.count
        var rest = value
        while let first = rest.firstIndex(where: { $0 != 0x20 && $0 != 0x09 }) {
            rest = rest[first..<rest.count]
            let end = rest.firstIndex { $0 == 0x20 || $0 == 0x09 } ?? rest.count
            if self.bytes.count > start { self.add(" ") }
            self.bytes.append(text: rest[0..<end])
            rest = rest[end..<rest.count]
        }
    }

    /// The text that the signature covers; `time` is the basic form that the request carries.
    func textToSign(time: String, scope: CredentialScope) -> [UInt8] {
        var text: [UInt8] = []
        text.reserveCapacity(160)
        text.append(literal: "AWS4-HMAC-SHA256\n")
        text.append(text: time)
        text.append(UInt8(ascii: "\n"))
        scope.write(into: &text)
        text.append(UInt8(ascii: "\n"))
        Hexadecimal.write(Digest.sha256(of: self.bytes), into: &text)
        return text
    }
}
