import Cryptography
import S3Protocol

/// The public keys of an issuer: a JSON Web Key Set (JWKS, RFC 7517).
struct WebKeySet: Sendable {
    /// The most keys that are tried for one token; a token need not say which key has signed it.
    private static let attemptsMax = 4

    private let keys: [(id: String?, algorithm: String?, key: PublicKey)]

    /// Parses a key set, and skips keys of unknown kinds and keys for encryption; nil if the document is no key set.
    ///
    /// The set is empty if the issuer has withdrawn its last key. Issuers written in Go send `null` for that empty
    /// list.
    init?(_ document: JSONValue) {
        guard case .list(let entries)? = document["keys"].map({ $0 == .null ? .list([]) : $0 }) else { return nil }
        self.keys = entries.compactMap { entry in
            guard entry["use"]?.text ?? "sig" == "sig", let key = Self.key(of: entry) else { return nil }
            return (entry["kid"]?.text, entry["alg"]?.text, key)
        }
    }

    var count: Int { self.keys.count }

    /// Whether one of the keys has signed the token.
    func verifies(_ token: WebToken) -> Bool {
        self.keys.filter { id, algorithm, key in
            (token.keyID == nil || token.keyID == id) && key.supports(token.algorithm)
                && (algorithm == nil || algorithm == token.algorithm.rawValue)
        }.prefix(Self.attemptsMax).contains {
            $0.key.isSignature(token.signature, of: token.signedText, by: token.algorithm)
        }
    }

    private static func key(of entry: JSONValue) -> PublicKey? {
        func bytes(_ name: String) -> [UInt8] {
            entry[name]?.text.flatMap {
                Base64.bytes(ofURLText: $0.utf8.prefix { $0 != UInt8(ascii: "=") })
            } ?? []
        }
        return switch (entry["kty"]?.text, entry["crv"]?.text) {
        case ("RSA", _): .rsa(modulus: bytes("n"), exponent: bytes("e"))
        case ("EC", "P-256"), ("EC", "P-384"), ("EC", "P-521"):
            .elliptic(x: bytes("x"), y: bytes("y"))
        case ("OKP", "Ed25519"): .ed25519(bytes("x"))
        default: nil
        }
    }
}
