import Cryptography
import StoreModel

/// Signing key: derived from a secret key for one day and region.
///
/// Deriving it takes four HMACs, so the gateway caches it.
/// Source: AWS, "Signature Version 4", "Calculate the signature".
package final class SigningKey: Sendable, CustomStringConvertible, CustomReflectable {
    private let key: AuthenticationKey
    package let scope: CredentialScope

    package init(_ secret: SecretKey, _ scope: CredentialScope) {
        func step(_ key: [UInt8], _ text: String) -> [UInt8] {
            AuthenticationKey(key).code(for: Array(text.utf8))
        }
        var key = step(Array("AWS4".utf8) + secret.bytes, scope.date)
        key = step(key, scope.region)
        key = step(key, scope.service.rawValue)
        self.key = AuthenticationKey(step(key, CredentialScope.terminator))
        self.scope = scope
    }

    /// Signs a text.
    package func sign(_ text: String) -> [UInt8] { self.sign(Array(text.utf8)) }

    func sign(_ text: [UInt8]) -> [UInt8] { self.key.code(for: text) }

    /// Compares in constant time.
    func isSignature(_ signature: [UInt8], of text: [UInt8]) -> Bool {
        self.key.isCode(signature, for: text)
    }

    package var description: String { "<signing key>" }
    package var customMirror: Mirror { Mirror(self, children: []) }
}

/// SHA-256 in hexadecimal digits.
func sha256Text(_ bytes: [UInt8]) -> String { Hexadecimal.text(Digest.sha256(of: bytes)) }
