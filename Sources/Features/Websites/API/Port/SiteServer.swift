import HTTPServer
import NIOHTTP1
import ObjectStore
import Runtime
import S3Gateway
import S3Protocol
import StoreModel
import Synchronization
import Websites

/// A bucket with a web site, with its documents parsed.
final class Site: Sendable {
    let bucket: BucketSummary
    let configuration: WebsiteConfiguration
    let access: BucketAccess
    /// Nil if the site serves the bucket's present objects.
    let publication: Publication?

    /// - Throws: `NoSuchWebsiteConfiguration`.
    init(_ bucket: BucketSummary, credentials: any Credentials) async throws(S3Error) {
        guard let document = bucket.settings[.website] else { throw S3Error(.noSuchWebsiteConfiguration) }
        guard bucket.settings.publication != .lost else {
            throw S3Error(.noSuchWebsiteConfiguration, "The site is offline until it is published again.")
        }
        self.bucket = bucket
        self.configuration = try WebsiteConfiguration(parsing: document)
        self.access = await BucketAccess(bucket, for: nil, credentials: credentials).showingDrafts
        self.publication = bucket.settings.publication
    }
}

/// Answers the requests of the port for web sites: it finds the site of a request's host, and handles CORS.
///
/// ``Visit`` chooses the page. Source: docs/reference/websites.md.
final class SiteServer: Sendable {
    /// How often a request begins, if a publication or an overwrite keeps deleting what it has found.
    private static let attemptsMax = 3

    private let directory: SiteDirectory
    private let pages: PageCache
    /// The parsed forms of the settings of buckets; an entry counts only while the bucket has the same settings.
    ///
    /// It also expires, since it has the account of the bucket's owner, which is not among those settings.
    private let sites = Mutex(BoundedCache<BucketID, Site>(countMax: 4_096, costMax: 4 << 20, ageMax: .seconds(1)))

    init(directory: SiteDirectory, cacheBytes: Int) {
        self.directory = directory
        self.pages = PageCache(bytesMax: cacheBytes)
    }

    var port: AnonymousPort {
        AnonymousPort("Website", errorPage: HTTPResponse.errorPage) { gateway, request throws(S3Error) in
            try await self.respond(to: request, gateway: gateway)
        }
    }

    private func respond(to request: GatewayRequest, gateway: S3Service) async throws(S3Error) -> HTTPResponse {
        guard request.method.isRead || request.method.isOptions else {
            var error = S3Error.methodNotAllowed(request.method.rawValue, "OBJECT")
            error.headers = [.init("Allow", "GET, HEAD, OPTIONS")]
            throw error
        }
        guard let address = SiteAddress(of: request) else { throw S3Error(.noSuchBucket) }
        for _ in 0..<Self.attemptsMax {
            let site = try await self.site(of: address.host, gateway: gateway)
            request.log(bucket: site.bucket.name, key: ObjectKey(Array(address.path)))
            let visit = Visit(request, to: address, of: site, pages: self.pages, gateway: gateway)
            if let response = try await self.response(to: visit) { return response }
        }
        throw S3Error(.slowDown)
    }

    /// Answers a preflight, or else a read with the headers of the bucket's CORS rules; nil asks for another attempt.
    private func response(to visit: Visit) async throws(S3Error) -> HTTPResponse? {
        var cors = ResponseHeaders()
        if visit.request.method.isOptions || visit.request.headers.first("origin") != nil {
            let request = try visit.request.addressing(nil, in: visit.site.access)
            let buckets = visit.gateway.buckets
            if request.method.isOptions,
                case .whole(let response) = try await buckets.preflight(request, usesDefaults: false)
            {
                return response
            }
            cors = await buckets.corsHeaders(request, usesDefaults: false)
        }
        do throws(Visit.Failure) {
            var response = try await visit.response()
            response.headers.add(contentsOf: cors)
            return response
        } catch {
            guard case .error(var error) = error else { return nil }
            error.headers += cors.fields.map { .init($0.name, $0.value) }
            throw error
        }
    }

    private func site(of host: DomainName, gateway: S3Service) async throws(S3Error) -> Site {
        let bucket: BucketSummary
        do throws(ClusterError) { bucket = try await self.directory.bucket(of: host) } catch {
            throw S3Error(error, about: ErrorSubject())
        }
        let now = gateway.environment.time.now
        if let site = self.sites.withLock({ $0.value(for: bucket.id, at: now) }),
            site.bucket.settings == bucket.settings
        {
            return site
        }
        let site = try await Site(bucket, credentials: gateway.accessControl.credentials)
        let bytes = bucket.settings.encoded.count + 128 * bucket.snapshots.count
        self.sites.withLock { $0.insert(site, for: bucket.id, cost: bytes, at: now) }
        return site
    }
}

extension SiteAddress {
    /// Any sender can set `X-Forwarded-Proto`, so `https` in it counts for redirects only, and never for policies.
    fileprivate init?(of request: GatewayRequest) {
        let forwarded = request.headers.first("x-forwarded-proto")?.prefix { $0 != "," && $0 != " " }.lowercased()
        let target = request.exchange.head?.uri ?? ""
        // A target in the absolute form names the host, whatever `Host` says. Source: RFC 9112, section 3.2.2.
        let authority =
            target.utf8.first == UInt8(ascii: "/")
            ? nil : target.utf8.split(separator: UInt8(ascii: "/")).dropFirst().first
        self.init(
            isSecure: forwarded == "https" || request.exchange.scheme == "https",
            host: authority.map { String(decoding: $0, as: UTF8.self) } ?? request.headers.first("host") ?? "",
            path: request.target.path,
            target: target
        )
    }
}
