package import Cryptography

/// Secret access key.
///
/// All printed forms are redacted.
package struct SecretKey: Hashable, Sendable, CustomStringConvertible, CustomDebugStringConvertible, CustomReflectable {
    package let bytes: [UInt8]

    package init(_ text: String) { self.bytes = Array(text.utf8) }

    /// All bytes at once: an array hashes its elements one by one.
    package func hash(into hasher: inout Hasher) {
        unsafe self.bytes.withUnsafeBytes { unsafe hasher.combine(bytes: $0) }
    }

    package var description: String { "<secret>" }
    package var debugDescription: String { "<secret>" }
    package var customMirror: Mirror { Mirror(self, children: []) }
}

extension SecretKey {
    /// A key for another purpose than signatures of S3; it reveals nothing about the secret.
    package func derivedKey(for purpose: String) -> AuthenticationKey {
        AuthenticationKey(AuthenticationKey(self.bytes).code(for: Array(purpose.utf8)))
    }
}
