/// A host name or IP address with a port.
package struct SocketName: Hashable, Sendable, CustomStringConvertible {
    package let host: String
    package let port: Int

    package init(host: String, port: Int) {
        self.host = host
        self.port = port
    }

    /// Parses "10.0.0.1:7330", "[::1]:7330" or "node1.example:7330".
    package init?(_ text: String) {
        guard let colon = text.lastIndex(of: ":"), let port = Int(text[text.index(after: colon)...]),
            (0...65_535).contains(port)
        else { return nil }
        var host = text[..<colon]
        if host.hasPrefix("["), host.hasSuffix("]") {
            host = host.dropFirst().dropLast()
        } else if host.contains(":") {
            return nil
        }
        // A name in the DNS has at most 253 bytes.
        guard (1...253).contains(host.utf8.count), !host.contains(where: \.isWhitespace) else { return nil }
        self.init(host: String(host), port: port)
    }

    package var description: String {
        self.host.contains(":") ? "[\(self.host)]:\(self.port)" : "\(self.host):\(self.port)"
    }

    /// Whether the host stands for all interfaces.
    ///
    /// A server can bind such an address, but a client cannot connect to it.
    package var isWildcard: Bool { self.host == "0.0.0.0" || self.host == "::" }

    /// Whether the host is a loopback name or address, which always refers to this machine.
    package var isLoopback: Bool {
        self.host == "localhost" || self.host == "::1"
            || (self.host.hasPrefix("127.") && self.host.allSatisfy { $0.isNumber || $0 == "." })
    }
}
