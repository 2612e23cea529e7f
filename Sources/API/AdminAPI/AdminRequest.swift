package import HTTPServer
import NIOCore
package import NIOHTTP1
package import S3Protocol
import StoreModel

/// One request to the admin port.
package struct AdminRequest: Sendable {
    /// Largest body in bytes (2 MiB).
    package static let bodyBytesMax = 2 << 20
    /// The time for which the authorization of the head also covers the body.
    private static let authorizationLifetime = Duration.milliseconds(500)

    package let method: HTTPMethod
    package let headers: HTTPHeaders
    package let target: RequestTarget
    /// The segments of the path, each decoded once.
    let segments: [Substring]
    package let client: ClientAddress
    /// "http" or "https".
    package let scheme: String
    /// Whether the request has come over TLS, also to a proxy; see `HTTPExchange.isSecure`.
    package let isSecure: Bool
    /// The path segments that match a `{name}` of the route, in order.
    package var parameters: [String] = []
    package let audit: AuditNote
    /// Authorizes the request again; ``decode(_:bytesMax:)`` calls it if the body has come late.
    package var authorizeAgain: @Sendable () async throws -> Void = {}
    let body: HTTPRequestBody
    private let began = ContinuousClock.now

    /// - Throws: ``AdminError`` if the head is ambiguous, so that a proxy could parse it otherwise (request smuggling).
    init(_ head: HTTPRequestHead, _ exchange: HTTPExchange, audit: AuditNote) throws(AdminError) {
        self.audit = audit
        guard !head.hasUnclearLength else {
            throw AdminError(.invalid, "ambiguous body length (valid: one Content-Length header)")
        }
        guard head.headers["host"].count <= 1 else {
            throw AdminError(.invalid, "several Host headers (valid: one)")
        }
        do { self.target = try RequestTarget(parsing: head.uri) } catch {
            throw AdminError(.invalid, "invalid request target \(head.uri): \(error.message)")
        }
        var budget = TextBudget(of: "the path", bytesMax: TextBudget.fieldBytes)
        do throws(TextBudget.Exceeded) {
            try budget.charge(String(decoding: self.target.path, as: UTF8.self), named: "the path", upTo: .max)
        } catch { throw AdminError(.invalid, "\(error)") }
        self.method = head.method
        self.headers = HTTPHeaders(head.headers.map { ($0.name, $0.value.withoutEndSpace) })
        self.client = exchange.client
        self.scheme = exchange.scheme
        self.isSecure = exchange.isSecure
        // An encoded slash stays in its segment. The target has been decoded without an error.
        let path = head.uri.utf8.first == UInt8(ascii: "/") ? head.uri : self.target.canonicalPath
        self.segments = path.utf8.prefix { $0 != UInt8(ascii: "?") }.split(separator: UInt8(ascii: "/")).map {
            Substring(decoding: PercentEncoding.decode($0) ?? [], as: UTF8.self)
        }
        self.body = exchange.body
    }

    /// The time since the head has arrived.
    package var age: Duration { self.began.duration(to: .now) }

    /// Whether the client runs on this machine.
    var isLocal: Bool {
        guard let address = self.client.socket?.ipAddress else { return false }
        return address.hasPrefix("127.") || address == "::1"
    }

    /// Decodes the JSON body.
    ///
    /// - Throws: ``AdminError`` if it is larger than `bytesMax` or does not decode, ``HTTPConnectionError`` if the
    ///   connection ends first.
    package func decode<Value: Decodable>(_ type: Value.Type, bytesMax: Int = Self.bodyBytesMax) async throws -> Value {
        var bytes: [UInt8] = []
        while let part = try await self.body.next() {
            bytes.append(contentsOf: part.readableBytesView)
            guard bytes.count <= bytesMax else {
                let limit = bytesMax < 1 << 20 ? "\(bytesMax >> 10) KiB" : "\(bytesMax >> 20) MiB"
                throw AdminError(.tooLarge, "the body is too large (valid: at most \(limit))")
            }
        }
        if self.age >= Self.authorizationLifetime { try await self.authorizeAgain() }
        if bytes.isEmpty, let none = EmptyBody() as? Value { return none }
        try AdminJSON.checkText(bytes)
        return try AdminJSON.decode(type, input: bytes)
    }

    /// Throws for a parameter of the query that the operation does not have, or that is repeated.
    func checkQuery(among known: [OperationDescription.Parameter]) throws(AdminError) {
        var unused = known.map(\.name)
        for item in self.target.query where !(item.name.contains(":") && known.contains(where: \.isExample)) {
            guard let index = unused.firstIndex(of: item.name) else {
                // The name is not shown: it may be a token in the wrong place.
                let valid = known.isEmpty ? "none" : known.map(\.name).joined(separator: ", ")
                throw AdminError(.invalid, "a parameter of the query is unknown or repeated (valid: \(valid))")
            }
            unused.remove(at: index)
        }
    }
}
