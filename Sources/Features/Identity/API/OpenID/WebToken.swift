import AccessPolicy
import Cryptography
import S3Gateway
import S3Protocol
import StoreModel

/// A signed JSON Web Token (JWT) of an issuer, whose signature is not verified yet.
///
/// Only the issuer's own key set counts: keys and addresses in the header are never used. Source: RFC 7519; RFC 8725,
/// "JSON Web Token Best Current Practices".
struct WebToken: Sendable, CustomReflectable {
    /// The longest token, in bytes, as in AWS.
    static let bytesMax = 20_000
    /// How far the issuer's clock may be ahead, in seconds.
    private static let skewSeconds = 60.0

    let algorithm: PublicKey.Algorithm
    let keyID: String?
    let issuer: String
    let subject: String
    let claims: JSONValue
    let signedText: [UInt8]
    let signature: [UInt8]

    init(parsing text: String) throws(STSError) {
        guard text.utf8.count <= Self.bytesMax else {
            throw .token("has more than \(Self.bytesMax) bytes")
        }
        // A line break at the end is ignored, because clients send the whole content of a token file.
        var bytes = Array(text.utf8)
        while let last = bytes.last, last <= 0x20 { bytes.removeLast() }
        let texts = bytes.split(separator: UInt8(ascii: "."), maxSplits: 2, omittingEmptySubsequences: false)
        let parts = texts.compactMap { Base64.bytes(ofURLText: $0) }
        guard parts.count == 3, let header = JSONValue(object: parts[0]), let claims = JSONValue(object: parts[1])
        else { throw .token("is missing, or is no JSON Web Token") }
        guard let algorithm = header["alg"]?.text.flatMap(PublicKey.Algorithm.init), header["crit"] == nil,
            !parts[2].isEmpty
        else {
            let valid = PublicKey.Algorithm.allCases.map(\.rawValue).joined(separator: ", ")
            throw .token("is unsigned, or has another algorithm than \(valid)")
        }
        guard let issuer = claims["iss"]?.text, let subject = claims["sub"]?.text,
            (1...WebIdentity.subjectBytesMax).contains(subject.utf8.count),
            // A subject with control characters, U+FFFE or U+FFFF is refused. STS could not return such a subject
            // unchanged in its XML response, so a policy that names the returned subject would not match.
            subject.unicodeScalars.allSatisfy({
                $0.value >= 0x20 && $0.value != 0xFFFE && $0.value != 0xFFFF
            })
        else { throw .token("needs the claim iss, and sub with 1 to 255 printable bytes") }
        self.algorithm = algorithm
        self.keyID = header["kid"]?.text
        self.issuer = issuer
        self.subject = subject
        self.claims = claims
        self.signedText = Array(bytes[..<texts[1].endIndex])
        self.signature = parts[2]
    }

    func checkValidity(at now: CalendarTime) throws(STSError) {
        guard let expiry = self.claims["exp"]?.number else { throw .token("has no expiry") }
        guard Double(now.seconds) < expiry else {
            throw STSError(code: "ExpiredTokenException", message: "The token has expired.")
        }
        guard let start = (self.claims["nbf"] ?? .integer(0)).number, start <= Double(now.seconds) + Self.skewSeconds
        else { throw .token("is not valid yet") }
    }

    /// The values of a claim, which is a scalar or a list; the name `a/b` selects the member `b` of the object `a`.
    ///
    /// The elements of a list that are no scalars are left out.
    func values(of claim: String) -> [String] {
        let value = self.claims[claim] ?? claim.split(separator: "/").reduce(self.claims) { $0?[String($1)] }
        guard case .list(let list)? = value else { return value?.scalars ?? [] }
        return list.flatMap { $0.scalars ?? [] }
    }

    /// Whether the issuer says that it has left a claim out, as Entra ID does with more than 200 groups.
    ///
    /// Source: OpenID Connect Core 1.0, section 5.6.2; Microsoft, "ID token claims reference".
    func omits(_ claim: String) -> Bool {
        let names = [claim, String(claim.prefix { $0 != "/" })]
        return names.contains { self.claims["_claim_names"]?[$0] != nil }
            || claim == "groups" && self.claims["hasgroups"]?.scalars == ["true"]
    }

    /// The first claim that matches none of its patterns; nil if all conditions hold.
    func unmatchedClaim(of trust: RoleTrust, _ budget: inout PolicyBudget) -> String? {
        let conditions = Dictionary(grouping: trust.conditions) { String($0.prefix { $0 != "=" }) }
        return conditions.sortedByName.first { claim, texts in
            let values = self.values(of: claim).map { Wildcard.characters($0) }
            return !texts.contains { text in
                let pattern = Wildcard.elements(text.dropFirst(claim.count + 1))
                return values.contains { Wildcard.matches(pattern, $0, &budget) }
            }
        }?.key
    }

    var customMirror: Mirror { Mirror(self, children: []) }
}
