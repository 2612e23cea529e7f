import HTTPServer
import NIOHTTP1
import S3Protocol

/// The operations that one gateway answers: those of the store, and those that features add.
package final class OperationTable: Sendable {
    private typealias Route = S3Operation.Route

    /// The operations of the store, except ``S3Operation/preflight``, which answers on every path.
    static let ofStore: [S3Operation] =
        S3Operation.ofObjects + S3Operation.ofUploads + S3Operation.ofBuckets + S3Operation.ofLocks
        + BucketDocumentType.all.flatMap(\.operations)

    package let all: [S3Operation]
    /// The query parameters that select an operation, here or in S3.
    let subresources: Set<String>
    /// The operations without a subresource, by their route's slot: most requests need no search.
    private let bySlot: [S3Operation?]
    private let bySubresource: [String?: [S3Operation]]
    private let otherAPIs: [(test: S3Operation.Selector.Test, operation: S3Operation)]

    /// - Precondition: no operation of a feature has the route of another operation.
    package init(adding ofFeatures: [S3Operation] = []) {
        let all = Self.ofStore + ofFeatures
        let routed = all.filter { if case .route = $0.selector { true } else { false } }
        self.all = all
        self.subresources = Subresource.all.union(routed.compactMap(\.route.subresource))
        self.bySlot = (0..<Route.slots).map { slot in routed.first { $0.route.slot == slot } }
        self.bySubresource = Dictionary(grouping: routed, by: \.route.subresource)
        self.otherAPIs = all.compactMap { if case .otherAPI(let test) = $0.selector { (test, $0) } else { nil } }
        precondition(routed.allSatisfy { self.find($0.route) == $0 }, "Two operations have the same route.")
    }

    /// Finds the operation of a request, and checks the names of its parameters.
    ///
    /// - Throws: `NotImplemented`, `MethodNotAllowed` or `InvalidArgument`.
    func route(
        _ method: HTTPMethod,
        to resource: RequestResource,
        target: borrowing RequestTarget,
        headers: borrowing [HeaderField]
    ) throws(S3Error) -> S3Operation {
        if method.isOptions { return .preflight }
        if case .service = resource, let operation = self.ofOtherAPI(method, target: target, headers: headers) {
            return operation
        }
        let copySource = headers.first("x-amz-copy-source")
        var route = Route(resource: resource.kind, method: method, subresource: try self.subresource(of: target))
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
        var found = self.find(route)
        if copySource != nil {
            route.variant = .copy
            found = self.find(route) ?? found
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
            try operation.check(item, method: method, subresources: self.subresources)
        }
        return operation
    }

    /// The operation of a request to STS or MinIO's admin API, whose handler authenticates it.
    func ofOtherAPI(_ method: HTTPMethod, target: RequestTarget, headers: [HeaderField]) -> S3Operation? {
        for index in self.otherAPIs.indices where self.otherAPIs[index].test(method, target, headers) {
            return self.otherAPIs[index].operation
        }
        return nil
    }

    /// The operation that replaces another one in a request with exactly these ``SnapshotHeaders``; nil if none does.
    func operation(replacing plain: S3Operation, withSnapshotHeaders names: Set<String>) -> S3Operation? {
        self.all.first { operation in
            guard case .snapshotHeaders(let sets) = operation.selector else { return false }
            return sets.contains(names) && self.find(operation.route) == plain
        }
    }

    private func find(_ route: Route) -> S3Operation? {
        if let slot = route.slot { return self.bySlot[slot] }
        return self.bySubresource[route.subresource]?.first {
            $0.route.resource == route.resource && $0.route.variant == route.variant && $0.route.method == route.method
        }
    }

    /// The parameter that selects the operation; nil if there is none.
    private func subresource(of target: RequestTarget) throws(S3Error) -> String? {
        guard !target.query.isEmpty else { return nil }
        let subresources = target.query.map(\.name).filter { self.subresources.contains($0) }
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
