package import HTTPServer
package import Logging
import NIOCore
import NIOHTTP1
package import ObjectStore
package import Runtime
package import S3Protocol
import StoreModel

/// S3 API on top of an object store: authenticates, authorizes, executes and logs requests.
///
/// The operations are methods of ``BucketOperations``, ``ObjectOperations``, ``CopyOperations``,
/// ``MultipartOperations`` and ``AccessControl``. Features add their operations to the ``OperationTable``.
package final class S3Service: HTTPResponder {
    /// Returns an error if the session from which a forwarded request came has been ended.
    package typealias SessionCheck = @Sendable () async -> S3Error?

    package let settings: S3Settings
    package let environment: Environment
    let authenticator: S3Authenticator
    package let accessControl: AccessControl
    let objects: ObjectOperations
    package let buckets: BucketOperations
    let copies: CopyOperations
    let multipart: MultipartOperations
    let snapshots: SnapshotRouter
    private let operations: OperationTable
    private let instruments: S3Instruments
    private let slots: RequestSlots
    /// Request slots of anonymous clients, counted per address; they use part of ``slots``.
    private let anonymousSlots: RequestSlots
    /// The same for the requests of STS and `mc admin`, whose handlers authenticate them.
    private let keyRequestSlots: RequestSlots
    let forms: PendingForms
    private let shedder = LoadShedder()
    private let dates = DateHeader()
    private let overload: OverloadLog
    private let logger: Logger
    private let requestLog: (any RequestLog)?

    /// Creates the service; if `requestLog` is nil, requests are logged to `logger`.
    package init(
        store: any ObjectStore,
        operations: OperationTable = OperationTable(),
        credentials: any Credentials,
        settings: S3Settings,
        environment: Environment,
        logger: Logger,
        requestLog: (any RequestLog)? = nil
    ) {
        self.settings = settings
        self.operations = operations
        self.environment = environment
        self.authenticator = S3Authenticator(
            credentials: credentials,
            region: settings.acceptsAnyRegion ? nil : settings.region,
            acceptsVersion2: settings.acceptsSignatureV2,
            domains: settings.domains,
            operations: operations
        )
        self.snapshots = SnapshotRouter(store: store, operations: operations)
        let accessControl = AccessControl(
            store: store,
            snapshots: self.snapshots,
            credentials: credentials,
            settings: settings
        )
        self.accessControl = accessControl
        self.objects = ObjectOperations(store: store, settings: settings, accessControl: accessControl)
        self.buckets = BucketOperations(
            store: store,
            settings: settings,
            credentials: credentials,
            accessControl: accessControl
        )
        self.copies = CopyOperations(store: store, settings: settings, accessControl: accessControl)
        self.multipart = MultipartOperations(
            store: store,
            settings: settings,
            credentials: credentials,
            accessControl: accessControl,
            threads: environment.threads
        )
        self.instruments = S3Instruments()
        self.slots = RequestSlots(count: settings.requestsMax)
        self.anonymousSlots = RequestSlots(count: max(1, settings.requestsMax * 3 / 4))
        self.keyRequestSlots = RequestSlots(count: max(1, settings.requestsMax * 3 / 4))
        self.forms = PendingForms(countMax: max(8, settings.requestsMax / 4))
        self.overload = OverloadLog(requestsMax: settings.requestsMax, logger: logger)
        self.logger = logger
        self.requestLog = requestLog
    }

    private var now: CalendarTime { self.environment.time.calendarTime }

    /// Entry point of every request: assigns the request id, and answers, counts and logs the request.
    ///
    /// All work for the request happens within this call, except background tasks. ``RequestContext`` adds the request
    /// id to the log lines written during that work.
    package func answer(_ exchange: HTTPExchange) async {
        await self.answer(exchange, checkSession: nil)
    }

    /// Answers a request; `checkSession` is called whenever that is authorized again.
    package func answer(_ exchange: HTTPExchange, checkSession: SessionCheck?) async {
        await self.answer(exchange, on: nil, checkSession: checkSession)
    }

    /// Answers a request that has arrived on `port`, or on the S3 port if that is nil.
    func answer(_ exchange: HTTPExchange, on port: AnonymousPort?, checkSession: SessionCheck?) async {
        guard let head = exchange.head else { return }
        let identity = ResponseIdentity(self.environment.random)
        let started = self.environment.time.now
        let record = RequestRecord(self.environment.time)
        let permissions = RequestPermissions(
            of: exchange,
            since: started,
            control: self.accessControl,
            time: self.environment.time,
            checkSession: checkSession
        )
        defer { permissions.end() }
        let inFlight = self.instruments.begin()
        defer { self.instruments.end() }
        self.overload.update(inFlight: inFlight)
        await RequestContext.$current.withValue(identity.context) {
            do throws(S3Error) {
                guard inFlight <= self.settings.requestsMax else { throw S3Error(.slowDown) }
                let request =
                    if port == nil {
                        try await self.read(head, exchange: exchange, record: record, permissions: permissions)
                    } else {
                        try self.anonymousRequest(head, exchange: exchange, record: record, permissions: permissions)
                    }
                try await self.answer(request, on: port, identity: identity, from: started)
            } catch {
                var response = self.response(error, on: port, identity: identity)
                // The bucket is not known yet; a page may read that its link has expired.
                let origin = port == nil ? head.headers.first(name: "origin") : nil
                response.headers.add(contentsOf: self.buckets.defaultOrigins.responseHeaders(origin: origin) ?? [:])
                await self.refuse(exchange, error: error, with: response, record: record)
            }
        }
        let duration = self.environment.time.now.elapsed(since: started)
        record.update { fields in
            self.shedder.record(fields, from: started)
            self.instruments.count(fields, duration: duration)
            self.log(fields, identity: identity, client: exchange.client, head: head, duration: duration)
        }
    }

    private static let noSlot = S3Error(
        .slowDown,
        "This user has too many requests in progress. Please reduce your request rate."
    )

    /// Answers a request if its user has a free slot.
    private func answer(
        _ request: GatewayRequest,
        on port: AnonymousPort?,
        identity: ResponseIdentity,
        from started: MonotonicInstant
    ) async throws(S3Error) {
        let share = self.shedder.share(at: started)
        self.overload.update(isSlow: share < .max)
        // All anonymous clients count as one user, since an attacker easily gets more addresses. Requests for keys
        // count as another one, so that public downloads starve no renewal.
        let isForKeys =
            request.sender.user == nil && port == nil
            && self.operations.ofOtherAPI(request.method, target: request.target, headers: request.headers) != nil
        // Within each of the two, the addresses share the slots as users do.
        let address = request.sender.user == nil ? request.exchange.client.limitKey : nil
        let addresses = isForKeys ? self.keyRequestSlots : self.anonymousSlots
        if let address, !addresses.take(for: address, atMost: share) { throw Self.noSlot }
        defer { address.map(addresses.release) }
        let user = request.sender.user?.id ?? (isForKeys ? "other APIs" : "")
        guard self.slots.take(for: user, atMost: address == nil ? share : .max) else { throw Self.noSlot }
        defer { self.slots.release(for: user) }
        if let port { return try await self.perform(request, on: port, identity: identity) }
        do throws(S3Error) {
            try await self.perform(request, identity: identity)
        } catch {
            var response = self.response(error, identity: identity)
            response.headers.add(contentsOf: await self.buckets.corsHeaders(request))
            if error.code == .accessDenied, case .bucket = request.resource {
                // SDKs find the region of a bucket by a request without a signature.
                response.headers.add(name: "x-amz-bucket-region", value: self.settings.region)
            }
            await self.refuse(request.exchange, error: error, with: response, record: request.record)
        }
    }

    package func refusal(of reason: HTTPConnectionError, from client: ClientAddress) -> HTTPResponse? {
        self.refusal(of: reason, from: client, on: nil)
    }

    func refusal(of reason: HTTPConnectionError, from client: ClientAddress, on port: AnonymousPort?) -> HTTPResponse? {
        let error: S3Error
        switch reason {
        case .malformed: error = S3Error(.badRequest, "The request is not well-formed HTTP.")
        case .headerTooLarge:
            let bytesMax = self.settings.limits.headerBytes
            error = S3Error(.requestHeaderSectionTooLarge, nil, [.init("MaxSizeAllowed", String(bytesMax))])
        case .textTooLong(let excess): error = S3Error(excess, code: .requestHeaderSectionTooLarge)
        case .headerTooSlow: error = S3Error(.requestTimeout)
        case .closed, .idle, .bodyTooSlow, .responseNotRead, .stopping: return nil
        }
        let identity = ResponseIdentity(self.environment.random)
        var fields = RequestRecord.Fields()
        fields.status = error.status
        fields.error = error.code.rawValue
        fields.cause = "\(reason)"
        self.log(fields, identity: identity, client: client)
        return self.response(error, on: port, identity: identity)
    }

    // MARK: Parsing and dispatch

    /// Returns the headers of a request whose host and length are unambiguous.
    static func checkedHeaders(of head: HTTPRequestHead, in exchange: HTTPExchange) throws(S3Error) -> [HeaderField] {
        let headers = [HeaderField](head.headers)
        let hostCount = headers.count(named: "host")
        guard hostCount <= 1, hostCount == 1 || head.version == .http1_0 else {
            throw S3Error(.badRequest, "A request must have exactly one Host header.")
        }
        guard !exchange.hasUnclearLength else {
            throw S3Error(.badRequest, "A request must have either Content-Length or Transfer-Encoding: chunked, once.")
        }
        return headers
    }

    private func read(
        _ head: HTTPRequestHead,
        exchange: HTTPExchange,
        record: RequestRecord,
        permissions: RequestPermissions
    ) async throws(S3Error) -> GatewayRequest {
        let headers = try Self.checkedHeaders(of: head, in: exchange)
        let target = try RequestTarget(parsing: head.uri)
        try MinIOExtensions.check(head.method, target: target, headers: headers)
        let received = self.now
        let isOfOtherAPI = self.operations.ofOtherAPI(head.method, target: target, headers: headers) != nil
        // Browsers send OPTIONS without credentials.
        let (sender, receivedBody): (Principal, ReceivedBody?) =
            head.method.isOptions || isOfOtherAPI
            ? (.anonymous(.unsigned), nil)
            : try await self.authenticator.authenticate(
                SignableRequest(method: head.method.rawValue, target: target, headers: headers, sentTarget: head.uri),
                exchange: exchange,
                time: self.environment.time,
                at: received
            )
        if receivedBody != nil { record.recordContentBegin() }
        if case .user(let verified, _) = sender {
            record.update { $0.accessKey = verified.accessKey }
        }
        let resource =
            isOfOtherAPI
            ? .service
            : try RequestResource(path: target.path, host: headers.first("host"), domains: self.settings.domains)
        record.update {
            $0.bucket = resource.bucket?.text
            $0.key = resource.key?.description
        }
        return GatewayRequest(
            method: head.method,
            target: target,
            headers: GatewayRequest.headers(headers, target: target, from: sender),
            resource: resource,
            sender: sender,
            exchange: exchange,
            record: record,
            permissions: permissions,
            received: received,
            region: self.settings.region,
            receivedBody: receivedBody,
            recognizesRetries: self.settings.recognizesRetries
        )
    }

    private func perform(_ request: GatewayRequest, identity: ResponseIdentity) async throws(S3Error) {
        var operation = try self.operations.route(
            request.method,
            to: request.resource,
            target: request.target,
            headers: request.headers
        )
        var resolved = request
        if request.mayConcernSnapshot {
            (operation, resolved) = try await self.snapshots.route(request, as: operation)
        }
        request.record.update {
            $0.operation = operation
            $0.isShort = operation.traits.contains(.short)
        }
        let request = try await request.permissions.authorize(resolved, as: operation)
        try RefusedHeaders.check(request.headers, of: operation)
        if !request.target.query.isEmpty { try RefusedHeaders.checkQuery(of: request) }
        let result: GatewayResponse
        do throws(S3Error) {
            func handle() async throws(S3Error) -> GatewayResponse {
                try await request.permissions.run(request) { request throws(S3Error) in
                    try await operation.handler(self, request, identity)
                }
            }
            switch request.method {
            case .GET, .HEAD: result = try await handle()
            default:
                guard !request.permissions.isAbandoned else { throw RequestPermissions.abandoned }
                result = try await request.eventSender.acting(handle)
            }
        } catch {
            guard error.code == .noSuchKey, operation.traits.contains(.refusesMarker) else { throw error }
            throw await self.objects.refusalOfMarker(request) ?? error
        }
        switch result {
        case .sent(let bytes, let error):
            request.record.update {
                $0.status = 200
                $0.bytesOut = bytes
                $0.error = error?.code.rawValue
                $0.cause = error?.cause
            }
        case .whole(var response):
            self.complete(&response, identity: identity)
            response.headers.add(contentsOf: await self.buckets.corsHeaders(request))
            await self.send(response, for: request)
        }
    }

    private func perform(_ request: GatewayRequest, on port: AnonymousPort, identity: ResponseIdentity)
        async throws(S3Error)
    {
        request.record.update {
            $0.operation = port.operation
            $0.isShort = true
        }
        guard case .whole(var response) = try await port.operation.handler(self, request, identity) else {
            preconditionFailure("The operation of an anonymous port does not send its response itself.")
        }
        self.complete(&response, identity: identity)
        await self.send(response, for: request)
    }

    // MARK: Sending

    private func send(_ response: HTTPResponse, for request: GatewayRequest) async {
        if case .stream = response.body {
            await self.download(response, for: request)
        } else {
            await self.send(response, on: request.exchange, record: request.record)
        }
    }

    /// Sends content, and resets the connection if the right to it ends meanwhile (rule AUTH-4).
    ///
    /// A timer drives the checks, since a slow reader may take minutes for one buffer.
    private func download(_ response: HTTPResponse, for request: GatewayRequest) async {
        let refusal = await withTaskGroup(of: S3Error?.self) { group in
            group.addTask {
                let refusal = await request.permissions.watchDownload()
                if refusal != nil, !Task.isCancelled { await request.exchange.reset() }
                return refusal
            }
            await self.send(response, on: request.exchange, record: request.record)
            group.cancelAll()
            return await group.next() ?? nil
        }
        guard let refusal else { return }
        request.record.update { if $0.error != nil { $0.cause = refusal.message } }
    }

    private func send(_ response: HTTPResponse, on exchange: HTTPExchange, record: RequestRecord) async {
        let now = self.environment.time.now
        record.update {
            $0.status = Int(response.status.code)
            $0.responseBegin = now
        }
        do {
            let bytes = try await exchange.send(response)
            record.update { $0.bytesOut = bytes }
        } catch {
            // The connection has been reset: the client gets no other error.
            record.update {
                $0.error = "ConnectionReset"
                $0.cause = "\(error)"
            }
        }
    }

    private func refuse(_ exchange: HTTPExchange, error: S3Error, with response: HTTPResponse, record: RequestRecord)
        async
    {
        record.update {
            $0.error = error.code.rawValue
            $0.cause = error.cause
        }
        await self.send(response, on: exchange, record: record)
    }

    private func response(_ error: S3Error, on port: AnonymousPort? = nil, identity: ResponseIdentity) -> HTTPResponse {
        var response = HTTPResponse(HTTPResponseStatus(statusCode: error.status))
        if let port {
            response = port.errorPage(error, identity.requestID)
        } else if error.code != .notModified {
            response.headers.add(name: "Content-Type", value: "application/xml")
            response.body = .bytes(
                ByteBuffer(bytes: error.document(requestID: identity.requestID, hostID: identity.hostID))
            )
        }
        for header in error.headers {
            response.headers.add(name: header.name, value: header.value)
        }
        if error.isOverload {
            // The retry delay is sent in seconds for all clients, and in milliseconds for the AWS SDKs, which since
            // 2026 retry after 50 ms by default.
            response.headers.add(name: "Retry-After", value: "1")
            response.headers.add(name: "x-amz-retry-after", value: "1000")
        }
        self.complete(&response, identity: identity)
        return response
    }

    /// Adds the headers that all responses have.
    private func complete(_ response: inout HTTPResponse, identity: ResponseIdentity) {
        let date = self.dates.text(at: self.now)
        identity.addHeaders(to: &response.headers, server: self.settings.serverName, date: date)
    }

    /// Writes the log line of a request; `head` is nil if no request head could be parsed.
    private func log(
        _ fields: RequestRecord.Fields,
        identity: ResponseIdentity,
        client: ClientAddress,
        head: HTTPRequestHead? = nil,
        duration: Duration = .zero
    ) {
        func write(to line: inout some LogFields) {
            fields.write(
                to: &line,
                requestID: identity.requestID,
                milliseconds: duration.wholeMicroseconds / 1_000,
                remote: client.text,
                userAgent: head?.headers.first(name: "user-agent")
            )
        }
        if let log = self.requestLog {
            var line = log.beginLine()
            write(to: &line)
            log.write(line)
        } else if self.logger.logLevel <= .info {
            var metadata = Logger.Metadata()
            write(to: &metadata)
            self.logger.info("request", metadata: metadata)
        }
    }
}
