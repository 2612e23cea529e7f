import HTTPServer
package import NIOHTTP1
import ObjectStore
package import S3Protocol

/// The body of a request or a response that has none.
package struct EmptyBody: Codable, Sendable {
    package init() {}
}

/// An operation of the admin API, declared once: the server answers it, commands call it, the OpenAPI document
/// describes it, and a test compares docs/reference/admin-api.md with it.
///
/// The handler gets the `Owner`, which is a feature or the administrator of the store. `Body` and `Response` travel as
/// JSON. Recipe: CONTRIBUTING.md, "An admin endpoint".
package struct Endpoint<Owner: Sendable, Body: Codable & Sendable, Response: Codable & Sendable>: AnyEndpoint {
    /// One request, as its handler sees it.
    package struct Call: Sendable {
        package let body: Body
        /// The segments of the path that match a `{name}`, in order.
        package let names: [String]
        /// Subscripts give the parameters of the query.
        package let query: RequestTarget
        package let audit: AuditNote
        /// The status of the response, if the handler succeeds.
        package var status: HTTPResponseStatus
        /// Returns whether the client has closed its connection, as an interrupted command does.
        package let isAbandoned: @Sendable () -> Bool

        /// Whether the request has the parameter `only_new`.
        package var wantsOnlyNew: Bool { self.query["only_new"] == "true" }

        /// Refuses a change that may lose something, unless the request confirms it.
        ///
        /// `risk` says what may be lost, or returns nil. So every client has the safeguard.
        package func confirm(_ risk: () async throws -> String?) async throws {
            guard self.query[OperationDescription.Parameter.confirmName] != "true", let text = try await risk() else {
                return
            }
            throw AdminError(.unconfirmed, text)
        }
    }

    package let method: HTTPMethod
    package let path: String
    package let access: AdminRoute.Access
    /// Whether the response may have to wait for another server, and so take minutes.
    package let asksOtherServer: Bool
    private let bodyBytesMax: Int
    private let description: OperationDescription
    private let handler: @Sendable (Owner, inout Call) async throws -> Response

    /// The first status of `description` is that of a success, unless the handler sets another; a response without a
    /// body has 204.
    ///
    /// The handler throws ``AdminError``, `ClusterError` or `RemoteError`; any other gives 500.
    package init(
        _ method: HTTPMethod,
        _ path: String,
        access: AdminRoute.Access,
        _ description: OperationDescription,
        bodyBytesMax: Int = AdminRequest.bodyBytesMax,
        asksOtherServer: Bool = false,
        handler: @escaping @Sendable (Owner, inout Call) async throws -> Response
    ) {
        self.method = method
        self.path = path
        self.access = access
        self.asksOtherServer = asksOtherServer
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

    package func route(to owner: Owner) -> AdminRoute {
        AdminRoute(self.method, self.path, access: self.access, description: self.description) { request in
            try request.checkQuery(among: self.description.query)
            let body =
                if request.method == .GET, let none = EmptyBody() as? Body { none } else {
                    try await request.decode(Body.self, bytesMax: self.bodyBytesMax)
                }
            if !(body is EmptyBody) { request.audit.record(body: body) }
            var call = Call(
                body: body,
                names: request.parameters,
                query: request.target,
                audit: request.audit,
                status: self.description.statuses[0],
                isAbandoned: { request.body.isAbandoned() }
            )
            let response: Response
            do { response = try await self.handler(owner, &call) } catch let error as ClusterError {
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
    package static let confirm = Self(confirmName, "true accepts the loss that the status 428 has named.")
    /// The parameter of the endpoints that return one page of a list.
    package static let after = Self("after", "The next of the last response; by default the beginning.")
    /// The parameter with which a request that would replace an entry is refused.
    package static let onlyNew = Self("only_new", "true refuses a name that is taken, with 409.")
}

/// An ``Endpoint`` without the types of its bodies.
package protocol AnyEndpoint<Owner>: Sendable {
    associatedtype Owner

    var method: HTTPMethod { get }
    /// The path, with a `{name}` for each segment that is a name.
    var path: String { get }
    var access: AdminRoute.Access { get }

    func route(to owner: Owner) -> AdminRoute
}

/// A type that declares endpoints as its static members, and answers them.
package protocol EndpointOwner: Sendable {
    static var endpoints: [any AnyEndpoint<Self>] { get }
}

extension EndpointOwner {
    package typealias Endpoint<Body: Codable & Sendable, Response: Codable & Sendable> = AdminAPI.Endpoint<
        Self, Body, Response
    >

    package var routes: [AdminRoute] { Self.endpoints.map { $0.route(to: self) } }
}
