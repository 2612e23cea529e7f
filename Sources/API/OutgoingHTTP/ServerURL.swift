import FoundationEssentials
package import NIOCore
import Platform

/// An address of an issuer or of another store.
package struct ServerURL: Hashable, Sendable {
    package let text: String
    package let isSecure: Bool
    /// A name or an address, without brackets.
    package let host: String
    package let port: Int
    /// Path and query, percent-encoded; it begins with a slash.
    package let target: String

    /// Nil for a text with a user or a fragment; HTTP needs loopback, unless `allowsPlain`.
    package init?(_ text: String, allowsPlain: Bool = false) {
        guard text.utf8.count <= 2_048, text.utf8.allSatisfy({ (0x21...0x7E).contains($0) }),
            let url = URLComponents(string: text, encodingInvalidCharacters: false), url.user == nil,
            url.fragment == nil, let host = url.encodedHost?.filter({ !"[]".contains($0) }), !host.isEmpty,
            !host.contains("%")
        else { return nil }
        self.text = text
        self.isSecure = url.scheme == "https"
        self.host = host
        self.port = url.port ?? (self.isSecure ? 443 : 80)
        self.target =
            (url.percentEncodedPath.isEmpty ? "/" : url.percentEncodedPath)
            + (url.percentEncodedQuery.map { "?" + $0 } ?? "")
        guard self.isSecure || url.scheme == "http" && (allowsPlain || self.isLoopback),
            (1...65_535).contains(self.port), self.target.hasPrefix("/")
        else { return nil }
    }

    /// Host and port, without a default port.
    package var authority: String { HTTPOrigin(host: self.host, port: self.port).authority(isSecure: self.isSecure) }

    package var isLoopback: Bool {
        ["localhost", "::1"].contains(self.host) || self.host.hasPrefix("127.") && AddressRange(self.host) != nil
    }
}

extension HTTPEndpoint {
    /// A server that an administrator has named; empty `caCertificates` stand for those of the system.
    package init(pooledTo url: ServerURL, caCertificates: String, idleTimeout: TimeAmount) throws {
        self.init(HTTPOrigin(host: url.host, port: url.port))
        self.idleTimeout = idleTimeout
        self.reusesConnections = true
        if url.isSecure {
            try self.useTLS(trusting: caCertificates.isEmpty ? nil : Array(caCertificates.utf8))
        }
    }
}
