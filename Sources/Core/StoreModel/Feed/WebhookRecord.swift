/// A receiver of events that an administrator has named.
///
///     url | authorities | secret: a text each | encrypted secret?
///     | buckets: u32 count, a text each | retry seconds u32 | bound of dead letters u32
package struct WebhookRecord: Hashable, Sendable, BinaryRecord, SecretHolder {
    package let url: String
    /// The certificates to trust, as PEM; empty for those of the system.
    package var authorities = ""
    /// The ``token``, a line break, and the ``signingSecret``.
    package var secret: SecretText
    package var encryptedSecret: EncryptedSecret?
    /// The buckets that may subscribe: names, or beginnings of names followed by `*`.
    package var buckets: [String]
    /// How long an event is retried before it becomes a dead letter.
    package var retrySeconds: UInt32 = 3_600
    /// The bound of the dead letters of each subscription.
    package var deadLettersMax: UInt32 = 100_000

    /// - Precondition: `token` has no line break.
    package init(url: String, buckets: [String], token: String = "", signingSecret: String = "") {
        precondition(!token.utf8.contains(0x0A), "A line break ends the token.")
        self.url = url
        self.buckets = buckets
        self.secret = SecretText("\(token)\n\(signingSecret)")
    }

    package var secretLabel: String { "webhook \(self.url)" }

    package static func isSecret(_ text: String) -> Bool { text.utf8.contains(0x0A) }

    /// The bearer token; empty if there is none.
    package var token: String {
        String(decoding: self.secret.revealed.utf8.prefix { $0 != 0x0A }, as: UTF8.self)
    }

    /// `whsec_` and the key of the signatures in Base64; empty if there is none.
    package var signingSecret: String {
        String(decoding: self.secret.revealed.utf8.drop { $0 != 0x0A }.dropFirst(), as: UTF8.self)
    }

    package func allows(_ bucket: BucketName) -> Bool {
        self.buckets.contains {
            $0.utf8.last == UInt8(ascii: "*") ? bucket.text.utf8.starts(with: $0.utf8.dropLast()) : $0 == bucket.text
        }
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.url = try reader.readText()
        self.authorities = try reader.readText()
        self.secret = SecretText(try reader.readString(limit: Limit.secretBytes))
        self.encryptedSecret = try reader.readOptional(EncryptedSecret.init(from:))
        self.buckets = try reader.readTexts()
        self.retrySeconds = try reader.read()
        self.deadLettersMax = try reader.read()
    }

    package func encode(into writer: inout ByteWriter) {
        for text in [self.url, self.authorities, self.secret.revealed] { writer.writeString(text) }
        writer.writeOptional(self.encryptedSecret) { $1.encode(into: &$0) }
        writer.writeTexts(self.buckets)
        writer.write(self.retrySeconds)
        writer.write(self.deadLettersMax)
    }
}
