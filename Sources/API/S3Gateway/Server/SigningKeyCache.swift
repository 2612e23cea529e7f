import Runtime
import S3Protocol
import Synchronization

/// Cache of signing keys, so that a request costs one HMAC instead of five.
final class SigningKeyCache: Sendable {
    private struct Name: Hashable {
        let secret: SecretKey
        let scope: CredentialScope
    }

    private let keys = Mutex(BoundedCache<Name, SigningKey>(countMax: 1_024))

    /// Number of cached keys.
    var count: Int { self.keys.withLock { $0.count } }

    func key(for secret: SecretKey, _ scope: CredentialScope) -> SigningKey {
        // The sender chooses the region, of any length if every region is accepted.
        guard scope.region.utf8.count <= 64 else { return SigningKey(secret, scope) }
        let name = Name(secret: secret, scope: scope)
        if let key = self.keys.withLock({ $0.value(for: name) }) { return key }
        let key = SigningKey(secret, scope)
        self.keys.withLock { $0.insert(key, for: name) }
        return key
    }
}
