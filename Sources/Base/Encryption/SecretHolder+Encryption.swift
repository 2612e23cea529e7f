import Cryptography
package import Runtime
package import StoreModel

extension SecretHolder {
    /// The record with encrypted secrets, each of which is bound to its label.
    package func encrypted(by wrapper: WrappingKey, _ random: any RandomSource) -> Self {
        var record = self
        record.secrets = self.secrets.map { $0.encrypted(by: wrapper, random) }
        return record
    }

    /// The record with its secrets in clear text; nil if the cluster key of a secret is not among `keys`.
    package func decrypted(with keys: ClusterKeys) -> Self? {
        var secrets = self.secrets
        for index in secrets.indices where secrets[index].encrypted != nil {
            guard let text = secrets[index].decrypted(with: keys), Self.isSecret(text) else { return nil }
            secrets[index] = StoredSecret(SecretText(text), label: secrets[index].label)
        }
        var record = self
        record.secrets = secrets
        return record
    }
}

extension StoredSecret {
    fileprivate func encrypted(by wrapper: WrappingKey, _ random: any RandomSource) -> StoredSecret {
        guard !self.text.revealed.isEmpty else { return self }
        let key = ContentKey(wrappedBy: wrapper, random)
        var bytes = Array(self.text.revealed.utf8)
        let tag = unsafe bytes.withUnsafeMutableBytes {
            unsafe key.key.encrypt($0, nonce: 0, authenticating: Array(self.label.utf8))
        }
        let encrypted = EncryptedSecret(key: key.wrapped, tag: AuthenticationTag(exactly: tag), ciphertext: bytes)
        return StoredSecret(SecretText(""), label: self.label, encrypted: encrypted)
    }

    fileprivate func decrypted(with keys: ClusterKeys) -> String? {
        guard let stored = self.encrypted, let key = keys.unwrap(stored.key)?.key else { return nil }
        var bytes = stored.ciphertext
        let data = Array(self.label.utf8)
        let isAuthentic = unsafe bytes.withUnsafeMutableBytes {
            unsafe key.decrypt(.init($0), into: $0, nonce: 0, authenticating: data, tag: stored.tag.encoded)
        }
        return isAuthentic ? String(decoding: bytes, as: UTF8.self) : nil
    }
}
