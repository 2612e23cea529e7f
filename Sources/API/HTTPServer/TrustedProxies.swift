import NIOCore
package import NIOHTTP1
package import Platform

/// The reverse proxies that may name a client's address, and the one way in which they do.
///
/// One way, since a proxy passes on the headers that it does not write, as the client sent them. Source:
/// docs/operate/load-balancer.md.
package struct TrustedProxies: Hashable, Sendable {
    package enum Header: String, CaseIterable, Sendable {
        case xForwardedFor = "x-forwarded-for"
        /// Source: RFC 7239.
        case forwarded
        /// Before all other bytes of a connection: ``ProxyHeader``.
        case proxyProtocol = "proxy-protocol"
    }

    /// Maximum number of entries of a header that are read; the client behind more proxies is unknown.
    static let hopsMax = 16

    private let ranges: [AddressRange]
    let header: Header

    package init(_ ranges: [AddressRange] = [], header: Header = .xForwardedFor) {
        self.ranges = ranges
        self.header = header
    }

    func contains(_ address: SocketAddress?) -> Bool {
        guard !self.ranges.isEmpty, let address = address?.ipAddress.flatMap(AddressRange.init) else { return false }
        return self.ranges.contains { $0.contains(address) }
    }

    /// The client of a request that a trusted proxy has sent; nil if it is the proxy's own.
    ///
    /// Each proxy appends the address that connected to it. So entries are read from the last one up to the first that
    /// is no trusted proxy; those before it are the client's own claims.
    package func client(in headers: HTTPHeaders) -> ClientAddress? {
        var rest = headers[self.header.rawValue].joined(separator: ",").utf8[...]
        var client: SocketAddress?
        for _ in 0..<Self.hopsMax {
            guard !rest.isEmpty else { return client.map(ClientAddress.init) }
            let entry = rest.removeLastItem(after: ",")
            let node = self.header == .forwarded ? Self.forParameter(of: entry) : entry
            client = node.flatMap(Self.address)
            guard self.contains(client) else { return ClientAddress(client) }
        }
        return .unknown
    }

    /// The value of `for` in an element of `Forwarded`, without quotes; nil unless there is one.
    private static func forParameter(of element: Substring.UTF8View) -> Substring.UTF8View? {
        var rest = element
        var found: Substring.UTF8View?
        while !rest.isEmpty {
            let pair = rest.removeLastItem(after: ";")
            guard Substring(pair.prefix(4)).lowercased() == "for=" else { continue }
            guard found == nil else { return nil }
            found = pair.dropFirst(4)
        }
        guard let found, found.count >= 2, found.first == .quote, found.last == .quote else { return found }
        return found.dropFirst().dropLast()
    }

    /// Parses `192.0.2.7`, `192.0.2.7:4711`, `2001:db8::7`, `[2001:db8::7]`, `[2001:db8::7]:4711`.
    private static func address(_ node: Substring.UTF8View) -> SocketAddress? {
        if let plain = SocketAddress(numericHost: Substring(node), port: 0) { return plain }
        var host = node
        var port = UInt16(0)
        if node.last != UInt8(ascii: "]"), let colon = node.lastIndex(of: UInt8(ascii: ":")) {
            host = node[..<colon]
            // RFC 7239 allows obfuscated ports.
            port = UInt16(Substring(node[colon...].dropFirst())) ?? 0
        }
        if host.first == UInt8(ascii: "["), host.last == UInt8(ascii: "]") {
            host = host.dropFirst().dropLast()
        } else if host.contains(UInt8(ascii: ":")) {
            return nil
        }
        return SocketAddress(numericHost: Substring(host), port: port)
    }
}

extension UInt8 {
    fileprivate static let quote = UInt8(ascii: "\"")
}

extension Substring.UTF8View {
    /// Removes the last item of a list and its separator; returns it without surrounding spaces.
    ///
    /// Separators in quoted strings do not count. Reading backwards keeps an open quote of the client from extending
    /// over what proxies have appended.
    fileprivate mutating func removeLastItem(after separator: Unicode.Scalar) -> Self {
        var start = self.endIndex
        var isQuoted = false
        while start > self.startIndex {
            let index = self.index(before: start)
            if self[index] == UInt8(ascii: separator), !isQuoted { break }
            if self[index] == .quote, !isQuoted || self[..<index].last != UInt8(ascii: "\\") {
                isQuoted.toggle()
            }
            start = index
        }
        let isSpace = { (byte: UInt8) in byte == 0x20 || byte == 0x09 }
        var item = self[start...].drop(while: isSpace)
        while item.last.map(isSpace) == true { item = item.dropLast() }
        self = self[..<start].dropLast()
        return item
    }
}
