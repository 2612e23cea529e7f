import CArgon2
import CLibcrypto

/// Keys from passwords; a derivation blocks its thread, and gives nil if memory is exhausted.
extension SymmetricKey {
    /// Argon2id 1.3 with one pass over 64 MiB in four lanes (RFC 9106).
    package init?(argon2idOf password: [UInt8], salt: [UInt8]) {
        var key = [UInt8](repeating: 0, count: Self.byteCount)
        let result = unsafe argon2id_hash_raw(
            1,
            64 << 10,
            4,
            password,
            password.count,
            salt,
            salt.count,
            &key,
            Self.byteCount
        )
        guard result == ARGON2_OK.rawValue else { return nil }
        self.init(key)
    }

    /// PBKDF2 with HMAC-SHA256 (RFC 8018).
    package init?(pbkdf2Of password: [UInt8], salt: [UInt8], rounds: Int32) {
        var key = [UInt8](repeating: 0, count: Self.byteCount)
        let result = unsafe PKCS5_PBKDF2_HMAC(
            password.map { CChar(truncatingIfNeeded: $0) },
            Int32(password.count),
            salt,
            Int32(salt.count),
            rounds,
            EVP_sha256(),
            Int32(Self.byteCount),
            &key
        )
        guard result == 1 else { return nil }
        self.init(key)
    }
}
