import Cryptography
import NIOCore
package import OutgoingHTTP
package import Runtime
package import S3Protocol

/// The client of one S3 endpoint, for commands and for nodes.
///
/// It signs path-style requests, has the rules that real stores need, and bounds their answers. Only a ``patient``
/// client retries. Those rules: docs/reference/import.md, "Sources".
package struct S3Client: Sendable {
    /// The longest XML document that is accepted, in bytes.
    ///
    /// A list of 1,000 keys in which every byte is escaped takes half as much.
    package static let documentBytesMax = 8 << 20

    /// How long one request of a ``patient`` client may pause in all; an administrator waits for its answer.
    private static let patience = Duration.seconds(10)

    package var http: HTTPEndpoint
    /// Headers that are added to every request.
    package var headers: [HeaderField] = []
    /// Whether a request fails if its bytes only trickle; a node has no user who could interrupt it.
    package var demandsProgress = false
    package let time: any TimeSource
    /// Takes the place of ``http`` in tests.
    var transport: (any S3Transport)?
    private let signer: RequestSigner
    private let userAgent: String
    private var isPatient = false

    /// Creates a client; servers reject a `time` that is off by 15 minutes.
    package init(_ http: HTTPEndpoint, signer: RequestSigner, userAgent: String, time: any TimeSource) {
        self.http = http
        self.signer = signer
        self.userAgent = userAgent
        self.time = time
    }

    package var origin: HTTPOrigin { self.http.origin }

    /// This client, but it repeats a request when the store asks for fewer, unless the request's body is a stream.
    ///
    /// It is for single requests whose caller has no pauses of its own.
    package var patient: S3Client {
        var client = self
        client.isPatient = true
        return client
    }

    /// Sends a request whose response fits into memory.
    ///
    /// - Throws: ``S3Failure`` for an error of the store, also in a response with the status 200; `HTTPFailure`.
    @discardableResult
    package func send(_ request: S3Request) async throws -> S3Response {
        let stream = try await self.open(request)
        guard stream.isSuccess else { throw await stream.failure() }
        var body = try await stream.bytes(upTo: Self.documentBytesMax, awaitingResult: request.hasLateResult)
        if request.hasLateResult { body.trimPrefix { $0 <= UInt8(ascii: " ") } }
        if let failure = S3Failure(status: stream.status, body: body) { throw failure }
        return S3Response(status: stream.status, fields: stream.headers, body: body)
    }

    /// Sends a request, and returns when the head of its response has arrived, whatever its status.
    ///
    /// - Throws: `HTTPFailure`, or the error of the request's body.
    package func open(_ request: S3Request) async throws -> S3Stream {
        let first = try await self.exchangeUntilAdmitted(request)
        guard request.readsObject, first.isSuccess, !first.hasStoredBytes else { return first }
        // Google and R2 unpack an object with `Content-Encoding: gzip` unless this header is sent. It is not sent at
        // once, since R2 then compresses other objects.
        let second = try await self.exchange(request, unsigned: [HeaderField("accept-encoding", "gzip")])
        return second.hasStoredBytes ? second : first
    }

    private func exchangeUntilAdmitted(_ request: S3Request) async throws -> S3Stream {
        if case .content = request.body { return try await self.exchange(request) }
        var waited = Duration.zero
        while true {
            let response = try await self.exchange(request)
            guard self.isPatient, [429, 503].contains(response.status) else { return response }
            let failure = await response.failure()
            // The answer to a HEAD has no code that would tell `SlowDown` from an outage.
            let asked = failure.slowDown ?? (request.method == .head ? .zero : nil)
            guard let pause = asked.map({ max($0, waited, .seconds(1)) }), waited + pause <= Self.patience,
                !Task.isCancelled
            else { return response.failing(with: failure) }
            await self.time.sleep(for: pause)
            waited += pause
        }
    }

    /// `unsigned` are headers that proxies rewrite.
    private func exchange(_ request: S3Request, unsigned: [HeaderField] = []) async throws -> S3Stream {
        var headers = request.headers + self.headers + [HeaderField("host", self.http.authority)]
        let payload: PayloadHash
        switch request.body {
        case nil: payload = .empty
        case .content(_, let sha256, _): payload = sha256.map { .sha256($0) } ?? .unsigned
        case .document(let bytes):
            payload = .sha256(Digest.sha256(of: bytes))
            headers.append(HeaderField("content-md5", Base64.text(Digest.md5(of: bytes))))
        }
        var signed = request
        signed.headers =
            self.signer.signed(
                method: request.method.rawValue,
                target: request.target,
                headers: headers,
                payload: payload,
                at: CalendarTime(seconds: Int64(self.time.wallMicroseconds / 1_000_000))
            ) + unsigned + [HeaderField("user-agent", self.userAgent)]
        var stream = try await (self.transport ?? self.http).exchange(signed, demandingProgress: self.demandsProgress)
        if self.demandsProgress { stream.demandProgress(by: self.time) }
        return stream
    }
}
