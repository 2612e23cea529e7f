import AdminAPI

/// Another store, with the key for it: the body of `POST /v1/remotes`.
package struct RemoteDocument: Sendable, Codable, AuditedBody, CustomReflectable {
    package var name: String
    /// Scheme, host and port.
    package var url: String
    package var accessKey: String
    /// No response has it, except the export of the settings.
    package var secretKey: String?
    /// By default `us-east-1`, or the one that the store demands.
    package var region: String?
    /// The certificates to trust, as PEM; by default those of the system.
    package var authorities: String?

    package init(name: String, url: String, accessKey: String) {
        self.name = name
        self.url = url
        self.accessKey = accessKey
    }

    package var withoutSecrets: Self {
        var document = self
        document.secretKey = nil
        document.url = self.url.urlWithoutSecrets
        // A file with a private key is refused, but audited, too.
        document.authorities = nil
        return document
    }

    package var customMirror: Mirror { Mirror(self, children: ["name": self.name]) }
}

/// `GET /v1/remotes`.
package struct RemoteList: Sendable, Codable {
    package var remotes: [RemoteDocument]
}

/// `GET /v1/remotes/NAME/buckets`.
package struct RemoteBucketList: Sendable, Codable {
    package var buckets: [String]
}
