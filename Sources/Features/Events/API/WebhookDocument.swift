import AdminAPI

/// A receiver of events: the body of `POST /v1/webhooks`.
///
/// If the webhook exists, an absent field keeps its value.
package struct WebhookDocument: Sendable, Codable, AuditedBody, CustomReflectable {
    package var name: String
    /// Lists show it without its query, which may be a secret.
    package var url: String?
    /// The buckets that may subscribe: names, or beginnings of names followed by `*`.
    package var buckets: [String]?
    /// The bearer token; empty for none, and returned only by the export of the settings.
    package var token: String?
    /// `whsec_` and 24 to 64 bytes in Base64; a generated one is in the response.
    package var signingSecret: String?
    /// The certificates to trust, as PEM; empty for those of the system.
    package var authorities: String?
    /// How long an event is retried before it becomes a dead letter; 3,600 by default.
    package var retrySeconds: Int?
    /// The bound of the dead letters of each subscription; 100,000 by default.
    package var deadLettersMax: Int?
    /// The name of the webhook in a subscription; requests need none.
    package var arn: String?

    package init(name: String, url: String?) {
        self.name = name
        self.url = url
    }

    /// For the audit log, which gets only the host: a path may be a secret, too.
    package var withoutSecrets: Self {
        var document = self.listed
        document.url = self.url?.urlWithoutSecrets.split(separator: "/", omittingEmptySubsequences: false).prefix(3)
            .joined(separator: "/")
        return document
    }

    /// The webhook as administrators see it.
    package var listed: Self {
        var document = self
        document.url = self.url.map { String($0.prefix { $0 != "?" }) }
        document.token = nil
        document.signingSecret = nil
        document.authorities = nil
        return document
    }

    package var customMirror: Mirror { Mirror(self, children: ["name": self.name]) }
}
