/// Host and port of a server.
package struct HTTPOrigin: Hashable, Sendable, CustomStringConvertible {
    package let host: String
    package let port: Int

    package init(host: String, port: Int) {
        self.host = host
        self.port = port
    }

    package var description: String { "\(self.hostInURL):\(self.port)" }

    private var hostInURL: String { self.host.contains(":") ? "[\(self.host)]" : self.host }

    /// The header `Host`; proxies drop a default port, which would break a signature over it.
    func authority(isSecure: Bool) -> String { self.port == (isSecure ? 443 : 80) ? self.hostInURL : self.description }
}

/// A request without a usable response.
package enum HTTPFailure: Error, Hashable, Sendable, CustomStringConvertible {
    /// The connection was refused, or not established in time.
    ///
    /// Nothing was sent.
    case notConnected(HTTPOrigin, String)
    /// The TLS handshake has failed, usually because of the server's certificate.
    case untrusted(HTTPOrigin)
    /// The connection closed or timed out before the response was complete.
    case broken(String)
    /// The response body exceeds the caller's limit, in bytes.
    case tooLong(limit: Int)

    package var description: String {
        switch self {
        case .notConnected(_, let reason), .broken(let reason): reason
        case .untrusted(let origin): "\(origin) has no TLS with a trusted certificate"
        case .tooLong(let limit): "the response has more than \(limit) bytes"
        }
    }
}
