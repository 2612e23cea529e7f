package import HTTPServer
package import NIOHTTP1

/// A method and a path of the admin port, and the code that answers them.
package struct AdminRoute: Sendable {
    /// Which requests need the admin token (docs/reference/admin-api.md).
    package enum Access: Hashable, Sendable {
        /// None, and every `Host` is accepted: load balancers send these requests.
        case open
        /// All but reads from the node's own machine.
        case localReads
        /// All.
        case token
    }

    package let method: HTTPMethod
    /// The segments of the path; `{name}` matches any one segment.
    package let path: [Substring]
    package let access: Access
    /// Nil for a route that is in no OpenAPI document.
    let description: OperationDescription?
    let handler: @Sendable (AdminRequest) async throws -> HTTPResponse

    package init(
        _ method: HTTPMethod,
        _ path: String,
        access: Access,
        description: OperationDescription? = nil,
        handler: @escaping @Sendable (AdminRequest) async throws -> HTTPResponse
    ) {
        self.method = method
        self.path = path.split(separator: "/")
        self.access = access
        self.description = description
        self.handler = handler
    }

    func accepts(_ method: HTTPMethod) -> Bool {
        method == self.method || method == .HEAD && self.method == .GET
    }

    func matches(_ path: [Substring]) -> Bool {
        path.count == self.path.count && zip(path, self.path).allSatisfy { $0 == $1 || $1.isParameter }
    }
}

extension Substring {
    /// Whether this segment of a route's path stands for a name.
    var isParameter: Bool { self.hasPrefix("{") }
}
