import AdminAPI

/// A receiver of events: the body of `POST /v1/webhooks`.
///
/// If the webhook exists, an absent field keeps its value.
package struct WebhookDocument: Sendable, Codable, AuditedBody, CustomReflectable {
    /// The store for which a receiver was written, whose records and filters it gets.
    package enum Format: String, Sendable, Codable, CaseIterable {
        case amazon, minio
    }

    package var name: String
    /// The format of its events; `amazon` by default.
    package var format: Format?
    /// The URL of the receiver.
    ///
    /// Lists omit its query string, which may contain a secret.
    package var url: String?
    /// The buckets that may subscribe: names, or prefixes followed by `*`.
    package var buckets: [String]?
    /// The bearer token; empty for none, and returned only by the export of the settings.
    package var token: String?
    /// The secret that signs events: `whsec_` and 24 to 64 bytes in Base64.
    ///
    /// If the node generates the secret, the response has it.
    package var signingSecret: String?
    /// The CA certificates to trust, as PEM; empty to trust those of the system.
    package var caCertificates: String?
    /// How long an event is retried before it becomes a dead letter; 3,600 by default.
    package var retrySeconds: Int?
    /// The most dead letters that each subscription may have; 100,000 by default.
    package var deadLettersMax: Int?
    /// The ARN by which a subscription names this webhook; only responses have it.
    package var arn: String?

    package init(name: String, url: String?) {
        self.name = name
        self.url = url
    }

    /// The webhook for the audit log: without secrets, and with only the host of the URL, since a path may be a secret.
    package var withoutSecrets: Self {
        var document = self.listed
        document.url = self.url?.urlWithoutSecrets.split(separator: "/", omittingEmptySubsequences: false).prefix(3)
            .joined(separator: "/")
        return document
    }

    /// The webhook as lists show it: without its secrets, its CA certificates and the query of its URL.
    package var listed: Self {
        var document = self
        document.url = self.url.map { String($0.prefix { $0 != "?" }) }
        document.token = nil
        document.signingSecret = nil
        document.caCertificates = nil
        return document
    }

    package var customMirror: Mirror { Mirror(self, children: ["name": self.name]) }
}
