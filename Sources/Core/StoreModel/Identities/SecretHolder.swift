/// One secret of a record: in clear text, or encrypted in a cluster with keys.
package struct StoredSecret: Hashable, Sendable {
    /// The name to which the ciphertext is bound; no two secrets have the same name.
    package let label: String
    /// Empty while the secret is encrypted, and if there is no secret.
    package var text: SecretText
    package var encrypted: EncryptedSecret?

    package init(_ text: SecretText, label: String, encrypted: EncryptedSecret? = nil) {
        self.label = label
        self.text = text
        self.encrypted = encrypted
    }

    /// Reads `text | encrypted secret?`.
    init(from reader: inout ByteReader, label: String) throws(RecordError) {
        self.label = label
        self.text = SecretText(try reader.readString(limit: Limit.secretBytes))
        self.encrypted = try reader.readOptional()
    }

    func encode(into writer: inout ByteWriter) {
        writer.writeString(self.text.revealed)
        writer.writeOptional(self.encrypted)
    }
}

/// A record with secrets, which a cluster with keys stores encrypted.
package protocol SecretHolder: Hashable, Sendable {
    /// The setter takes the same secrets in the same order, each in another form.
    var secrets: [StoredSecret] { get set }
    /// Whether a decrypted text is valid as a secret of this kind of record.
    static func isSecret(_ text: String) -> Bool
}

/// A record whose only secret is two of its own fields.
package protocol SingleSecretHolder: SecretHolder {
    /// See ``StoredSecret/label``.
    var secretLabel: String { get }
    /// Empty while the secret is encrypted, and if there is no secret.
    var secret: SecretText { get set }
    var encryptedSecret: EncryptedSecret? { get set }
}

extension SingleSecretHolder {
    package var secrets: [StoredSecret] {
        get { [StoredSecret(self.secret, label: self.secretLabel, encrypted: self.encryptedSecret)] }
        set {
            self.secret = newValue[0].text
            self.encryptedSecret = newValue[0].encrypted
        }
    }

    package static func isSecret(_ text: String) -> Bool { AccessKey.isSecret(text) }
}
