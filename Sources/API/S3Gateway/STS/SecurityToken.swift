import Cryptography
import S3Protocol
import StoreModel

/// The holder of an issuer's token, in a role.
package struct WebIdentity: Hashable, Sendable {
    /// The longest claim `sub`, in bytes (OpenID Connect Core 1.0, section 2).
    package static let subjectBytesMax = 255

    /// The most bytes of the selected policies' names and of the claims' values together, with 4 more for each.
    package static let selectionBytesMax = 2_304

    package let role: String
    let subject: String
    /// The policies of the role that a claim has selected; nil for all.
    package var policies: [String]?
    /// The values of each of the role's `passedClaims`, in their order.
    package var claims: [[String]] = []

    package init(role: String, subject: String, policies: [String]? = nil) {
        self.role = role
        self.subject = subject
        self.policies = policies
    }

    /// Whether the policies and claims fit into a session token.
    package var fitsInToken: Bool {
        ((self.policies ?? []) + self.claims.joined()).reduce(4 * self.claims.count) { $0 + 4 + $1.utf8.count }
            <= Self.selectionBytesMax
    }
}

/// What a session token states.
///
/// Bytes: docs/protocol/identities.md, "Tokens".
package struct SessionClaims: Hashable, Sendable {
    package enum Parent: Hashable, Sendable {
        /// A permanent key, and the role that narrows its permissions.
        case key(String, role: String? = nil)
        case web(WebIdentity)
    }

    /// The longest session policy without its whitespace, in bytes, as in AWS.
    package static let policyBytesMax = 2_048
    private static let keyPrefix = "ASIA"

    /// A random number, from which the access key follows.
    let number: UInt64
    let issued: CalendarTime
    /// The time until the token is refused, in seconds.
    let seconds: UInt32
    package let parent: Parent
    let policy: String?

    var end: CalendarTime { CalendarTime(seconds: self.issued.seconds + Int64(self.seconds)) }

    var narrowingRole: String? {
        if case .key(_, let role) = self.parent { role } else { nil }
    }

    var accessKey: String {
        Self.keyPrefix + String(self.number | 1 << 63, radix: 16, uppercase: true)
    }

    static func isTemporary(_ accessKey: String) -> Bool {
        accessKey.utf8.starts(with: Self.keyPrefix.utf8)
    }
}

extension SessionClaims: BinaryRecord {
    init(from reader: inout ByteReader) throws(RecordError) {
        let version: UInt8 = try reader.read()
        guard version == 1 else { throw .unsupportedVersion(version) }
        self.number = try reader.read()
        self.issued = CalendarTime(seconds: Int64(try reader.read() as UInt32))
        self.seconds = try reader.read()
        func name(_ reader: inout ByteReader) throws(RecordError) -> String {
            try reader.readString(limit: Limit.userNameBytes)
        }
        if try reader.readBool() {
            var identity = WebIdentity(
                role: try name(&reader),
                subject: try reader.readString(limit: WebIdentity.subjectBytesMax)
            )
            if try reader.readBool() {
                identity.policies = try reader.readList(limit: Limit.attachedPolicies, name)
            }
            let limit = WebIdentity.selectionBytesMax
            identity.claims = try reader.readList(limit: limit) { reader throws(RecordError) in
                try reader.readList(limit: limit) { reader throws(RecordError) in try reader.readString(limit: limit) }
            }
            self.parent = .web(identity)
        } else {
            self.parent = .key(try reader.readString(limit: Limit.accessKeyBytes), role: try reader.readOptional(name))
        }
        self.policy = try reader.readBool() ? try reader.readString(limit: Self.policyBytesMax) : nil
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(UInt8(1))
        writer.write(self.number)
        writer.write(UInt32(clamping: self.issued.seconds))
        writer.write(self.seconds)
        switch self.parent {
        case .web(let identity):
            writer.write(true)
            writer.writeString(identity.role)
            writer.writeString(identity.subject)
            writer.writeOptional(identity.policies) { $0.writeList($1) { $0.writeString($1) } }
            writer.writeList(identity.claims) { $0.writeList($1) { $0.writeString($1) } }
        case .key(let accessKey, let role):
            writer.write(false)
            writer.writeString(accessKey)
            writer.writeOptional(role) { $0.writeString($1) }
        }
        writer.writeOptional(self.policy) { $0.writeString($1) }
    }
}

/// The session token of a temporary key: claims, and a code (HMAC) that proves them.
///
/// Problem: every node has to accept a key that another one has issued, and to stop when an administrator revokes its
/// parent, but some clients fetch a key for each request. Idea: nothing is stored. Code and secret key follow from the
/// claims, the cluster secret, and the present state of the parent. Once that state has changed, no node computes the
/// same code again.
///
/// Source: docs/protocol/identities.md, "Tokens".
package struct SecurityToken: Sendable {
    package static let header = "x-amz-security-token"
    /// Longer than any token that a node issues, in bytes.
    static let bytesMax = 7 << 10
    private static let codeBytes = 32

    package let claims: SessionClaims
    private let code: [UInt8]

    /// The keys for the sessions of one parent in one state.
    struct Signer {
        fileprivate let ofCodes: AuthenticationKey
        private let ofSecrets: AuthenticationKey

        init(cluster: SecretKey, parent: SecretKey, generation: [UInt64]) {
            var state = ByteWriter()
            state.writeBytes(parent.bytes)
            state.writeList(generation) { $0.write($1) }
            self.ofCodes = AuthenticationKey(cluster.derivedKey(for: "triolet session token").code(for: state.bytes))
            self.ofSecrets = AuthenticationKey(cluster.derivedKey(for: "triolet session secret").code(for: state.bytes))
        }

        /// The secret key of a session: 40 hexadecimal digits.
        func secret(for claims: SessionClaims) -> String {
            Hexadecimal.text(Array(self.ofSecrets.code(for: claims.encoded).prefix(20)))
        }
    }

    init(_ claims: SessionClaims, signedBy signer: Signer) {
        self.claims = claims
        self.code = signer.ofCodes.code(for: claims.encoded)
    }

    /// Parses a token without verifying it; nil if the text is none.
    package init?(parsing text: String) {
        guard text.utf8.count <= Self.bytesMax, let bytes = Base64.bytes(ofURLText: text.utf8),
            let claims = try? SessionClaims(decoding: bytes.dropLast(Self.codeBytes))
        else { return nil }
        self.claims = claims
        self.code = bytes.suffix(Self.codeBytes)
    }

    var text: String { Base64.urlText(self.claims.encoded + self.code) }

    func isSigned(by signer: Signer) -> Bool {
        signer.ofCodes.isCode(self.code, for: self.claims.encoded)
    }
}
