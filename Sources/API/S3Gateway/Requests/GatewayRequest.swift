package import HTTPServer
import NIOCore
package import NIOHTTP1
package import ObjectStore
package import S3Protocol
package import StoreModel

/// A parsed request with its sender.
///
/// An immutable class: each `async` call would copy a struct, and retain all of its references.
package final class GatewayRequest: Sendable {
    package let method: HTTPMethod
    package let target: RequestTarget
    package let headers: [HeaderField]
    let resource: RequestResource
    package let sender: Principal
    package let exchange: HTTPExchange
    package let record: RequestRecord
    let permissions: RequestPermissions
    package let received: CalendarTime
    /// When the request was authorized again; nil if it has not waited.
    let renewed: CalendarTime?
    /// The body if it was needed to verify the signature.
    let receivedBody: ReceivedBody?
    /// The bucket's access control; nil for the root user, and for requests without a bucket.
    package let access: BucketAccess?
    /// Until the request is authorized, only the root user may do anything.
    let authorization: Authorization
    /// Whether it is a POST form, whose fields are the headers.
    let isForm: Bool
    /// See ``S3Settings/recognizesRetries``.
    let recognizesRetries: Bool
    /// See ``S3Settings/region``.
    let region: String
    /// The snapshot that the request reads; ``resource`` then names the bucket that has it.
    let snapshot: ReadSnapshot?

    init(
        method: HTTPMethod,
        target: RequestTarget,
        headers: [HeaderField],
        resource: RequestResource,
        sender: Principal,
        exchange: HTTPExchange,
        record: RequestRecord,
        permissions: RequestPermissions,
        received: CalendarTime,
        renewed: CalendarTime? = nil,
        region: String,
        receivedBody: ReceivedBody? = nil,
        access: BucketAccess? = nil,
        authorization: Authorization? = nil,
        isForm: Bool = false,
        recognizesRetries: Bool = false,
        snapshot: ReadSnapshot? = nil
    ) {
        self.snapshot = snapshot
        self.method = method
        self.target = target
        self.headers = headers
        self.resource = resource
        self.sender = sender
        self.exchange = exchange
        self.record = record
        self.permissions = permissions
        self.received = received
        self.renewed = renewed
        self.region = region
        self.receivedBody = receivedBody
        self.access = access
        self.authorization = authorization ?? (Authorizer.isUnrestricted(sender.user) ? .unrestricted : .none)
        self.isForm = isForm
        self.recognizesRetries = recognizesRetries
    }

    /// Returns a copy of the request with the result of its authorization.
    func with(_ authorization: Authorization, access: BucketAccess?) -> GatewayRequest {
        self.copy(sender: self.sender, renewed: self.renewed, authorization: authorization, access: access)
    }

    /// Returns a copy without the authorization, for a new one at the present time.
    func renewed(as sender: Principal) -> GatewayRequest {
        self.copy(sender: sender, renewed: self.now, authorization: nil, access: nil)
    }

    private func copy(
        sender: Principal,
        renewed: CalendarTime?,
        authorization: Authorization?,
        access: BucketAccess?
    ) -> GatewayRequest {
        GatewayRequest(
            method: self.method,
            target: self.target,
            headers: self.headers,
            resource: self.resource,
            sender: sender,
            exchange: self.exchange,
            record: self.record,
            permissions: self.permissions,
            received: self.received,
            renewed: renewed,
            region: self.region,
            receivedBody: self.receivedBody,
            access: access,
            authorization: authorization,
            isForm: self.isForm,
            recognizesRetries: self.recognizesRetries,
            snapshot: self.snapshot
        )
    }

    /// - Precondition: the request names an object.
    var object: ObjectName {
        guard case .object(let bucket, let key) = self.resource else {
            preconditionFailure("The request names no object.")
        }
        return ObjectName(self.reference(to: bucket), key, snapshot: self.snapshot?.generation)
    }

    /// - Precondition: the request names a bucket or an object.
    package var bucket: BucketName {
        guard let bucket = self.resource.bucket else {
            preconditionFailure("The request names no bucket.")
        }
        return bucket
    }

    /// The bucket for which the request was authorized, as the store needs it.
    package var authorizedBucket: BucketReference { self.reference(to: self.bucket) }

    /// The same for any bucket that the request has read, such as the source of a copy.
    package func reference(to bucket: BucketName) -> BucketReference {
        var reference = self.permissions.reference(to: bucket, for: self.sender.user)
        if self.access?.isReplicating == true { reference.ticket = self.replicaTicket }
        return reference
    }

    /// The current time; the request arrived at ``received``.
    var now: CalendarTime { self.record.time.calendarTime }

    /// The body, verified against everything that the request declares of it.
    ///
    /// A body longer than `bytesMax` is rejected, and one without a length unless it `isOptional`. `checks` nil takes
    /// the checks from the headers. With `ignoresChecksums` the `x-amz-checksum-…` headers describe something else.
    func body(
        bytesMax: UInt64,
        checks: BodyChecks? = nil,
        ignoresChecksums: Bool = false,
        isOptional: Bool = false
    ) throws(S3Error) -> CheckedBody {
        var headers = self.headers
        if ignoresChecksums {
            headers.removeAll {
                $0.name.hasPrefix(BodyChecks.prefix) || $0.name == BodyChecks.declaration
            }
        }
        let checks = if let checks { checks } else { try BodyChecks(headers) }
        let raw: any BodySource = if let received = self.receivedBody { received } else { self.exchange.body }
        return try CheckedBody(
            raw,
            checks,
            headers: headers,
            sender: self.sender,
            bytesMax: bytesMax,
            isOptional: isOptional,
            record: self.record,
            permissions: self.permissions
        )
    }

    /// Reads a small body completely; empty if the request has none.
    ///
    /// - Precondition: the handler has changed nothing yet, since a late body starts it again.
    package func wholeBody(bytesMax: Int, ignoresChecksums: Bool = false) async throws(S3Error) -> [UInt8] {
        try await self.permissions.document(of: self) { () throws(S3Error) in
            try await self.readBody(bytesMax: bytesMax, ignoresChecksums: ignoresChecksums)
        }
    }

    private func readBody(bytesMax: Int, ignoresChecksums: Bool) async throws(S3Error) -> [UInt8] {
        let body = try self.body(bytesMax: UInt64(bytesMax), ignoresChecksums: ignoresChecksums, isOptional: true)
        let bytes = try await Self.collect(bytesMax: bytesMax) { try await body.next() }
        if case .user(let verified, _) = self.sender, verified.excludesBody, !bytes.isEmpty {
            // An eavesdropper could have added a list of keys, or a policy.
            throw S3Error(
                .signatureDoesNotMatch,
                "The signature does not cover the body. With curl, send the body with --data-binary."
            )
        }
        return bytes
    }

    /// Joins the parts of a body that has at most `bytesMax` bytes.
    static func collect(bytesMax: Int, next: () async throws -> ByteBuffer?) async throws(S3Error) -> [UInt8] {
        var bytes: [UInt8] = []
        do {
            while let part = try await next() {
                bytes += part.readableBytesView
                guard bytes.count <= bytesMax else { throw S3Error.tooLong(bytesMax: bytesMax) }
            }
        } catch { throw S3Error(bodyFailure: error) }
        return bytes
    }

    /// The URL under which the client reaches a path of this server.
    ///
    /// Any sender can set `X-Forwarded-Proto`, so `https` in it counts here only, and never for policies.
    func url(of path: String) -> String {
        guard let host = self.headers.first("host") else { return path }
        let forwarded = self.headers.first("x-forwarded-proto")?.prefix { $0 != "," && $0 != " " }.lowercased()
        return "\(forwarded == "https" ? "https" : self.exchange.scheme)://\(host)\(path)"
    }

    /// The version id in the request; nil for the current version.
    func version() throws(S3Error) -> VersionName? {
        try self.target["versionId"].map { text throws(S3Error) in
            try VersionName(parameter: text)
        }
    }
}

extension GatewayRequest {
    /// Lets a long operation go on under new rules, if `recheck` finds that its decisions still hold under them.
    ///
    /// Without this call any new rule refuses the request, and the client sends it again.
    package func onRenewal(
        _ recheck: @escaping @Sendable (GatewayRequest, _ hasNewRules: Bool) async throws(S3Error) -> Void
    ) {
        self.permissions.onRenewal(recheck)
    }

    /// Authorizes the request again if its authorization has expired; a handler calls this before a change that does
    /// not go through a `BucketReference`.
    package func confirmPermissions() async throws(ClusterError) { try await self.permissions.confirm() }
}
