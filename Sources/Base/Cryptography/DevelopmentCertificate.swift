import CLibcrypto

/// TLS certificate for some hosts, signed by an authority (CA) that is created for it alone.
package struct DevelopmentCertificate: Sendable {
    /// PEM of the authority's certificate, whose private key is not kept.
    package let authority: String
    /// PEM of the hosts' certificate.
    package let certificate: String
    /// PEM of the hosts' private key (PKCS #8).
    package let key: String

    /// - Parameters:
    ///   - hosts: Names, also with a wildcard that clients accept, and IP addresses.
    ///   - days: How long both are valid, from an hour ago on: clocks may differ.
    /// - Throws: ``CertificateError``.
    package init(hosts: [String], days: Int) throws(CertificateError) {
        let names = try hosts.map { host throws(CertificateError) in
            // Only the bytes of names and addresses: libcrypto would parse others as syntax.
            let isHost = host.utf8.allSatisfy {
                switch $0 {
                case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                    UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "."), UInt8(ascii: "-"), UInt8(ascii: "*"),
                    UInt8(ascii: ":"), UInt8(ascii: "_"):
                    true
                default: false
                }
            }
            guard isHost, !host.isEmpty else { throw .invalidHost(host) }
            let octets = host.split(separator: ".", omittingEmptySubsequences: false)
            guard !host.contains("*") || Self.isWildcard(octets) else { throw .invalidWildcard(host) }
            let isAddress = host.contains(":") || octets.count == 4 && octets.allSatisfy { UInt8($0) != nil }
            return (isAddress ? "IP:" : "DNS:") + host
        }
        let authorityKey = try PrivateKey()
        let authority = try Certificate(
            "Triolet development authority",
            authorityKey,
            days: days,
            by: nil,
            [
                (NID_basic_constraints, "critical,CA:TRUE,pathlen:0"),
                (NID_key_usage, "critical,keyCertSign,cRLSign"),
                (NID_subject_key_identifier, "hash"),
            ]
        )
        let key = try PrivateKey()
        let certificate = try Certificate(
            hosts.first ?? "localhost",
            key,
            days: days,
            by: (authority, authorityKey),
            [
                (NID_basic_constraints, "critical,CA:FALSE"),
                (NID_key_usage, "critical,digitalSignature"),
                (NID_ext_key_usage, "serverAuth"),
                (NID_subject_key_identifier, "hash"),
                (NID_authority_key_identifier, "keyid"),
                (NID_subject_alt_name, names.joined(separator: ",")),
            ]
        )
        self.authority = try authority.pem()
        self.certificate = try certificate.pem()
        self.key = try key.pem()
    }

    /// Whether clients accept a wildcard: the whole first label, with two labels or more behind it.
    ///
    /// OpenSSL, and with it curl and Python, match `*.localhost` with no host. Source: RFC 9525, section 6.3.
    private static func isWildcard(_ labels: [Substring]) -> Bool {
        let rest = labels.dropFirst()
        return labels.first == "*" && rest.count >= 2 && rest.allSatisfy { !$0.isEmpty && !$0.contains("*") }
    }
}

/// A certificate that names no host and is signed by its own, new key.
package struct SelfSignedCertificate: Sendable {
    /// PEM of the certificate.
    package let certificate: String
    /// PEM of the private key (PKCS #8).
    package let key: String

    package init(name: String) throws(CertificateError) {
        let key = try PrivateKey()
        self.certificate = try Certificate(name, key, days: 3_650, by: nil, []).pem()
        self.key = try key.pem()
    }
}

package enum CertificateError: Error, Hashable, Sendable, CustomStringConvertible {
    case invalidHost(String)
    /// No client accepts the certificate for any host by this name.
    case invalidWildcard(String)
    /// What libcrypto refused, an extension for example.
    case refused(String)

    package var description: String {
        switch self {
        case .invalidHost(let host): "\"\(host)\" is neither a host name nor an IP address"
        case .invalidWildcard(let host):
            "clients refuse the wildcard \"\(host)\": it needs two labels behind it, as in " + "*.s3.localhost"
        case .refused(let step): "libcrypto refuses \(step)"
        }
    }
}

/// A private key of the curve P-256.
@safe
private final class PrivateKey {
    let pointer: OpaquePointer

    init() throws(CertificateError) {
        guard let key = unsafe triolet_p256_key() else { throw .refused("a key of P-256") }
        unsafe self.pointer = key
    }

    deinit { unsafe EVP_PKEY_free(self.pointer) }

    func pem() throws(CertificateError) -> String {
        try unsafe pemText {
            unsafe PEM_write_bio_PrivateKey($0, self.pointer, nil, nil, 0, nil, nil)
        }
    }
}

/// An X.509 certificate of version 3.
@safe
private final class Certificate {
    let pointer: OpaquePointer

    /// Signed by `issuer`; self-signed if it is nil.
    init(
        _ name: String,
        _ key: PrivateKey,
        days: Int,
        by issuer: (certificate: Certificate, key: PrivateKey)?,
        _ extensions: [(id: Int32, value: String)]
    ) throws(CertificateError) {
        guard let made = unsafe X509_new() else { throw .refused("a certificate") }
        unsafe self.pointer = made
        let signer = unsafe issuer?.certificate.pointer ?? made
        let serial = UInt64.random(in: 1...UInt64(Int64.max))
        let isFilled =
            unsafe X509_set_version(made, 2) == 1 && ASN1_INTEGER_set_uint64(X509_get_serialNumber(made), serial) == 1
            && X509_gmtime_adj(X509_getm_notBefore(made), -3_600) != nil
            && X509_gmtime_adj(X509_getm_notAfter(made), days * 86_400 - 3_600) != nil
            && triolet_add_common_name(X509_get_subject_name(made), name) == 1
            && X509_set_issuer_name(made, X509_get_subject_name(signer)) == 1 && X509_set_pubkey(made, key.pointer) == 1
        guard isFilled else { throw .refused("the name \(name)") }
        var context = unsafe X509V3_CTX()
        unsafe X509V3_set_ctx(&context, signer, made, nil, nil, 0)
        for (id, value) in extensions {
            let made = unsafe X509V3_EXT_conf_nid(nil, &context, id, value)
            defer { unsafe X509_EXTENSION_free(made) }
            guard unsafe made != nil, unsafe X509_add_ext(self.pointer, made, -1) == 1 else { throw .refused(value) }
        }
        let signature = unsafe X509_sign(made, (issuer?.key ?? key).pointer, EVP_sha256())
        guard signature > 0 else { throw .refused("to sign") }
    }

    deinit { unsafe X509_free(self.pointer) }

    func pem() throws(CertificateError) -> String {
        try unsafe pemText { unsafe PEM_write_bio_X509($0, self.pointer) }
    }
}

/// The bytes that `write` writes to a memory buffer.
private func pemText(_ write: (OpaquePointer) -> Int32) throws(CertificateError) -> String {
    guard let memory = unsafe BIO_new(BIO_s_mem()) else { throw .refused("memory") }
    defer { unsafe BIO_free(memory) }
    var data: UnsafeMutablePointer<CChar>?
    guard unsafe write(memory) == 1 else { throw .refused("to write PEM") }
    let count = unsafe triolet_memory_data(memory, &data)
    let bytes = unsafe UnsafeRawBufferPointer(start: data, count: count)
    return unsafe String(decoding: bytes, as: UTF8.self)
}
