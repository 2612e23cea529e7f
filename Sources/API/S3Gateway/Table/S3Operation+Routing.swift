import HTTPServer
import NIOHTTP1
import S3Protocol

extension S3Operation {
    /// All operations but ``preflight``, which answers on every path.
    static let all: [S3Operation] =
        S3Operation.ofObjects + S3Operation.ofUploads + S3Operation.ofBuckets + S3Operation.ofJobs + S3Operation.ofLocks
        + BucketDocumentType.all.flatMap(\.operations)

    /// The operations without a subresource, by ``Route/slot``: most requests need no search.
    private static let bySlot: [S3Operation?] = (0..<Route.slots).map { slot in
        S3Operation.all.first { $0.route.slot == slot }
    }
    private static let bySubresource = Dictionary(grouping: S3Operation.all, by: \.route.subresource)
    /// The query parameters that select an operation, here or in S3.
    static let subresources = Subresource.all.union(S3Operation.all.compactMap(\.route.subresource))

    /// Finds the operation of a request, and checks the names of its parameters.
    ///
    /// - Throws: `NotImplemented`, `MethodNotAllowed` or `InvalidArgument`.
    static func route(
        _ method: HTTPMethod,
        to resource: RequestResource,
        target: borrowing RequestTarget,
        headers: borrowing [HeaderField]
    ) throws(S3Error) -> S3Operation {
        if method.isOptions { return .preflight }
        if case .service = resource, let operation = Self.ofOtherAPI(method, target: target, headers: headers) {
            return operation
        }
        let copySource = headers.first("x-amz-copy-source")
        var route = Route(resource: resource.kind, method: method, subresource: try Self.subresource(of: target))
        if route.subresource == nil, route.resource != .object {
            guard route.resource == .bucket || method == .GET else {
                throw .methodNotAllowed(method.rawValue, "SERVICE")
            }
            if route.resource == .bucket, method == .GET, let type = target["list-type"] {
                guard type == "2" else {
                    throw .invalidArgument("Invalid List Type specified", "list-type", type)
                }
                route.variant = .listV2
            }
        }
        var found = Self.find(route)
        if copySource != nil {
            route.variant = .copy
            found = Self.find(route) ?? found
        }
        guard let operation = found else {
            throw Subresource.missing(method, resource: resource, subresource: route.subresource)
        }
        if let copySource, operation.route.variant != .copy {
            throw .invalidArgument(
                "You can only specify a copy source header for copy requests.",
                "x-amz-copy-source",
                copySource
            )
        }
        for item in target.query where item.name != route.subresource {
            try operation.check(item, method: method)
        }
        return operation
    }

    /// The operation of a request to STS or MinIO's admin API, whose handler authenticates it.
    static func ofOtherAPI(_ method: HTTPMethod, target: RequestTarget, headers: [HeaderField]) -> S3Operation? {
        if STSRequest.isMeant(by: method, target: target, headers: headers) {
            return .securityToken
        }
        return MinIOExtensions.isOfAdmin(method, target: target, headers: headers) ? .minIOAdmin : nil
    }

    private static func find(_ route: Route) -> S3Operation? {
        if let slot = route.slot { return Self.bySlot[slot] }
        return Self.bySubresource[route.subresource]?.first {
            $0.route.resource == route.resource && $0.route.variant == route.variant && $0.route.method == route.method
        }
    }

    /// The parameter that selects the operation; nil if there is none.
    private static func subresource(of target: RequestTarget) throws(S3Error) -> String? {
        guard !target.query.isEmpty else { return nil }
        let subresources = target.query.map(\.name).filter { Self.subresources.contains($0) }
        guard Set(subresources).count <= 1 || subresources.contains("uploadId") else {
            throw .notImplemented("The combination \(subresources.joined(separator: " and "))")
        }
        // GetPart has `part` and `uploadId`.
        return ["part", "uploadId"].first { subresources.contains($0) } ?? subresources.first
    }
}

extension S3Operation.Route {
    /// Five methods, three resources and three variants.
    fileprivate static let slots = 5 * 3 * 3

    /// A number of its own for each route without a subresource whose method S3 uses.
    fileprivate var slot: Int? {
        let method: Int
        switch self.method {
        case .GET: method = 0
        case .HEAD: method = 1
        case .PUT: method = 2
        case .POST: method = 3
        case .DELETE: method = 4
        default: return nil
        }
        guard self.subresource == nil else { return nil }
        return (method * 3 + self.resource.rawValue) * 3 + self.variant.rawValue
    }
}

extension RequestResource {
    fileprivate var kind: S3Operation.Route.Resource {
        switch self {
        case .service: .service
        case .bucket: .bucket
        case .object: .object
        }
    }
}
