import CLibcrypto

/// Key for message authentication codes of 32 bytes: HMAC-SHA256.
///
/// Two digests, since libcrypto's own HMAC allocates twelve times for each code.
/// Never printed. Source: RFC 2104, section 2.
package struct AuthenticationKey: Sendable, CustomStringConvertible, CustomReflectable {
    /// Block size of SHA-256.
    private static let blockBytes = 64

    /// The key, filled up with zeros, XOR `ipad`.
    private let inner: [UInt8]
    /// The key, filled up with zeros, XOR `opad`.
    private let outer: [UInt8]

    package init(_ secret: [UInt8]) {
        var key = secret.count > Self.blockBytes ? Digest.sha256(of: secret) : secret
        key += repeatElement(0, count: Self.blockBytes - key.count)
        self.inner = key.map { $0 ^ 0x36 }
        self.outer = key.map { $0 ^ 0x5C }
    }

    package func code(for message: [UInt8]) -> [UInt8] {
        self.withCode(for: message) { code in unsafe code.withUnsafeBytes { unsafe Array($0) } }
    }

    /// Compares in constant time.
    package func isCode(_ code: [UInt8], for message: [UInt8]) -> Bool {
        self.withCode(for: message) { right in
            guard code.count == right.count else { return false }
            return unsafe right.withUnsafeBytes {
                unsafe CRYPTO_memcmp(code, $0.baseAddress, code.count) == 0
            }
        }
    }

    private func withCode<Value>(for message: [UInt8], _ body: (Span<UInt8>) -> Value) -> Value {
        Digest.withSHA256(of: self.inner, message.span) { digest in
            Digest.withSHA256(of: self.outer, digest, body)
        }
    }

    package var description: String { "<authentication key>" }
    package var customMirror: Mirror { Mirror(self, children: []) }
}
