import FoundationEssentials
package import HTTPServer
package import Logging
import NIOCore
import NIOHTTP1
import S3Protocol
import StoreModel

/// HTTP router of the admin port: method and path select the handler.
///
/// A known path with another method gives status 405 and `Allow`. `HEAD` gives the response of `GET` without its body.
/// Every change has a line in the audit log.
package struct AdminRouter: HTTPResponder {
    private let routes: [AdminRoute]
    private let logger: Logger
    private let audit: AuditLog?
    private let authorize: @Sendable (AdminRequest, AdminRoute.Access) async throws -> Void

    /// `authorize` throws an ``AdminError`` to refuse a request; open routes skip it.
    package init(
        routes: [AdminRoute],
        logger: Logger,
        audit: AuditLog?,
        authorize: @escaping @Sendable (AdminRequest, AdminRoute.Access) async throws -> Void
    ) {
        self.routes = routes
        self.logger = logger
        self.audit = audit
        self.authorize = authorize
    }

    package func answer(_ exchange: HTTPExchange) async {
        guard let head = exchange.head else { return }
        var response: HTTPResponse
        let note = AuditNote(AuditEvent(head.method.rawValue, from: exchange.client))
        note.event.target = head.loggedTarget
        var isAudited = head.method.isChange
        do {
            var request = try AdminRequest(head, exchange, audit: note)
            let route = try self.route(&request)
            if let description = route.description {
                note.event.action = description.id
                note.event.target += request.target.loggedQuery(among: description.query)
                isAudited = isAudited || description.revealsSecrets
            }
            if route.access != .open {
                request.authorizeAgain = { [request] in
                    try await self.authorize(request, route.access)
                }
                try await self.authorize(request, route.access)
            }
            if head.method.isChange, exchange.body.isAbandoned() {
                throw AdminError(.abandoned, "the connection was closed, or the node was paused: try again")
            }
            response = try await AuditNote.$current.withValue(note) { [request] in
                try await route.handler(request)
            }
        } catch let error as AdminError {
            // The message of an invalid request may quote a secret of its body.
            note.event.error = error.kind == .invalid ? "invalid request" : error.message
            response = .error(error)
        } catch let end as HTTPConnectionError {
            // Without a response the connection is reset.
            guard let refusal = self.refusal(of: end, from: exchange.client) else { return }
            response = refusal
        } catch {
            self.logger.error(
                "admin request failed with an internal error",
                metadata: ["path": "\(head.loggedTarget)", "error": "\(error)"]
            )
            response = HTTPResponse(.internalServerError)
        }
        note.event.status = Int(response.status.code)
        if isAudited { self.audit?.record(note.event) }
        let now = CalendarTime(seconds: Int64(Date().timeIntervalSince1970))
        response.headers.add(name: "Date", value: now.httpDate)
        // Fails only if the client has closed the connection.
        _ = try? await exchange.send(response)
    }

    package func refusal(of end: HTTPConnectionError, from _: ClientAddress) -> HTTPResponse? {
        switch end {
        case .malformed: .error(AdminError(.invalid, "invalid HTTP request"))
        case .headerTooLarge: HTTPResponse(.requestHeaderFieldsTooLarge)
        case .textTooLong(let excess): .error(AdminError(.invalid, "\(excess)"))
        case .headerTooSlow, .bodyTooSlow: HTTPResponse(.requestTimeout)
        case .closed, .idle, .responseNotRead, .stopping: nil
        }
    }

    /// Finds the route of a request, and sets the parameters of its path.
    private func route(_ request: inout AdminRequest) throws(AdminError) -> AdminRoute {
        let path = String(decoding: request.target.path, as: UTF8.self)
        let segments = request.segments
        let found = self.routes.filter { $0.matches(segments) }
        guard !found.isEmpty else { throw AdminError(.unknown, "no such path: \(path)") }
        guard let route = found.first(where: { $0.accepts(request.method) }) else {
            let methods = found.map(\.method.rawValue)
            let allowed = (methods + (methods.contains("GET") ? ["HEAD"] : [])).sorted().joined(separator: ", ")
            throw AdminError(
                .wrongMethod(allowed: allowed),
                "invalid method \(request.method.rawValue) for \(path) (valid: \(allowed))"
            )
        }
        request.parameters = zip(segments, route.path).filter { $1.isParameter }.map {
            String($0.0)
        }
        return route
    }
}

extension HTTPRequestHead {
    /// The first KiB of the path, since a client needs no proof to cause a line in the log.
    fileprivate var loggedTarget: String {
        let path = self.uri.utf8.prefix { $0 != UInt8(ascii: "?") }
        return String(decoding: path.prefix(1 << 10), as: UTF8.self)
    }
}

extension RequestTarget {
    /// The parameters that the operation has; any other may be a token in the wrong place.
    fileprivate func loggedQuery(among known: [OperationDescription.Parameter]) -> String {
        let items = known.compactMap { parameter in
            self[parameter.name].map { "\(parameter.name)=\($0)" }
        }
        return items.isEmpty ? "" : "?" + items.joined(separator: "&")
    }
}
