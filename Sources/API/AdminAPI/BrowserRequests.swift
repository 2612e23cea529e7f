import NIOCore
import NIOHTTP1
import StoreModel

/// Protection against web pages: DNS rebinding and cross-site request forgery (CSRF).
///
/// A browser on the node's machine is a local client, whatever page it shows.
///
/// * DNS rebinding: a page whose host name resolves to the node's address could read responses. The browser still sends
///   that name, so `Host` must be an IP address or a known name.
/// * CSRF: a page of another site can send a plain form or a request without a body. A change must have the content
///   type JSON, which needs a CORS preflight that the node refuses; and an `Origin` must be the node itself.
///
/// Source: Fetch Standard, "CORS protocol"; OWASP, "Cross-Site Request Forgery Prevention".
struct BrowserRequests: Sendable {
    /// Valid in `Host` besides IP addresses and `localhost`, in lower case.
    let hosts: Set<String>

    func check(_ request: AdminRequest) throws(AdminError) {
        let host = request.headers.first(name: "host") ?? ""
        guard self.isKnown(host) else {
            throw AdminError(
                .misdirected,
                "invalid Host \"\(host)\" (valid: IP addresses, localhost and the names"
                    + " in the setting admin.hosts)"
            )
        }
        guard request.method.isChange else { return }
        for origin in request.headers["origin"] where !Self.isSame(origin, host) {
            throw AdminError(.forbidden, "invalid Origin \(origin): not this node")
        }
        guard Self.isJSON(request.headers) else {
            throw AdminError(.notJSON, "missing header (send Content-Type: application/json, also without a body)")
        }
    }

    /// Whether the authority, with or without a port, is a name or an address of the node.
    private func isKnown(_ authority: String) -> Bool {
        var host = authority[...]
        if let colon = host.lastIndex(of: ":"), host[colon...].dropFirst().allSatisfy(\.isNumber),
            !host.hasPrefix("[") || host[..<colon].hasSuffix("]")
        {
            host = host[..<colon]
        }
        if host.hasPrefix("["), host.hasSuffix("]") { host = host.dropFirst().dropLast() }
        let name = host.lowercased()
        return name == "localhost" || self.hosts.contains(name) || (try? SocketAddress(ipAddress: name, port: 0)) != nil
    }

    /// Whether an origin such as `http://node:7331` equals the request's host.
    private static func isSame(_ origin: String, _ host: String) -> Bool {
        ["http://", "https://"].contains { origin.lowercased() == $0 + host.lowercased() }
    }

    private static func isJSON(_ headers: HTTPHeaders) -> Bool {
        guard let type = headers.first(name: "content-type"), type.isASCII else { return false }
        return type.prefix { $0 != ";" && $0 != " " }.lowercased() == "application/json"
    }
}

extension HTTPMethod {
    /// Whether the method is unsafe (RFC 9110, section 9.2.1).
    var isChange: Bool { self != .GET && self != .HEAD }
}
