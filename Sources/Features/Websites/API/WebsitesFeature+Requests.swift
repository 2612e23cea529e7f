import AdminAPI
import AdminCore
import Coordinator
import MetadataClient
import ObjectStore
import S3Gateway
import S3Protocol
import StoreModel
import Websites

/// The handlers of the admin endpoints of web sites.
extension WebsitesFeature {
    /// The most attempts to change a site's settings; an attempt fails if another request changes them meanwhile.
    private static let attemptsMax = 10

    // MARK: - Reports

    func list() async throws -> WebsiteList {
        let domains = try await self.directory.domains()
        let buckets = try await self.store.bucketsWithDocuments()
        let ids = Set(buckets.map(\.id))
        let byBucket = Dictionary(grouping: domains, by: \.bucketID)
        let sites = buckets.filter {
            $0.settings[.website] ?? $0.settings[.publication] != nil || byBucket[$0.id] != nil
        }
        return WebsiteList(
            websites: sites.map { self.report(of: $0, domains: domains) },
            orphanedDomains: domains.filter { !ids.contains($0.bucketID) }.map(DomainDocument.init)
        )
    }

    func report(of bucket: String) async throws -> WebsiteReport {
        self.report(of: try await self.bucket(bucket), domains: try await self.directory.domains())
    }

    private func bucket(_ name: String) async throws -> BucketSummary {
        try await self.store.bucket(try NodeAccess.bucketName(name, kind: .unknown))
    }

    /// `domains` are those of all buckets.
    private func report(of bucket: BucketSummary, domains: [SiteDomain]) -> WebsiteReport {
        let configuration = bucket.websiteConfiguration
        var report = WebsiteReport(bucket: bucket.name.text, isEnabled: configuration != nil, isPublic: bucket.isPublic)
        report.indexDocument = configuration?.indexSuffix
        report.errorDocument = configuration?.errorKey?.description
        report.redirectsTo = configuration?.redirectOfAll?.host
        report.routingRules = configuration?.rules.count ?? 0
        report.awaitsPublication = bucket.settings.publication == .lost
        if let publication = bucket.settings.publication, publication != .lost {
            report.snapshot = bucket.snapshots.first { $0.generation == publication.generation }?.label
            report.published = Double(publication.time.microseconds) / 1e6
        }
        report.domains = domains.filter { $0.bucketID == bucket.id }.map(\.name.text)
        guard let port = self.settings.port else { return report }
        let hosts = self.settings.domains.map { "\(bucket.name).\($0)" }.filter { host in
            !domains.contains { $0.name.text == host }
        }
        report.urls = (report.domains + hosts).map { "\(self.settings.usesTLS ? "https" : "http")://\($0):\(port)/" }
        return report
    }

    /// The report after a change that is meant to bring a site to its visitors, with what still keeps it from them.
    private func result(_ bucket: BucketSummary, domains: [SiteDomain]) -> WebsiteReport {
        var report = self.report(of: bucket, domains: domains)
        if report.awaitsPublication { report.warnings.append("the site is offline until the next publish") }
        if self.settings.port == nil { report.warnings.append("this node serves no web sites: set website.listen") }
        if !report.isPublic, report.redirectsTo == nil {
            let served = bucket.heedsPublicACLs ? "only the objects with a public ACL" : "nothing (enable --public)"
            report.warnings.append("no policy makes the bucket public: visitors get \(served)")
        }
        return report
    }

    // MARK: - Configuration

    /// Stores a website configuration, and with it the ``PublicStatement`` if the request asks for that.
    ///
    /// `confirm` gets the text that says which objects become public; it throws unless the client has agreed.
    func enable(
        _ name: String,
        by request: WebsiteRequest,
        confirm: (String) async throws -> Void
    ) async throws -> WebsiteReport {
        try await self.store.operations.buckets.checkFormat(.third)
        let domains = try await self.directory.domains()
        let bucket = try await self.changeSettings(of: name) { bucket in
            var settings = bucket.settings
            settings[.website] = try request.document(replacing: bucket.websiteConfiguration)
            guard request.makePublic == true else { return settings }
            settings[.policy] = try PublicStatement(in: bucket).adding()
            if settings[.policy] != bucket.settings[.policy], try await self.hasObjects(bucket) {
                try await confirm(Self.exposure(of: bucket.name.text, isPublished: bucket.settings.publication != nil))
            }
            return settings
        }
        var report = self.result(bucket, domains: domains)
        if let snapshot = report.snapshot {
            report.warnings.append("the site serves the snapshot \(snapshot): uploads show after the next publish")
        }
        if request.makePublic == true, PublicStatement(in: bucket).hasDenial {
            report.warnings.append("the bucket's policy also has a Deny, which may keep visitors from pages")
        }
        return report
    }

    /// Says what the ``PublicStatement`` makes public.
    static func exposure(of bucket: String, isPublished: Bool) -> String {
        "everyone can then read every \(isPublished ? "published " : "")object of \(bucket), present and future, on"
            + " the web site and on the S3 port (s3:GetObject; no lists, old versions or writes)"
    }

    private func hasObjects(_ bucket: BucketSummary) async throws(ClusterError) -> Bool {
        guard bucket.settings.publication == nil else { return true }
        var request = ListRequest(bucket: BucketReference(bucket.name, id: bucket.id))
        request.limit = 1
        let page = try await self.store.list(request)
        return !page.entries.isEmpty || page.next != nil
    }

    /// Deletes the website configuration and the ``PublicStatement``; the publication and the domains stay.
    func disable(_ name: String) async throws -> WebsiteReport {
        let domains = try await self.directory.domains()
        let bucket = try await self.changeSettings(of: name) { bucket in
            var settings = bucket.settings
            settings[.website] = nil
            settings[.policy] = try PublicStatement(in: bucket).removing()
            return settings
        }
        var report = self.report(of: bucket, domains: domains)
        if report.isPublic {
            report.warnings.append(
                "the bucket is still public on the S3 port, by its ACL or another statement of its policy"
            )
        }
        if let snapshot = report.snapshot {
            report.warnings.append("the snapshot \(snapshot) stays published, and so cannot be deleted until unpublish")
        }
        return report
    }

    /// Replaces the website configuration and the policy of a bucket in one change (compare-and-swap).
    ///
    /// `change` returns settings with the new documents. It is called again if a document on which it may depend has
    /// changed meanwhile.
    private func changeSettings(
        of name: String,
        _ change: (BucketSummary) async throws -> BucketSettings
    ) async throws -> BucketSummary {
        var bucket = try await self.bucket(name)
        let reference = BucketReference(bucket.name, id: bucket.id)
        for _ in 0..<Self.attemptsMax {
            let old = bucket.settings
            let new = try await change(bucket)
            let edit = try await self.store.operations.buckets.edit(reference) { record in
                let kinds: [BucketDocument.Kind] = [.website, .policy, .publicAccessBlock]
                guard kinds.allSatisfy({ record.settings[$0] == old[$0] }) else { return false }
                record.settings[.website] = new[.website]
                record.settings[.policy] = new[.policy]
                return true
            }
            bucket = BucketSummary(reference.name, edit.record)
            if edit.isApplied { return bucket }
        }
        throw AdminError(.unavailable, "too many concurrent changes of the bucket's settings: retry")
    }

    // MARK: - Publications

    /// Publishes a site; all reads that could fail precede the change, so that an error means an unchanged site.
    func publish(_ name: String, by request: PublicationRequest, isAbandoned: () async -> Bool) async throws
        -> WebsiteReport
    {
        let name = try NodeAccess.bucketName(name, kind: .unknown)
        let kept = request.keep ?? SitePublisher.keptByDefault
        let valid = SitePublisher.keptRange
        guard valid.contains(kept), request.keep == nil || request.snapshot == nil else {
            throw AdminError(
                .invalid,
                "invalid keep \(kept) (valid: \(valid.lowerBound) to \(valid.upperBound), and only for a new snapshot)"
            )
        }
        let domains = try await self.directory.domains()
        let published =
            if let label = request.snapshot { try await self.publisher.publish(name, snapshot: label) } else {
                try await self.publisher.publish(name, keeping: kept, isAbandoned: isAbandoned)
            }
        let bucket = BucketSummary(name, published.bucket)
        var report = self.result(bucket, domains: domains)
        if let previous = published.previous, !published.pruned.contains(previous),
            previous.generation != published.snapshot.generation
        {
            report.previous = previous.label
        }
        report.pruned = published.pruned.map(\.label)
        if let index = report.indexDocument, await self.lacks(index, in: bucket, snapshot: published.snapshot) {
            report.warnings.append("the snapshot has no \(index), so the site has no start page")
        }
        report.warnings.append("an object that is deleted from the bucket stays on the site until the next publish")
        return report
    }

    /// Whether a snapshot certainly has no object of a key.
    private func lacks(_ key: String, in bucket: BucketSummary, snapshot: Snapshot) async -> Bool {
        guard let key = ObjectKey(key) else { return false }
        let name = ObjectName(BucketReference(bucket.name, id: bucket.id), key, snapshot: snapshot.generation)
        do throws(ClusterError) { _ = try await self.store.open(name) } catch { return error.code == .objectNotFound }
        return false
    }

    /// Says that the end of a publication would make drafts public; nil if it would not.
    func exposureOfDrafts(in name: String) async throws -> String? {
        let bucket = try await self.bucket(name)
        guard bucket.settings.publication != nil, bucket.isPublic else { return nil }
        return "all present objects of \(name) become public, also drafts (to take the site offline: website disable)"
    }

    func unpublish(_ name: String) async throws -> WebsiteReport {
        let name = try NodeAccess.bucketName(name, kind: .unknown)
        let domains = try await self.directory.domains()
        return self.report(of: BucketSummary(name, try await self.publisher.unpublish(name)), domains: domains)
    }

    // MARK: - Domains

    /// Gives domains to buckets, all or none.
    ///
    /// - Throws: ``AdminError``, or a `ClusterError`.
    package func give(_ documents: [DomainDocument]) async throws {
        guard documents.count <= SiteDomain.countMax else { throw AdminError(SiteDirectory.Refusal.tooMany) }
        let requests = try documents.map {
            (try Self.domain($0.domain, kind: .invalid), try NodeAccess.bucketName($0.bucket, kind: .unknown))
        }
        do { try await self.directory.give(requests) } catch let refusal as SiteDirectory.Refusal {
            throw AdminError(refusal)
        }
    }

    func removeDomain(_ text: String) async throws {
        let domain = try Self.domain(text, kind: .unknown)
        guard try await self.directory.domains().contains(where: { $0.name == domain }) else {
            throw AdminError(.unknown, "no bucket has the domain \(domain) (list all with: triolet website list)")
        }
        try await self.directory.remove(domain)
    }

    private static func domain(_ text: String, kind: AdminError.Kind) throws(AdminError) -> DomainName {
        guard let domain = DomainName(text) else {
            throw AdminError(
                kind,
                "invalid domain (expected for example www.example.com, without a port or a wildcard; xn-- beyond ASCII)"
            )
        }
        return domain
    }
}

extension BucketSummary {
    fileprivate var websiteConfiguration: WebsiteConfiguration? {
        self.settings[.website].flatMap { try? WebsiteConfiguration(parsing: $0) }
    }
}

extension WebsiteRequest {
    /// The configuration that the request asks for; what it does not name stays as it is in `old`.
    fileprivate func document(replacing old: WebsiteConfiguration?) throws(AdminError) -> [UInt8] {
        if let old, self.indexDocument == nil, self.errorDocument == nil { return old.document }
        guard self.errorDocument?.utf8.first != UInt8(ascii: "/") else {
            throw AdminError(
                .invalid,
                "invalid error document (valid: a key such as 404.html, without a leading slash)"
            )
        }
        let errorKey = self.errorDocument ?? (old == nil ? "404.html" : old?.errorKey?.description)
        do throws(S3Error) {
            let document = try WebsiteConfiguration(
                indexSuffix: self.indexDocument ?? old?.indexSuffix ?? "index.html",
                errorKey: errorKey?.isEmpty == true ? nil : errorKey,
                keepingRulesOf: old
            ).document
            // The names must also pass the rules of XML, since each node parses the stored document.
            _ = try WebsiteConfiguration(parsing: document)
            guard document.count <= Limit.bucketDocumentBytes else {
                throw .tooLong(bytesMax: Limit.bucketDocumentBytes)
            }
            return document
        } catch {
            throw AdminError(
                .invalid,
                "invalid index or error document (valid: a name without a slash, and a key): \(error.message)"
            )
        }
    }
}

extension AdminError {
    fileprivate init(_ refusal: SiteDirectory.Refusal) {
        switch refusal {
        case .taken(let other):
            self.init(.conflict, "the bucket \(other.bucket) has the domain \(other.name): remove it there first")
        case .tooMany: self.init(.conflict, "the cluster has room for \(SiteDomain.countMax) domains: remove one first")
        }
    }
}
