import AccessPolicy
package import ObjectStore
import Runtime
package import S3Protocol
package import StoreModel
import Synchronization

/// A temporary key, as its client gets it.
package struct TemporaryKey: Sendable {
    package let accessKey: String
    package let secret: SecretText
    package let token: SecretText
    /// The expiry that the client is told, which precedes the one that nodes enforce.
    package let expiry: CalendarTime
    package let user: S3User
    /// The role that narrows the session of a permanent key.
    package let narrowingRole: String?
}

/// The tokens that were verified, so that a request parses neither its token nor its policy.
final class SessionCache: Sendable {
    /// A credential, which is valid as long as all from which it was derived is the same.
    fileprivate struct Entry {
        let accessKey: String
        let credential: Credential
        let secrets: [SecretKey]
        /// The credential of the root key, if that is the parent.
        let root: Credential?
        /// The ``IdentityIndex``, or the credential of the root key.
        weak var source: (any AnyObject & Sendable)?
    }

    /// By token; the cost of an entry is the length of that.
    fileprivate let entries = Mutex(BoundedCache<ExactText, Entry>(countMax: 4_096, costMax: 1 << 20))
}

extension KeyDirectory {
    /// The longest time by which the announced expiry of a key precedes its end, in seconds.
    ///
    /// Some clients renew a key only in its last second, by a clock that may be late.
    private static let graceSecondsMax: Int64 = 300

    /// Issues a key that lasts for `seconds`, unless its parent or the limit ends it earlier.
    package func issue(
        to parent: SessionClaims.Parent,
        as credential: Credential,
        seconds: Int64,
        policy: String?
    ) -> TemporaryKey {
        precondition(seconds > 0 && credential.owner.session == nil, "The caller has checked both.")
        let now = self.environment.time.calendarTime
        let seconds = min(seconds, Limit.sessionSeconds)
        let announced = seconds - min(Self.graceSecondsMax, seconds / 3)
        let claims = SessionClaims(
            number: self.environment.random.next(),
            issued: now,
            seconds: UInt32(seconds),
            parent: parent,
            policy: policy
        )
        let signer = SecurityToken.Signer(
            cluster: self.clusterSecrets()[0],
            parent: credential.secret,
            generation: credential.status.generation
        )
        return TemporaryKey(
            accessKey: claims.accessKey,
            secret: SecretText(signer.secret(for: claims)),
            token: SecretText(SecurityToken(claims, signedBy: signer).text),
            expiry: min(CalendarTime(seconds: now.seconds + announced), credential.status.expiry ?? claims.end),
            user: credential.owner,
            narrowingRole: claims.narrowingRole
        )
    }

    package func session(of accessKey: String, token text: String) async throws(ClusterError) -> Credential? {
        let cached = self.sessions.entries.withLock { $0.value(for: ExactText(text)) }
        guard let claims = cached?.credential.owner.session?.claims ?? SecurityToken(parsing: text)?.claims,
            accessKey == cached?.accessKey ?? claims.accessKey
        else { return nil }
        let secrets = self.clusterSecrets()
        let root: Credential? = if case .key(let id, _) = claims.parent { self.rootCredential(for: id) } else { nil }

        func session(from source: any AnyObject & Sendable, parent: @autoclosure () -> Credential?) -> Credential? {
            if let cached, cached.source === source, cached.root === root, cached.secrets == secrets {
                return cached.credential
            }
            guard let credential = parent()?.session(of: text, clusterSecrets: secrets) else { return nil }
            let entry = SessionCache.Entry(
                accessKey: accessKey,
                credential: credential,
                secrets: secrets,
                root: root,
                source: source
            )
            self.sessions.entries.withLock {
                $0.insert(entry, for: ExactText(text), cost: text.utf8.count)
            }
            return credential
        }
        switch claims.parent {
        case .key(let id, let role?):
            return try await self.find { index in
                let key = root ?? index.credentials[id]
                return session(from: index, parent: key.flatMap { index.narrow($0, toRole: role) })
            }
        case .key(let id, nil):
            if let root { return session(from: root, parent: root) }
            return try await self.find { session(from: $0, parent: $0.credentials[id]) }
        case .web(let identity):
            return try await self.find { session(from: $0, parent: $0.credential(of: identity)) }
        }
    }
}

extension Credential {
    /// Verifies the token of a session of this parent, and adds its policy to the boundaries.
    fileprivate func session(of text: String, clusterSecrets: [SecretKey]) -> Credential? {
        let signers = [self.secret, self.previousSecret].compactMap(\.self).flatMap { secret in
            clusterSecrets.map {
                SecurityToken.Signer(cluster: $0, parent: secret, generation: self.status.generation)
            }
        }
        guard let token = SecurityToken(parsing: text), let signer = signers.first(where: token.isSigned) else {
            return nil
        }
        var rules = self.owner.rules
        if let policy = token.claims.policy {
            rules.boundaries.append(
                IdentityPolicy(StoredPolicy(policy, isOfMinIO: rules.isOfMinIO), origin: "the session's policy")
            )
        }
        rules.attributes.minIOType = self.owner.recordID.isEmpty ? .root : .derived
        return Credential(
            secret: SecretKey(signer.secret(for: token.claims)),
            owner: S3User(self.owner, rules: rules, session: (token.claims, SecretText(text))),
            status: self.status
        )
    }
}
