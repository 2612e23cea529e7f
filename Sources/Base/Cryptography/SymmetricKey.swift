import CLibcrypto

/// A key of AES-256; it is never printed.
///
/// Source: OpenSSL, EVP_EncryptInit(3). libcrypto fails only if memory is exhausted, or if ciphertext is not authentic.
package struct SymmetricKey: Hashable, Sendable, CustomStringConvertible, CustomReflectable {
    package static let byteCount = 32
    /// Bytes of a tag of GCM.
    package static let tagBytes = 16

    private let bytes: [UInt8]

    /// Nil unless there are ``byteCount`` bytes.
    package init?(_ bytes: [UInt8]) {
        guard bytes.count == Self.byteCount else { return nil }
        self.bytes = bytes
    }

    /// A key of 256 bits from a source of uniformly distributed, unpredictable numbers.
    package init(drawing next: () -> UInt64) {
        self.bytes = (0..<Self.byteCount / 8).flatMap { _ in Self.bytes(of: next()) }
    }

    /// An independent key for one purpose: HMAC-SHA256 of the label.
    package init(from secret: SymmetricKey, for label: String) {
        self.bytes = AuthenticationKey(secret.bytes).code(for: Array(label.utf8))
    }

    /// 64 bits that identify the key, and reveal nothing of it.
    package var fingerprint: UInt64 {
        SymmetricKey(from: self, for: "fingerprint").bytes.prefix(8).reduce(0) {
            $0 << 8 | UInt64($1)
        }
    }

    // MARK: AES-GCM (NIST SP 800-38D)

    /// Encrypts bytes in place, and returns the tag of 16 bytes.
    ///
    /// - Precondition: this key has not encrypted anything with that nonce before.
    package func encrypt(_ bytes: UnsafeMutableRawBufferPointer, nonce: UInt64, authenticating data: [UInt8]) -> [UInt8]
    {
        unsafe CipherContext(.gcm, key: self.bytes, iv: Self.iv(nonce), encrypts: true).seal(
            bytes,
            authenticating: data
        )
    }

    /// Decrypts bytes into the beginning of `target`, which may be the same memory.
    ///
    /// - Returns: false if they are not authentic; the caller then discards the target.
    /// - Precondition: the target has room for all bytes.
    package func decrypt(
        _ source: UnsafeRawBufferPointer,
        into target: UnsafeMutableRawBufferPointer,
        nonce: UInt64,
        authenticating data: [UInt8],
        tag: [UInt8]
    ) -> Bool {
        unsafe CipherContext(.gcm, key: self.bytes, iv: Self.iv(nonce), encrypts: false).open(
            source,
            into: target,
            authenticating: data,
            tag: tag
        )
    }

    // MARK: Messages of other programs

    /// An authenticated cipher with nonces of 12 bytes.
    package enum AEAD: Sendable {
        case aesGCM, chaCha20Poly1305
    }

    /// Returns the ciphertext of a message, followed by its tag.
    package func seal(_ message: [UInt8], by cipher: AEAD, nonce: [UInt8], authenticating data: [UInt8]) -> [UInt8] {
        let context = self.context(cipher, nonce: nonce, encrypts: true)
        var bytes = message
        let tag = unsafe bytes.withUnsafeMutableBytes {
            unsafe context.seal($0, authenticating: data)
        }
        return bytes + tag
    }

    /// Returns the message of a ciphertext with its tag; nil if that is not authentic.
    package func open(_ sealed: [UInt8], by cipher: AEAD, nonce: [UInt8], authenticating data: [UInt8]) -> [UInt8]? {
        let context = self.context(cipher, nonce: nonce, encrypts: false)
        var bytes = Array(sealed.dropLast(Self.tagBytes))
        let isAuthentic = unsafe bytes.withUnsafeMutableBytes {
            unsafe context.open(.init($0), into: $0, authenticating: data, tag: sealed.suffix(Self.tagBytes))
        }
        return isAuthentic ? bytes : nil
    }

    private func context(_ cipher: AEAD, nonce: [UInt8], encrypts: Bool) -> CipherContext {
        precondition(nonce.count == 12, "libcrypto reads 12 bytes.")
        return CipherContext(cipher == .aesGCM ? .gcm : .chaCha, key: self.bytes, iv: nonce, encrypts: encrypts)
    }

    // MARK: AES key wrap (RFC 3394)

    /// Encrypts another key: 40 bytes.
    package func wrap(_ key: SymmetricKey) -> [UInt8] {
        guard let wrapped = CipherContext(.wrap, key: self.bytes, encrypts: true).run(key.bytes) else {
            preconditionFailure("libcrypto does not wrap a key.")
        }
        return wrapped
    }

    /// - Returns: nil unless this key has wrapped the bytes.
    package func unwrap(_ wrapped: [UInt8]) -> SymmetricKey? {
        CipherContext(.wrap, key: self.bytes, encrypts: false).run(wrapped).flatMap(Self.init)
    }

    /// Applies AES, or its inverse, to one block: a keyed permutation of 16 bytes.
    package func permute(_ block: [UInt8], isInverse: Bool) -> [UInt8] {
        precondition(block.count == 16, "A block of AES has 16 bytes.")
        guard let result = CipherContext(.block, key: self.bytes, encrypts: !isInverse).run(block) else {
            preconditionFailure("libcrypto does not encrypt a block.")
        }
        return result
    }

    private static func iv(_ nonce: UInt64) -> [UInt8] { [0, 0, 0, 0] + Self.bytes(of: nonce) }

    private static func bytes(of word: UInt64) -> [UInt8] {
        (0..<8).map { UInt8(truncatingIfNeeded: word >> (56 - 8 * $0)) }
    }

    package var description: String { "<key>" }
    package var customMirror: Mirror { Mirror(self, children: []) }
}

/// A cipher of libcrypto, looked up once.
///
/// Sendable unchecked: it never changes.
@safe
private struct Cipher: @unchecked Sendable {
    static let gcm = Cipher("AES-256-GCM")
    static let chaCha = Cipher("ChaCha20-Poly1305")
    static let wrap = Cipher("AES-256-WRAP")
    static let block = Cipher("AES-256-ECB")

    let pointer: OpaquePointer

    init(_ name: String) {
        guard let found = unsafe EVP_CIPHER_fetch(nil, name, nil) else {
            preconditionFailure("libcrypto has no \(name): its configuration excludes it.")
        }
        unsafe self.pointer = found
    }
}

/// One encryption or decryption in libcrypto.
@safe
private final class CipherContext {
    private let context = unsafe EVP_CIPHER_CTX_new()

    init(_ cipher: Cipher, key: [UInt8], iv: [UInt8]? = nil, encrypts: Bool) {
        let direction: Int32 = encrypts ? 1 : 0
        let isReady = unsafe EVP_CipherInit_ex2(self.context, cipher.pointer, key, iv, direction, nil)
        precondition(isReady == 1, "libcrypto begins no cipher.")
    }

    deinit { unsafe EVP_CIPHER_CTX_free(self.context) }

    /// Encrypts bytes in place, and returns their tag.
    func seal(_ bytes: UnsafeMutableRawBufferPointer, authenticating data: [UInt8]) -> [UInt8] {
        var tag = [UInt8](repeating: 0, count: SymmetricKey.tagBytes)
        let isDone =
            unsafe self.authenticate(data) && self.update(.init(bytes), into: bytes) && self.finish()
            && self.control(EVP_CTRL_AEAD_GET_TAG, &tag)
        precondition(isDone, "libcrypto does not encrypt.")
        return tag
    }

    /// Decrypts bytes, and returns whether they are authentic.
    func open(
        _ source: UnsafeRawBufferPointer,
        into target: UnsafeMutableRawBufferPointer,
        authenticating data: [UInt8],
        tag: [UInt8]
    ) -> Bool {
        var tag = tag
        return unsafe tag.count == SymmetricKey.tagBytes && self.authenticate(data) && self.update(source, into: target)
            && self.control(EVP_CTRL_AEAD_SET_TAG, &tag) && self.finish()
    }

    func authenticate(_ data: [UInt8]) -> Bool {
        var count: Int32 = 0
        return unsafe EVP_CipherUpdate(self.context, nil, &count, data, Int32(data.count)) == 1
    }

    func update(_ source: UnsafeRawBufferPointer, into target: UnsafeMutableRawBufferPointer) -> Bool {
        precondition(source.count <= target.count, "The target has room for the output.")
        var count: Int32 = 0
        return unsafe EVP_CipherUpdate(
            self.context,
            target.baseAddress?.assumingMemoryBound(to: UInt8.self),
            &count,
            source.baseAddress?.assumingMemoryBound(to: UInt8.self),
            Int32(source.count)
        ) == 1
    }

    /// Ends GCM, which has no output left.
    func finish() -> Bool {
        var rest: UInt8 = 0
        var count: Int32 = 0
        return unsafe EVP_CipherFinal_ex(self.context, &rest, &count) == 1
    }

    func control(_ command: Int32, _ tag: inout [UInt8]) -> Bool {
        unsafe EVP_CIPHER_CTX_ctrl(self.context, command, Int32(tag.count), &tag) == 1
    }

    /// The output for a short input of whole blocks, without padding.
    func run(_ input: [UInt8]) -> [UInt8]? {
        var output = [UInt8](repeating: 0, count: input.count + 16)
        var count = Int32(0)
        unsafe EVP_CIPHER_CTX_set_padding(self.context, 0)
        let result = unsafe EVP_CipherUpdate(self.context, &output, &count, input, Int32(input.count))
        guard result == 1, count > 0 else {
            // Other users of libcrypto on this thread would find the error.
            ERR_clear_error()
            return nil
        }
        return Array(output.prefix(Int(count)))
    }
}
