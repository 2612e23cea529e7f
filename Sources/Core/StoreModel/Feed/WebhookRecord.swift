/// A receiver of events that an administrator has named.
///
///     url text | CA certificates text | token | signing secret: a text and an optional encrypted secret each
///     | buckets: u32 count, a text each | retry seconds u32 | bound of dead letters u32 | MinIO's format u8
package struct WebhookRecord: Hashable, Sendable, BinaryRecord, SecretHolder {
    package let url: String
    /// The certificates to trust, as PEM; empty for those of the system.
    package var caCertificates = ""
    /// The bearer token of each request; empty if there is none.
    package private(set) var token: StoredSecret
    /// `whsec_` and the key of the signatures in Base64; empty if there is none.
    package private(set) var signingSecret: StoredSecret
    /// The buckets that may subscribe: names, or prefixes followed by `*`.
    package var buckets: [String]
    /// How long an event is retried before it becomes a dead letter.
    package var retrySeconds: UInt32 = 3_600
    /// The bound of the dead letters of each subscription.
    package var deadLettersMax: UInt32 = 100_000
    /// Whether the receiver was written for MinIO, and so gets MinIO's records, names of events and filters.
    package var isOfMinIO = false

    package init(url: String, buckets: [String], token: String = "", signingSecret: String = "") {
        self.url = url
        self.buckets = buckets
        self.token = StoredSecret(SecretText(token), label: "token of \(url)")
        self.signingSecret = StoredSecret(SecretText(signingSecret), label: "signing secret of \(url)")
    }

    package var secrets: [StoredSecret] {
        get { [self.token, self.signingSecret] }
        set {
            self.token = newValue[0]
            self.signingSecret = newValue[1]
        }
    }

    package static func isSecret(_ text: String) -> Bool { !text.isEmpty }

    package func allows(_ bucket: BucketName) -> Bool {
        self.buckets.contains {
            $0.utf8.last == UInt8(ascii: "*") ? bucket.text.utf8.starts(with: $0.utf8.dropLast()) : $0 == bucket.text
        }
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.init(url: try reader.readText(), buckets: [])
        self.caCertificates = try reader.readText()
        self.token = try StoredSecret(from: &reader, label: self.token.label)
        self.signingSecret = try StoredSecret(from: &reader, label: self.signingSecret.label)
        self.buckets = try reader.readTexts()
        self.retrySeconds = try reader.read()
        self.deadLettersMax = try reader.read()
        self.isOfMinIO = try reader.readBool()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeString(self.url)
        writer.writeString(self.caCertificates)
        self.token.encode(into: &writer)
        self.signingSecret.encode(into: &writer)
        writer.writeTexts(self.buckets)
        writer.write(self.retrySeconds)
        writer.write(self.deadLettersMax)
        writer.write(self.isOfMinIO)
    }
}
