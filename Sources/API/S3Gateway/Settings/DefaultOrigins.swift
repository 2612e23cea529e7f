import AccessPolicy
import HTTPServer
import S3Protocol

/// The origins whose pages may send any request to a bucket that has no CORS rules, as in MinIO.
struct DefaultOrigins: Sendable {
    /// Longest origin that is compared, in bytes: a scheme, the longest host name, and a port.
    private static let originBytesMax = 300

    private let patterns: [[Wildcard.Element]]

    /// Each pattern is an origin with any number of `*` and `?`.
    init(_ patterns: [String]) { self.patterns = patterns.map { Wildcard.elements($0) } }

    /// The CORS headers of the response to a request; nil unless its origin is allowed.
    func responseHeaders(origin: String?) -> ResponseHeaders? {
        guard let origin, origin.utf8.count <= Self.originBytesMax,
            self.patterns.contains(where: { Wildcard.matches($0, Wildcard.characters(origin)) })
        else { return nil }
        return [
            "Access-Control-Allow-Origin": origin, "Access-Control-Allow-Credentials": "true",
            // With credentials browsers take `*` for a name.
            "Access-Control-Expose-Headers": "Accept-Ranges, Content-Disposition, Content-Encoding, "
                + "Content-Range, Date, ETag, Location, Retry-After, x-amz-request-id, " + "x-amz-version-id, *",
            "Vary": "Origin, Access-Control-Request-Headers, Access-Control-Request-Method",
        ]
    }
}
