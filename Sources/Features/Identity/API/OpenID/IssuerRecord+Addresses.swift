import OutgoingHTTP
import StoreModel

/// The addresses to which nodes and browsers go for an issuer.
///
/// The discovery document comes from outside, so it may name plain HTTP only on a server that the administrator has
/// named. Otherwise it could direct requests to any port of this machine or its network.
extension IssuerRecord {
    static let discoveryPath = "/.well-known/openid-configuration"

    /// The address under which nodes reach the issuer.
    var innerURL: String { self.discoveryURL.isEmpty ? self.url : self.discoveryURL }

    var discoveryAddress: ServerURL? {
        ServerURL(Self.withoutSlash(self.innerURL) + Self.discoveryPath, allowsPlain: true)
    }

    /// Where a node sends its requests for an address in the discovery document; nil if that is not allowed.
    ///
    /// An address below the public URL moves below the inner one, and any other on the public server to the inner
    /// server.
    func addressForNodes(_ text: String) -> ServerURL? {
        guard let own = ServerURL(self.url, allowsPlain: true), let inner = ServerURL(self.innerURL, allowsPlain: true),
            let named = ServerURL(text, allowsPlain: true)
        else { return nil }
        guard !self.discoveryURL.isEmpty, named.origin == own.origin else { return Self.allowed(named, by: inner) }
        let folder = Self.withoutSlash(own.target) + "/"
        let target =
            named.target.hasPrefix(folder)
            ? Self.withoutSlash(inner.target) + "/" + named.target.dropFirst(folder.count) : named.target
        return ServerURL(inner.origin + target, allowsPlain: true)
    }

    /// The same for the page on which a person signs in, which keeps its public address.
    func addressForBrowsers(_ text: String) -> ServerURL? {
        guard let own = ServerURL(self.url, allowsPlain: true), let named = ServerURL(text, allowsPlain: true) else {
            return nil
        }
        return Self.allowed(named, by: own)
    }

    private static func allowed(_ address: ServerURL, by server: ServerURL) -> ServerURL? {
        address.isSecure || address.origin == server.origin || address.isLoopback && server.isLoopback ? address : nil
    }

    private static func withoutSlash(_ text: String) -> String { text.hasSuffix("/") ? String(text.dropLast()) : text }
}

extension ServerURL {
    fileprivate var origin: String { (self.isSecure ? "https://" : "http://") + self.authority }
}
