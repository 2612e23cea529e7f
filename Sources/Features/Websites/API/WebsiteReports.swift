package import StoreModel

/// The web site of a bucket.
package struct WebsiteReport: Hashable, Sendable, Codable {
    package var bucket: String
    /// Whether the bucket has a website configuration; without one its site answers 404.
    package var isEnabled: Bool
    /// The name of the index document of each folder; null if the site redirects all requests.
    package var indexDocument: String?
    /// The key of the page for the statuses 403 and 404.
    package var errorDocument: String?
    /// The host to which the site redirects all requests.
    package var redirectsTo: String?
    /// The number of routing rules.
    package var routingRules = 0
    /// Whether the bucket's policy or ACL allows something to the public; single objects may be public without that.
    package var isPublic: Bool
    /// The name of the snapshot that the site serves, or its version; null if the site serves the present objects.
    package var snapshot: String?
    /// When the site began to serve that snapshot, in seconds since 1970.
    package var published: Double?
    /// Whether the site is offline, since a recovery or an import of settings has not restored its snapshot.
    package var awaitsPublication = false
    /// The domains that an administrator has given to the bucket.
    package var domains: [String] = []
    /// The addresses of the site on the port of the node that answers; empty if that node serves no sites.
    package var urls: [String] = []
    /// The snapshot that this request has replaced, if it still exists; publishing it goes back.
    package var previous: String?
    /// The snapshots of earlier publications that this request has deleted.
    package var pruned: [String] = []
    /// What the administrator has to know about the result of this request.
    package var warnings: [String] = []
}

/// The response to `GET /v1/websites`.
package struct WebsiteList: Hashable, Sendable, Codable {
    /// The buckets that have a website configuration, a publication or a domain, sorted by name.
    package var websites: [WebsiteReport]
    /// The domains whose buckets are deleted; they answer 404 until they are removed, or given to another bucket.
    package var orphanedDomains: [DomainDocument]
}

/// Body of `PUT /v1/buckets/NAME/website`.
package struct WebsiteRequest: Hashable, Sendable, Codable {
    /// The name of the index document of each folder.
    ///
    /// Default: the present one, or `index.html`.
    package var indexDocument: String?
    /// The key of the error document; empty for none.
    ///
    /// Default: the present one, or `404.html` for a new site.
    package var errorDocument: String?
    /// Whether the bucket's policy gets a statement that allows `s3:GetObject` to everyone.
    package var makePublic: Bool?
}

/// Body of `POST /v1/buckets/NAME/website/publication`.
package struct PublicationRequest: Hashable, Sendable, Codable {
    /// The name or version of an existing snapshot.
    ///
    /// Default: a new one is created.
    package var snapshot: String?
    /// How many of the snapshots that publications have created stay, the new one included: 1 to 50.
    ///
    /// Default: 5.
    package var keep: Int?
}

/// A domain that is given to a bucket.
package struct DomainDocument: Hashable, Sendable, Codable {
    /// A host name without a port.
    package var domain: String
    package var bucket: String
}

extension DomainDocument {
    package init(_ given: SiteDomain) { self.init(domain: given.name.text, bucket: given.bucket.text) }
}
