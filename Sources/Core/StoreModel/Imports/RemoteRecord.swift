/// Another S3 store that an administrator has named, with the key for it.
///
///     url | region | access key | CA certificates | secret: a text each | encrypted secret?
package struct RemoteRecord: Hashable, Sendable, BinaryRecord, SingleSecretHolder {
    /// Scheme, host and port.
    package let url: String
    package var region: String
    package let accessKey: String
    /// The certificates to trust, as PEM; empty for those of the system.
    package var caCertificates = ""
    package var secret: SecretText
    package var encryptedSecret: EncryptedSecret?

    package init(url: String, region: String, accessKey: String, secret: SecretText) {
        self.url = url
        self.region = region
        self.accessKey = accessKey
        self.secret = secret
    }

    package var secretLabel: String { "\(self.url) \(self.accessKey)" }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.url = try reader.readText()
        self.region = try reader.readText()
        self.accessKey = try reader.readText()
        self.caCertificates = try reader.readText()
        self.secret = SecretText(try reader.readString(limit: Limit.accessKeyBytes))
        self.encryptedSecret = try reader.readOptional()

    }

    package func encode(into writer: inout ByteWriter) {
        for text in [self.url, self.region, self.accessKey, self.caCertificates, self.secret.revealed] {
            writer.writeString(text)
        }
        writer.writeOptional(self.encryptedSecret)

    }
}
