import CLibcrypto

/// HMAC-SHA1, which only AWS Signature Version 2 uses.
///
/// Source: RFC 2104, section 2.
package enum SHA1Code {
    private static let blockBytes = 64

    /// Whether `code` is that of the message under the secret; compares in constant time.
    package static func isCode(_ code: [UInt8], for message: [UInt8], secret: [UInt8]) -> Bool {
        var key = secret.count > Self.blockBytes ? Digest.sha1(of: secret) : secret
        key += repeatElement(0, count: Self.blockBytes - key.count)
        let right = Digest.sha1(of: key.map { $0 ^ 0x5C } + Digest.sha1(of: key.map { $0 ^ 0x36 } + message))
        guard code.count == right.count else { return false }
        return unsafe CRYPTO_memcmp(code, right, right.count) == 0
    }
}
