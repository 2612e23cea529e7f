package import NIOHTTP1
package import S3Protocol
package import StoreModel

/// An S3 operation: its route, its permissions and its handler.
///
/// Each operation is one value in an ``OperationTable``, and is equal only to itself. All other operations are rejected
/// by name: a client must never take the response of another operation for the one it requested. Recipe:
/// CONTRIBUTING.md, "An S3 operation".
package final class S3Operation: Hashable, Sendable {
    package typealias Handler =
        @Sendable (S3Service, GatewayRequest, ResponseIdentity) async throws(S3Error) -> GatewayResponse

    /// The requests that select an operation.
    package struct Route: Sendable {
        enum Resource: Int, Sendable { case service, bucket, object }

        /// Distinguishes operations that have the same method and subresource.
        package enum Variant: Int, Sendable {
            case plain
            /// The request has the header `x-amz-copy-source`.
            case copy
            /// The request has the parameter `list-type=2`.
            case listV2
        }

        let resource: Resource
        let method: HTTPMethod
        /// The query parameter that selects the operation; nil if there is none.
        var subresource: String?
        var variant = Variant.plain

        package static func service(_ method: HTTPMethod, _ subresource: String? = nil) -> Route {
            Route(resource: .service, method: method, subresource: subresource)
        }

        package static func bucket(_ method: HTTPMethod, _ subresource: String? = nil, as variant: Variant = .plain)
            -> Route
        {
            Route(resource: .bucket, method: method, subresource: subresource, variant: variant)
        }

        static func object(_ method: HTTPMethod, _ subresource: String? = nil, as variant: Variant = .plain) -> Route {
            Route(resource: .object, method: method, subresource: subresource, variant: variant)
        }
    }

    /// How a request selects an operation, in addition to its ``Route``.
    package enum Selector: Sendable {
        package typealias Test = @Sendable (HTTPMethod, borrowing RequestTarget, borrowing [HeaderField]) -> Bool

        case route
        /// The request has exactly one of these sets of ``SnapshotHeaders``; without them it selects another operation.
        case snapshotHeaders([Set<String>])
        /// The request is for another API on the S3 port, such as STS, and passes this test.
        ///
        /// The gateway does not authenticate such a request: the handler has to.
        case otherAPI(Test)
    }

    /// The ACL, or the set of users, that allows an operation where no policy decides.
    package enum Authority: Hashable, Sendable {
        case allUsers
        /// All users with a valid signature.
        case authenticatedUsers
        /// Users with this permission in the bucket's ACL.
        case bucket(Permission)
        /// The bucket's owner.
        case bucketOwner
        /// Users with this permission in the object's ACL.
        case object(Permission)
    }

    /// What an operation does to the object that its path names.
    ///
    /// This decides which conditional headers the operation has, and what policies see of them.
    package enum Effect: Sendable {
        /// It neither creates nor deletes that object.
        case none
        case createsObject
        /// It creates the object from another one, which it deletes.
        case renamesObject
        /// It opens a multipart upload, or adds a part to one.
        case preparesObject
        case deletesObject
    }

    package struct Traits: OptionSet, Sendable {
        package let rawValue: UInt8

        package init(rawValue: UInt8) { self.rawValue = rawValue }

        /// The response is prompt unless the node is overloaded: the operation reads or writes one object or part.
        static let short = Traits(rawValue: 1 << 0)
        /// Headers give the new object its ACL, its tags and its lock.
        static let setsAccessAndTags = Traits(rawValue: 1 << 3)
        /// The handler authorizes the request, because that needs its body or its upload.
        package static let authorizedByHandler = Traits(rawValue: 1 << 4)
        /// If the key's newest version is a delete marker, the answer is 405 instead of 404.
        static let refusesMarker = Traits(rawValue: 1 << 5)
        /// The operation creates, lists or deletes snapshots, which no bucket policy can allow.
        package static let managesSnapshots = Traits(rawValue: 1 << 6)
        /// The operation keeps the encryption and the lock of its source, and so refuses the headers that set them.
        package static let keepsAttributes = Traits(rawValue: 1 << 1)
    }

    /// The name in logs and metrics.
    let name: String
    let route: Route
    let selector: Selector
    /// The query parameters that the operation supports, besides its subresource.
    let parameters: Set<String>
    /// Who may perform the operation where no policy decides.
    let authority: Authority
    let effect: Effect
    let traits: Traits
    let handler: Handler
    private let action: String
    private let versionAction: String?

    /// `action` names the operation in policies; `versionAction` does so if the request names a version, and allows the
    /// parameter `versionId`.
    ///
    /// Source: S3 User Guide, "Actions, resources, and condition keys" and "Mapping of ACL permissions and access
    /// policy permissions".
    package init(
        _ name: String,
        route: Route,
        selector: Selector = .route,
        parameters: Set<String> = [],
        action: String,
        versionAction: String? = nil,
        authority: Authority,
        effect: Effect,
        traits: Traits = [],
        handler: @escaping Handler
    ) {
        self.name = name
        self.route = route
        self.selector = selector
        self.parameters = versionAction == nil ? parameters : parameters.union(["versionId"])
        self.action = action
        self.versionAction = versionAction
        self.authority = authority
        self.effect = effect
        self.traits = traits
        self.handler = handler
    }

    /// Whether the operation creates an object, or prepares one.
    var writesObject: Bool { self.effect != .none && self.effect != .deletesObject }

    /// Whether the operation adds a part to an upload, or completes one.
    var continuesUpload: Bool { self.writesObject && self.route.subresource == "uploadId" }

    /// The operation's action in policies.
    func action(hasVersion: Bool) -> String {
        hasVersion ? self.versionAction ?? self.action : self.action
    }

    /// Further actions that the request includes, and for which a policy may deny it.
    ///
    /// S3 also requires some of them to be allowed, which its own example policies do not. Source: S3 API Reference,
    /// "PutObject" and "GetObjectAttributes": "Permissions".
    func furtherActions(_ request: GatewayRequest, hasVersion: Bool) -> [String] {
        if self == .getObjectAttributes { return [Self.getObject.action(hasVersion: hasVersion)] }
        guard self.traits.contains(.setsAccessAndTags) else { return [] }
        let names = request.headers.map(\.name)
        let hasACL = names.contains { $0 == "x-amz-acl" || $0.hasPrefix("x-amz-grant-") }
        let hasTags = names.contains("x-amz-tagging") && request.inheritance(of: self).isEmpty
        return (hasACL ? ["s3:PutObjectAcl"] : []) + (hasTags ? ["s3:PutObjectTagging"] : [])
    }

    /// The name in logs and metrics, also of a request that was not parsed.
    static func name(of operation: S3Operation?) -> String { operation?.name ?? "Unknown" }

    package static func == (left: S3Operation, right: S3Operation) -> Bool { left === right }

    package func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(self)) }
}
