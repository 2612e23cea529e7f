import Cryptography
import Foundation
package import S3Protocol
import StoreModel

/// A session of the console, as the browser holds it: claims, and codes (HMAC) that prove them.
///
///     claims (JSON) "." code by the secret key [ "." code by the admin token ]    each in hex
///
/// Each code also depends on the cluster secret. So only a node can issue a token, and a client cannot test a guessed
/// secret by making one. Every node can verify it without any state. It stops being valid when the secret key or the
/// cluster secret changes, and its admin part when the admin token does. Source: docs/operate/security.md, "The
/// console".
package struct SessionToken: Sendable, CustomStringConvertible, CustomReflectable {
    struct Claims: Codable, Hashable, Sendable {
        let accessKey: String
        /// Random, and not 0.
        let session: UInt64
        /// The time of the sign-in, in seconds since 1970.
        let issued: UInt32
        /// The state of a permanent key at the sign-in; the session ends when that changes.
        var generation: [UInt64] = []
        /// Set if the token allows nothing but one download.
        var download: Download?
        /// Set after a sign-in through a provider.
        var provider: Provider?
    }

    /// What a session needs besides the id of its temporary key.
    struct Provider: Codable, Hashable, Sendable {
        /// The session token of that key, which signs nothing without its secret key.
        let token: String
        /// The canonical id of the web identity.
        let user: String
        /// When the key expires, in seconds since 1970.
        let expiry: Int64
    }

    struct Download: Codable, Hashable, Sendable {
        /// Path and query of the GetObject.
        let target: String
        /// In seconds since 1970.
        let expiry: UInt32
    }

    private static let purpose = "triolet console session"

    let claims: Claims
    private let payload: [UInt8]
    /// One or two.
    private let codes: [[UInt8]]

    /// A new session; `now` is in seconds since 1970.
    package init(
        accessKey: String,
        secret: SecretKey,
        generation: [UInt64] = [],
        adminToken: SecretKey?,
        cluster: SecretKey,
        now: Int64
    ) {
        let claims = Claims(
            accessKey: accessKey,
            session: .random(in: 1...UInt64.max),
            issued: UInt32(clamping: now),
            generation: generation
        )
        self.init(claims, secrets: [secret, adminToken].compactMap(\.self), cluster: cluster)
    }

    init(_ claims: Claims, secrets: [SecretKey], cluster: SecretKey) {
        // Strings and integers always encode.
        let payload = Array((try? JSONEncoder().encode(claims)) ?? Data())
        self.claims = claims
        self.payload = payload
        self.codes = secrets.map { Self.key(of: $0, cluster: cluster).code(for: payload) }
    }

    /// Parses a token without verifying it; nil if the text is none.
    init?(parsing text: Substring) {
        let texts = text.split(separator: ".", maxSplits: 3, omittingEmptySubsequences: false)
        let parts = texts.compactMap(Hexadecimal.bytes)
        var budget = TextBudget(of: "the token", bytesMax: TextBudget.fieldBytes)
        guard parts.count == texts.count, (2...3).contains(parts.count),
            (try? budget.charge(json: parts[0], valuesUpTo: TextBudget.fieldBytes)) != nil,
            let claims = try? JSONDecoder().decode(Claims.self, from: Data(parts[0]))
        else { return nil }
        self.claims = claims
        self.payload = parts[0]
        self.codes = Array(parts.dropFirst())
    }

    package var text: String {
        ([self.payload] + self.codes).map { Hexadecimal.text($0) }.joined(separator: ".")
    }

    /// Whether the token has an admin part, valid or not.
    var claimsAdmin: Bool { self.codes.count > 1 }

    /// `cluster` has the valid secrets of the cluster.
    func isSigned(by secret: SecretKey, in cluster: [SecretKey]) -> Bool {
        self.isCode(self.codes[0], by: secret, in: cluster)
    }

    func isSigned(byAdmin token: SecretKey, in cluster: [SecretKey]) -> Bool {
        self.claimsAdmin && self.isCode(self.codes[1], by: token, in: cluster)
    }

    private func isCode(_ code: [UInt8], by secret: SecretKey, in cluster: [SecretKey]) -> Bool {
        cluster.contains { Self.key(of: secret, cluster: $0).isCode(code, for: self.payload) }
    }

    private static func key(of secret: SecretKey, cluster: SecretKey) -> AuthenticationKey {
        let salt = cluster.derivedKey(for: Self.purpose).code(for: [])
        return AuthenticationKey(secret.derivedKey(for: Self.purpose).code(for: salt))
    }

    /// The entry that ends the session; it is kept as long as any node could accept the token.
    var signOut: SignOutsRecord.Entry {
        // All sessions of one web identity share its few entries.
        let seconds =
            self.claims.provider == nil ? ConsoleSettings.lifetimeMax.components.seconds : Limit.sessionSeconds
        // A request that has begun in time checks its session again at the end of a slow body.
        let slowBodySeconds: UInt64 = 86_400
        return SignOutsRecord.Entry(
            accessKey: self.claims.provider?.user ?? self.claims.accessKey,
            session: self.claims.session,
            expiry: UInt64(self.claims.issued) + UInt64(seconds) + slowBodySeconds
        )
    }

    package var description: String { "session of \(self.claims.accessKey)" }
    package var customMirror: Mirror { Mirror(self, children: []) }
}
