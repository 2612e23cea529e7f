import HTTPServer
import NIOHTTP1
import ObjectStore
import S3Gateway
import S3Protocol
import StoreModel

/// One GET or HEAD of a web site: it chooses between a page, a redirect and the error document.
///
///     1. the redirect of the whole site, or a routing rule without an error code
///     2. the object of the path, or the index document of a folder; or that object's own redirect
///     3. after 403 or 404: a redirect to `PATH/`, if that folder's index document may be read
///     4. a routing rule for the status of the error
///     5. after 403 or 404: the error document, if it may be read
///
/// So a visit reads three keys at most, and all of them in the same snapshot if the site is published.
/// Source: S3 User Guide, "Hosting a static website using Amazon S3".
struct Visit {
    enum Failure: Error {
        case error(S3Error)
        /// The snapshot, the bucket or the content was deleted during the visit, which has to begin again.
        case outdated
    }

    /// An object that the visitor may read.
    private struct Page {
        let read: AnonymousRead
        let object: any ObjectHandle
        let summary: ObjectSummary
        let cacheKey: PageCache.Key
    }

    let request: GatewayRequest
    let site: Site
    let gateway: S3Service
    private let address: SiteAddress
    private let pages: PageCache
    /// It has the budget of policy steps that all reads of the visit share.
    private let access: BucketAccess

    init(_ request: GatewayRequest, to address: SiteAddress, of site: Site, pages: PageCache, gateway: S3Service) {
        self.request = request
        self.address = address
        self.site = site
        self.pages = pages
        self.gateway = gateway
        self.access = site.access.withNewBudget
    }

    private var configuration: WebsiteConfiguration { self.site.configuration }

    func response() async throws(Failure) -> HTTPResponse {
        if let redirect = self.configuration.redirectOfAll { return self.response(redirect, matching: nil) }
        if let response = self.redirectByRule(after: nil) { return response }
        do throws(Failure) { return try await self.requestedPage() } catch {
            guard case .error(let error) = error else { throw error }
            return try await self.response(after: error)
        }
    }

    private func requestedPage() async throws(Failure) -> HTTPResponse {
        let suffix = self.address.isFolder ? self.configuration.indexSuffix ?? "" : ""
        let key: ObjectKey
        do throws(S3Error) { key = try RequestResource.key(self.address.path + suffix.utf8) } catch {
            throw .error(error)
        }
        let page = try await self.open(key)
        if let location = page.summary.metadata.websiteRedirect {
            return HTTPResponse(.movedPermanently, headers: ["Location": SiteAddress.escaped(location)])
        }
        return try await self.response(with: page, conditions: self.conditions(on: page.summary))
    }

    private func response(after error: S3Error) async throws(Failure) -> HTTPResponse {
        if error.hidesPage, !self.address.isFolder,
            let index = ObjectKey(Array(self.address.path + "/\(self.configuration.indexSuffix ?? "")".utf8)),
            try await self.openIfReadable(index) != nil
        {
            return HTTPResponse(.found, headers: ["Location": self.address.folderLocation])
        }
        if let response = self.redirectByRule(after: error.status) { return response }
        guard error.hidesPage, let key = self.configuration.errorKey, let page = try await self.openIfReadable(key)
        else {
            throw .error(error)
        }
        var response = try await self.response(with: page, conditions: [])
        response.status = HTTPResponseStatus(statusCode: error.status)
        response.headers.add(name: "x-amz-error-code", value: error.code.rawValue)
        self.request.record.update { $0.error = error.code.rawValue }
        return response
    }

    // MARK: - Redirects

    private func redirectByRule(after status: Int?) -> HTTPResponse? {
        self.configuration.rule(for: self.address.path, after: status).map {
            self.response($0.redirect, matching: $0.keyPrefix)
        }
    }

    private func response(_ redirect: Redirect, matching prefix: String?) -> HTTPResponse {
        let location = redirect.location(for: self.address, matchedBytes: prefix?.utf8.count ?? 0)
        return HTTPResponse(HTTPResponseStatus(statusCode: redirect.status ?? 301), headers: ["Location": location])
    }

    // MARK: - Pages

    /// Authorizes the read of a key, and opens its object.
    private func open(_ key: ObjectKey) async throws(Failure) -> Page {
        let snapshot = self.site.publication?.generation
        let cacheKey = PageCache.Key(bucket: self.site.bucket.id, snapshot: snapshot, key: key)
        do throws(S3Error) {
            let read = try AnonymousRead(
                key,
                in: self.access,
                snapshot: snapshot,
                for: self.request,
                gateway: self.gateway
            )
            let cached = self.pages[cacheKey]
            if snapshot != nil, let cached {
                // The bucket has had the snapshot during this request, and a snapshot never changes.
                try await read.check(cached.summary)
                return Page(read: read, object: cached, summary: cached.summary, cacheKey: cacheKey)
            }
            let object = try await read.open()
            let summary = object.summary
            let unchanged = cached?.summary == summary ? cached : nil
            return Page(read: read, object: unchanged ?? object, summary: summary, cacheKey: cacheKey)
        } catch { throw error.code == .noSuchBucket ? .outdated : .error(error) }
    }

    /// Like ``open(_:)``; nil if the object is absent, or the visitor cannot have it.
    private func openIfReadable(_ key: ObjectKey) async throws(Failure) -> Page? {
        do throws(Failure) { return try await self.open(key) } catch {
            guard case .error(let cause) = error, cause.status < 500 else { throw error }
            return nil
        }
    }

    private func response(with page: Page, conditions: [HeaderField]) async throws(Failure) -> HTTPResponse {
        var metadata = page.summary.metadata
        metadata.websiteRedirect = nil
        if self.site.publication != nil, metadata.cacheControl == nil, metadata.expires == nil {
            // Browsers would guess a lifetime for each file, and so mix two publications (RFC 9111, section 4.2.2).
            metadata.cacheControl = "no-cache"
        }
        let response: HTTPResponse?
        do throws(S3Error) {
            response = try await page.read.response(with: page.object, metadata: metadata, conditions: conditions) {
                $0[.website] != nil
            }
        } catch {
            var error = error
            if error.code == .invalidRange {
                error.headers.append(.init("Content-Range", "bytes */\(page.summary.size)"))
            }
            throw .error(error)
        }
        guard let response else { throw .outdated }
        if case .bytes(let content) = response.body, !(page.object is CachedPage) {
            self.pages.insert(content, of: page.summary, for: page.cacheKey)
        }
        return response
    }

    /// The conditions and the range of the request.
    ///
    /// After a site was set back its pages are older than the copies that clients have. So a date from before the
    /// publication shows that a copy is current only if it is the page's own date.
    private func conditions(on page: ObjectSummary) -> [HeaderField] {
        let headers = self.request.headers
        guard let published = self.site.publication?.time.calendarTime,
            let date = headers.first("if-modified-since").flatMap(CalendarTime.init(httpDate:)),
            date <= published, date != page.modified.calendarTime
        else { return headers }
        return headers.filter { $0.name != "if-modified-since" }
    }
}

extension S3Error {
    /// Whether the page is absent or private; a visitor cannot always tell which.
    fileprivate var hidesPage: Bool { self.code == .noSuchKey || self.code == .accessDenied }
}
