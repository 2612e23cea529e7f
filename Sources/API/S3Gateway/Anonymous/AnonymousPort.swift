package import HTTPServer
import NIOHTTP1
import ObjectStore
import Runtime
package import S3Protocol
package import StoreModel

/// A further port of the gateway, on which a feature answers requests that have no sender.
///
/// The gateway counts these requests as anonymous ones of the S3 port: the same slots, log and metrics apply. It
/// removes the query and all headers of S3 first, so that neither a handler nor a policy can depend on them.
package struct AnonymousPort: Sendable {
    /// The headers that a request keeps: those with which a browser reads, and those that policies know of it.
    fileprivate static let headers: Set<String> = [
        "access-control-request-headers", "access-control-request-method", "host", "if-match", "if-modified-since",
        "if-none-match", "if-range", "if-unmodified-since", "origin", "range", "referer", "user-agent",
        "x-forwarded-proto",
    ]

    let operation: S3Operation
    let errorPage: @Sendable (S3Error, _ requestID: String) -> HTTPResponse

    /// - Parameters:
    ///   - name: The name of all requests of the port in logs and metrics.
    ///   - errorPage: Returns the response for an error; the gateway adds the error's headers.
    ///   - respond: Answers a request of any method. It reads objects through ``AnonymousRead``.
    package init(
        _ name: String,
        errorPage: @escaping @Sendable (S3Error, _ requestID: String) -> HTTPResponse,
        respond: @escaping @Sendable (S3Service, GatewayRequest) async throws(S3Error) -> HTTPResponse
    ) {
        self.errorPage = errorPage
        self.operation = S3Operation(name, route: .service(.GET), action: "", authority: .allUsers, effect: .none) {
            gateway,
            request,
            _ throws(S3Error) in .whole(try await respond(gateway, request))
        }
    }
}

/// Passes the requests of an ``AnonymousPort`` to the gateway.
struct AnonymousResponder: HTTPResponder {
    let port: AnonymousPort
    let service: S3Service

    func answer(_ exchange: HTTPExchange) async {
        await self.service.answer(exchange, on: self.port, checkSession: nil)
    }

    func refusal(of error: HTTPConnectionError, from client: ClientAddress) -> HTTPResponse? {
        self.service.refusal(of: error, from: client, on: self.port)
    }
}

extension S3Service {
    /// Parses a request of an ``AnonymousPort``; it names no bucket yet.
    func anonymousRequest(
        _ head: HTTPRequestHead,
        exchange: HTTPExchange,
        record: RequestRecord,
        permissions: RequestPermissions
    ) throws(S3Error) -> GatewayRequest {
        let headers = try Self.checkedHeaders(of: head, in: exchange)
        let path = String(decoding: head.uri.utf8.prefix { $0 != UInt8(ascii: "?") }, as: UTF8.self)
        return GatewayRequest(
            method: head.method,
            target: try RequestTarget(parsing: path),
            headers: headers.filter { AnonymousPort.headers.contains($0.name) },
            resource: .service,
            sender: .anonymous(.unsigned),
            exchange: exchange,
            record: record,
            permissions: permissions,
            received: self.environment.time.calendarTime,
            region: self.settings.region
        )
    }
}

extension GatewayRequest {
    /// Returns the same request of an ``AnonymousPort`` for a bucket that it has read, or for a key in that bucket.
    ///
    /// The request stays in that bucket from then on (rule AUTH-1). It is not authorized yet.
    ///
    /// - Throws: `NoSuchBucket` if the request has read another bucket of that name before.
    package func addressing(_ key: ObjectKey?, in access: BucketAccess) throws(S3Error) -> GatewayRequest {
        assert(self.sender.user == nil, "Only the request of an anonymous port gets its bucket from a feature.")
        let bucket = access.bucket
        guard self.permissions.pin(bucket.id, as: bucket.name) else { throw S3Error(.noSuchBucket) }
        return GatewayRequest(
            method: self.method,
            target: self.target,
            headers: self.headers,
            resource: key.map { .object(bucket.name, $0) } ?? .bucket(bucket.name),
            sender: self.sender,
            exchange: self.exchange,
            record: self.record,
            permissions: self.permissions,
            received: self.received,
            region: self.region,
            access: access
        )
    }

    /// Names the bucket and the key of a request of an ``AnonymousPort`` in its log line.
    package func log(bucket: BucketName, key: ObjectKey?) {
        self.record.update {
            $0.bucket = bucket.text
            $0.key = key?.description
        }
    }
}
