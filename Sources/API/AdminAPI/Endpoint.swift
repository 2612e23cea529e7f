package import AdminAPI
import HTTPServer
package import NIOHTTP1
import ObjectStore
import S3Protocol

/// The body of a request or a response that has none.
package struct EmptyBody: Codable, Sendable {
    package init() {}
}

/// An operation of the admin API, declared once: the server answers it, commands call it, the OpenAPI document
/// describes it, and a test compares docs/reference/admin-api.md with it.
///
/// `Body` and `Response` travel as JSON. Recipe: CONTRIBUTING.md, "An admin endpoint".
package struct Endpoint<Body: Codable & Sendable, Response: Codable & Sendable>: AnyEndpoint {
    /// One request, as its handler sees it.
    package struct Call: Sendable {
        let body: Body
        /// The segments of the path that match a `{name}`, in order.
        let names: [String]
        /// Subscripts give the parameters of the query.
        let query: RequestTarget
        let audit: AuditNote
        /// The status of the response, if the handler succeeds.
        var status: HTTPResponseStatus

        /// Whether the request has the parameter `only_new`.
        var wantsOnlyNew: Bool { self.query["only_new"] == "true" }

        /// Refuses a change that may lose something, unless the request confirms it.
        ///
        /// `risk` says what may be lost, or returns nil. So every client has the safeguard.
        func confirm(_ risk: () async throws -> String?) async throws {
            guard self.query[OperationDescription.Parameter.confirmName] != "true", let text = try await risk() else {
                return
            }
            throw AdminError(.unconfirmed, text)
        }
    }

    package let method: HTTPMethod
    package let path: String
    package let access: AdminRoute.Access
    private let bodyBytesMax: Int
    private let description: OperationDescription
    private let handler: @Sendable (Administrator, inout Call) async throws -> Response

    /// The first status of `description` is that of a success, unless the handler sets another; a response without a
    /// body has 204.
    ///
    /// The handler throws ``AdminError``, `ClusterError` or `RemoteError`; any other gives 500.
    init(
        _ method: HTTPMethod,
        _ path: String,
        access: AdminRoute.Access,
        _ description: OperationDescription,
        bodyBytesMax: Int = AdminRequest.bodyBytesMax,
        handler: @escaping @Sendable (Administrator, inout Call) async throws -> Response
    ) {
        self.method = method
        self.path = path
        self.access = access
        self.bodyBytesMax = bodyBytesMax
        var description = description
        description.request = Body.self == EmptyBody.self ? nil : Body.self
        description.response = Response.self == EmptyBody.self ? nil : Response.self
        self.description = description
        self.handler = handler
    }

    /// The path with a percent-encoded name in the place of each `{name}`.
    package func target(of names: [String]) -> String {
        let parts = self.path.split(separator: /\{\w+\}/, omittingEmptySubsequences: false)
        precondition(parts.count == names.count + 1, "A call has one name for each `{name}` of the path.")
        return zip(parts, names + [""]).map { $0 + PercentEncoding.encode($1.utf8) }.joined()
    }

    package func route(to administrator: Administrator) -> AdminRoute {
        AdminRoute(self.method, self.path, access: self.access, description: self.description) { request in
            let body =
                if let none = EmptyBody() as? Body { none } else {
                    try await request.decode(Body.self, bytesMax: self.bodyBytesMax)
                }
            if !(body is EmptyBody) { request.audit.record(body: body) }
            var call = Call(
                body: body,
                names: request.parameters,
                query: request.target,
                audit: request.audit,
                status: self.description.statuses[0]
            )
            let response: Response
            do { response = try await self.handler(administrator, &call) } catch let error as ClusterError {
                throw AdminError(error)
            } catch let error as RemoteError { throw AdminError(error) }
            guard !(response is EmptyBody) else { return HTTPResponse(.noContent) }
            // Responses that need the token may contain secrets.
            return try .json(
                response,
                call.status,
                headers: self.access == .token ? ["Cache-Control": "no-store"] : [:]
            )
        }
    }
}

extension OperationDescription.Parameter {
    package static let confirmName = "confirm"

    /// The parameter of the endpoints that call `Endpoint.Call.confirm`.
    static let confirm = Self(confirmName, "true accepts the loss that the status 428 has named.")
    /// The parameter with which a request that would replace an entry is refused.
    static let onlyNew = Self("only_new", "true refuses a name that is taken, with 409.")
}

/// An ``Endpoint`` without the types of its bodies.
package protocol AnyEndpoint: Sendable {
    var method: HTTPMethod { get }
    /// The path, with a `{name}` for each segment that is a name.
    var path: String { get }
    var access: AdminRoute.Access { get }

    func route(to administrator: Administrator) -> AdminRoute
}

/// The response of an endpoint that is all of a command: `triolet NAME` requests it and prints it.
package protocol CommandReport: Codable, Sendable {
    static var endpoint: Endpoint<EmptyBody, Self> { get }
    /// The name of the command, and its line in `triolet --help`.
    static var command: (name: String, abstract: String) { get }
    /// The text output, with the header as the first row.
    var table: [[String]] { get }
    /// Whether the report shows a failure, so that the command exits with 3.
    var hasFailed: Bool { get }
}

/// All endpoints of the admin API.
package enum Endpoints {
    /// The endpoints that are commands, too.
    package static let reports: [any CommandReport.Type] = [WorkerList.self]

    package static let all: [any AnyEndpoint] =
        Self.ofCluster + Self.ofNodes + Self.ofAccess + Self.ofIdentities + Self.ofSnapshots + Self.ofStorage
        + Self.ofImports + Self.ofEvents + Self.ofReplication + Self.reports.map { $0.anyEndpoint }
}

extension CommandReport {
    package var hasFailed: Bool { false }

    fileprivate static var anyEndpoint: any AnyEndpoint { self.endpoint }
}
