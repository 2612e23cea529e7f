import AdminAPI

/// A remote, which is another S3 store with an access key for it: the body of `POST /v1/remotes`.
package struct RemoteDocument: Sendable, Codable, AuditedBody, CustomReflectable {
    package var name: String
    /// The address of the store: scheme, host and port.
    package var url: String
    package var accessKey: String
    /// The secret of the access key; only the export of the settings returns it.
    package var secretKey: String?
    /// The region for which requests are signed; by default `us-east-1`, or the region that the store demands.
    package var region: String?
    /// The CA certificates to trust, as PEM; by default those of the system.
    package var caCertificates: String?
    /// Whether a new remote may have plain HTTP on another machine; responses lack the field.
    package var allowHttp: Bool?

    package init(name: String, url: String, accessKey: String) {
        self.name = name
        self.url = url
        self.accessKey = accessKey
    }

    package var withoutSecrets: Self {
        var document = self
        document.secretKey = nil
        document.url = self.url.urlWithoutSecrets
        // The certificates are left out, because a refused request is audited, too, and may contain a private key by
        // mistake.
        document.caCertificates = nil
        return document
    }

    package var customMirror: Mirror { Mirror(self, children: ["name": self.name]) }
}

/// The response of `GET /v1/remotes`.
package struct RemoteList: Sendable, Codable {
    package var remotes: [RemoteDocument]
}

/// The response of `GET /v1/remotes/NAME/buckets`.
package struct RemoteBucketList: Sendable, Codable {
    package var buckets: [String]
}
