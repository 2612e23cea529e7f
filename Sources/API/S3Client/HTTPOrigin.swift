/// Host and port of a server.
package struct HTTPOrigin: Hashable, Sendable, CustomStringConvertible {
    package let host: String
    package let port: Int

    package init(host: String, port: Int) {
        self.host = host
        self.port = port
    }

    /// The value of the `Host` header.
    package var description: String {
        self.host.contains(":") ? "[\(self.host)]:\(self.port)" : "\(self.host):\(self.port)"
    }
}

/// A request without a usable response.
package enum HTTPClientError: Error, Hashable, Sendable {
    /// The connection was refused, or not established in time.
    ///
    /// Nothing was sent.
    case notConnected(HTTPOrigin, String)
    /// The connection closed or timed out before the response was complete.
    case broken(String)
    /// The response body exceeds the caller's limit, in bytes.
    case tooLong(limit: Int)
}
