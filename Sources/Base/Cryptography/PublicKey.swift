import CLibcrypto

/// A public key whose signatures libcrypto verifies; numbers are unsigned and big-endian.
///
/// Source: RFC 7518, sections 3 and 6; RFC 8037; OpenSSL, EVP_DigestVerify(3).
package enum PublicKey: Hashable, Sendable {
    case rsa(modulus: [UInt8], exponent: [UInt8])
    /// A point on P-256, P-384 or P-521.
    case elliptic(x: [UInt8], y: [UInt8])
    case ed25519([UInt8])

    /// The asymmetric algorithms of JSON Web Signatures.
    package enum Algorithm: String, Hashable, Sendable, CaseIterable {
        case rs256 = "RS256"
        case rs384 = "RS384"
        case rs512 = "RS512"
        case ps256 = "PS256"
        case ps384 = "PS384"
        case ps512 = "PS512"
        case es256 = "ES256"
        case es384 = "ES384"
        case es512 = "ES512"
        case edDSA = "EdDSA"
    }

    /// For each algorithm of ECDSA, the bytes of a coordinate and the object id of its curve.
    private static let curves: [Algorithm: (bytes: Int, id: [UInt8])] = [
        .es256: (32, [0x2A, 0x86, 0x48, 0xCE, 0x3D, 3, 1, 7]),
        .es384: (48, [0x2B, 0x81, 4, 0, 34]),
        .es512: (66, [0x2B, 0x81, 4, 0, 35]),
    ]

    /// Whether the key is one for the algorithm; RSA needs 2,048 to 8,192 bits.
    package func supports(_ algorithm: Algorithm) -> Bool {
        switch self {
        case .rsa(let modulus, let exponent):
            algorithm != .edDSA && Self.curves[algorithm] == nil
                && (256...1_024).contains(modulus.drop { $0 == 0 }.count) && exponent.count <= 8
        case .elliptic(let x, let y): x.count == y.count && x.count == Self.curves[algorithm]?.bytes
        case .ed25519(let point): algorithm == .edDSA && point.count == 32
        }
    }

    /// Verifies a signature; that of ECDSA consists of its two numbers, each of a fixed length.
    package func isSignature(_ signature: [UInt8], of message: [UInt8], by algorithm: Algorithm) -> Bool {
        guard self.supports(algorithm) else { return false }
        var signature = signature
        if case .elliptic(let x, _) = self {
            guard signature.count == 2 * x.count else { return false }
            signature = DER.sequence(DER.integer(signature[..<x.count]) + DER.integer(signature[x.count...]))
        }
        let key = unsafe self.subjectPublicKeyInfo(for: algorithm).withUnsafeBufferPointer { bytes in
            var start = bytes.baseAddress
            return unsafe d2i_PUBKEY(nil, &start, bytes.count)
        }
        let context = unsafe EVP_MD_CTX_new()
        defer {
            unsafe EVP_MD_CTX_free(context)
            unsafe EVP_PKEY_free(key)
            // Other users of libcrypto on this thread would find the errors.
            ERR_clear_error()
        }
        var options: OpaquePointer?
        let digest = algorithm == .edDSA ? nil : "SHA" + algorithm.rawValue.suffix(3)
        guard unsafe key != nil, unsafe EVP_DigestVerifyInit_ex(context, &options, digest, nil, nil, key, nil) == 1
        else { return false }
        if algorithm.rawValue.hasPrefix("PS") {
            guard unsafe EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) > 0 else { return false }
        }
        return unsafe EVP_DigestVerify(context, signature, signature.count, message, message.count) == 1
    }

    /// The form in which libcrypto reads every kind of key (RFC 5280, section 4.1.2.7).
    private func subjectPublicKeyInfo(for algorithm: Algorithm) -> [UInt8] {
        let kind: [UInt8]
        let bits: [UInt8]
        switch self {
        case .rsa(let modulus, let exponent):
            kind = DER.objectID([0x2A, 0x86, 0x48, 0x86, 0xF7, 0x0D, 1, 1, 1]) + DER.null
            bits = DER.sequence(DER.integer(modulus[...]) + DER.integer(exponent[...]))
        case .elliptic(let x, let y):
            kind = DER.objectID([0x2A, 0x86, 0x48, 0xCE, 0x3D, 2, 1]) + DER.objectID(Self.curves[algorithm]?.id ?? [])
            bits = [4] + x + y
        case .ed25519(let point):
            kind = DER.objectID([0x2B, 0x65, 0x70])
            bits = point
        }
        return DER.sequence(DER.sequence(kind) + DER.bitString(bits))
    }
}

/// Writes the few values of ASN.1 that keys and signatures have (ITU-T X.690).
private enum DER {
    static let null = Self.value(tag: 5, [])

    static func sequence(_ content: [UInt8]) -> [UInt8] { Self.value(tag: 0x30, content) }
    static func objectID(_ content: [UInt8]) -> [UInt8] { Self.value(tag: 6, content) }
    static func bitString(_ bytes: [UInt8]) -> [UInt8] { Self.value(tag: 3, [0] + bytes) }

    static func integer(_ magnitude: ArraySlice<UInt8>) -> [UInt8] {
        let digits = Array(magnitude.drop { $0 == 0 })
        return Self.value(tag: 2, digits.first ?? 0x80 < 0x80 ? digits : [0] + digits)
    }

    private static func value(tag: UInt8, _ content: [UInt8]) -> [UInt8] {
        precondition(content.count < 1 << 16, "The sizes of keys are checked.")
        let low = UInt8(truncatingIfNeeded: content.count)
        let length: [UInt8] =
            switch content.count {
            case ..<0x80: [low]
            case ..<0x100: [0x81, low]
            default: [0x82, UInt8(content.count >> 8), low]
            }
        return [tag] + length + content
    }
}
