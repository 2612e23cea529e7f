import FoundationEssentials
import HTTPServer

/// An address of an issuer: HTTPS, or HTTP on loopback.
package struct IssuerURL: Hashable, Sendable {
    package let text: String
    package let isSecure: Bool
    /// A name or an address, without brackets.
    package let host: String
    package let port: Int
    /// Path and query, percent-encoded; it begins with a slash.
    package let target: String

    /// Nil for any other text, and for one with a user or a fragment.
    package init?(_ text: String) {
        guard text.utf8.count <= 2_048, text.utf8.allSatisfy({ (0x21...0x7E).contains($0) }),
            let url = URLComponents(string: text, encodingInvalidCharacters: false),
            url.user == nil, url.fragment == nil,
            let host = url.encodedHost?.filter({ !"[]".contains($0) }), !host.isEmpty,
            !host.contains("%")
        else { return nil }
        self.text = text
        self.isSecure = url.scheme == "https"
        self.host = host
        self.port = url.port ?? (self.isSecure ? 443 : 80)
        self.target =
            (url.percentEncodedPath.isEmpty ? "/" : url.percentEncodedPath)
            + (url.percentEncodedQuery.map { "?" + $0 } ?? "")
        guard self.isSecure || url.scheme == "http" && self.isLoopback,
            (1...65_535).contains(self.port), self.target.hasPrefix("/")
        else { return nil }
    }

    var isLoopback: Bool {
        ["localhost", "::1"].contains(self.host)
            || self.host.hasPrefix("127.") && AddressRange(self.host) != nil
    }
}

/// A request to an issuer: a GET, or a POST if it has a form.
package struct IssuerRequest: Sendable, CustomReflectable {
    package let url: IssuerURL
    /// See `IssuerRecord.caFile`.
    package let caFile: String
    package var authorization: String?
    package var form: String?

    package var customMirror: Mirror { Mirror(self, children: []) }
}

/// Reaches issuers and the files for them; time and bytes of each call are bounded.
///
/// The descriptions of errors are shown to clients.
package protocol IssuerTransport: Sendable {
    func send(_ request: IssuerRequest) async throws -> (status: Int, text: String)

    func read(file path: String) async throws -> [UInt8]
}
