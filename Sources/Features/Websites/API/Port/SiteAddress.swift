import S3Protocol
import StoreModel

/// The URL that a visitor of a web site has requested, in the parts from which redirects are built.
struct SiteAddress: Hashable, Sendable {
    /// `http` or `https`.
    let scheme: String
    let host: DomainName
    /// The host, and its port if the request names one.
    let authority: String
    /// The decoded path without its leading slash.
    let path: ArraySlice<UInt8>
    /// The request's target as it was sent.
    private let target: String

    /// Parses the parts of a request; nil if the header `Host` is not a host name with an optional port.
    ///
    /// - Precondition: `path` is decoded, and begins with a slash.
    init?(isSecure: Bool, host header: String, path: [UInt8], target: String) {
        let parts = header.utf8.split(separator: UInt8(ascii: ":"), maxSplits: 1, omittingEmptySubsequences: false)
        guard let host = DomainName(String(decoding: parts[0], as: UTF8.self)) else { return nil }
        self.host = host
        if parts.count == 2, !parts[1].isEmpty {
            guard let port = UInt16(String(decoding: parts[1], as: UTF8.self)) else { return nil }
            self.authority = "\(host):\(port)"
        } else {
            self.authority = host.text
        }
        self.scheme = isSecure ? "https" : "http"
        self.path = path.dropFirst()
        self.target = target
    }

    /// Whether the path names a folder, for which the site serves its index document.
    var isFolder: Bool { self.path.last.map { $0 == UInt8(ascii: "/") } ?? true }

    /// The query with its `?`, ready for a URL; empty if there is none.
    ///
    /// Only redirects use it, and pass it on.
    var query: String {
        let query = self.target.utf8.drop { $0 != UInt8(ascii: "?") }
        return query.count > 1 ? Self.escaped(query, also: "#'") : ""
    }

    /// The location of the folder that has this path as its name, on the same host.
    var folderLocation: String {
        // A browser would read what follows two leading slashes as a host.
        let first = PercentEncoding.encode(self.path.prefix(1))
        return "/\(first)\(PercentEncoding.encode(self.path.dropFirst(), escapingSlash: false))/\(self.query)"
    }

    /// Percent-encodes the bytes that no URL may have; the text keeps its own escapes and delimiters.
    ///
    /// Source: RFC 3986, section 2.
    static func escaped(_ text: String) -> String { Self.escaped(text.utf8, also: "") }

    private static func escaped(_ bytes: some Sequence<UInt8>, also further: String) -> String {
        let unsafeBytes = Array("\"<>\\^`{|}\(further)".utf8)
        return bytes.reduce(into: "") { text, byte in
            if (0x21...0x7E).contains(byte), !unsafeBytes.contains(byte) {
                text.unicodeScalars.append(Unicode.Scalar(byte))
            } else {
                text += PercentEncoding.encode([byte])
            }
        }
    }
}
