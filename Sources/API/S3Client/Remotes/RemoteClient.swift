import Cryptography
import NIOCore
package import ObjectStore
import OutgoingHTTP
package import Runtime
package import S3Protocol
import StoreModel

/// Signs the requests to another store, and treats the store's answers as hostile input.
///
/// Requests are path-style. Only replication sends requests that write. The answers of real stores are described in
/// docs/reference/import.md, "Sources".
package final class RemoteClient: Sendable {
    /// The longest XML document that is accepted, in bytes.
    ///
    /// A list of 1,000 keys in which every byte is escaped takes half as much.
    package static let documentBytesMax = 8 << 20

    /// An error response of the other store.
    package struct Refusal {
        let status: Int
        package let isTransient: Bool
        let fields: XMLNode?

        package init(status: Int, isTransient: Bool, fields: XMLNode?) {
            self.status = status
            self.isTransient = isTransient
            self.fields = fields
        }

        package var code: String { self.fields?["Code"] ?? "" }

        /// Whether the error is MinIO's way to say that no key can have the requested name or prefix.
        package var isForName: Bool {
            self.status == 400 && ["XMinioInvalidObjectName", "XMinioInvalidResourceName"].contains(self.code)
        }

        /// Whether the error says that an import's request has reached the importing cluster itself, not the source.
        package var isFromTarget: Bool { self.code == S3Error.Code.importFromItself.rawValue }

        package var error: RemoteError {
            let message = self.fields?["Message"] ?? ""
            if self.code == "XMinioBackendDown" {
                var outage = RemoteError(.sourceUnavailable, "\(self.status) \(self.code) \(message)")
                outage.isOfTier = true
                return outage
            }
            // A 404 without an S3 error code counts as transient: it comes from a proxy in front of the store, and the
            // store behind the proxy may only be restarting.
            let isTransient =
                self.isTransient || self.status == 404 && self.code.isEmpty || self.code == "RequestTimeout"
            if self.isForName { return RemoteError(.notAtSource, "400 \(self.code) \(message)") }
            let problem: JobProblem =
                if isTransient { .sourceUnavailable } else if self.code == "InvalidObjectState" {
                    .archived
                } else if self.status == 400, message.lowercased().contains("encrypt") {
                    .needsCustomerKey
                } else { self.status < 400 ? .sourceInvalid : .sourceDenied }
            return RemoteError(problem, "\(self.status) \(self.code) \(message)")
        }
    }

    private let signer: RequestSigner
    /// Headers that are added to every request.
    private let headers: [HeaderField]
    private let transport: any RemoteTransport
    package let time: any TimeSource

    init(
        _ remote: RemoteRecord,
        at url: ServerURL,
        transport: any RemoteTransport,
        time: any TimeSource,
        target: ImportTarget? = nil
    ) {
        self.signer = RequestSigner(
            accessKey: remote.accessKey,
            secret: SecretKey(remote.secret.revealed),
            region: remote.region
        )
        self.headers =
            [HeaderField("host", url.authority)] + (target.map { [HeaderField(ImportTarget.header, "\($0)")] } ?? [])
        self.transport = transport
        self.time = time
    }

    /// Whether a name is safe as the bucket in a request's path.
    ///
    /// The check is looser than S3's rules, since other stores allow more names.
    package static func isBucketName(_ name: String) -> Bool {
        name.utf8.count <= Upstream.bucketBytes && name.wholeMatch(of: /[A-Za-z0-9][A-Za-z0-9._-]*/) != nil
    }

    /// Sends a request to check that the store accepts the access key.
    ///
    /// - Returns: the region that the store demands instead; nil if the store accepts the signature.
    package func check() async throws(RemoteError) -> String? {
        let response = try await self.send(.get, "/")
        guard response.status != 200 else {
            _ = try await self.document(named: "ListAllMyBucketsResult", in: response)
            return nil
        }
        let refusal = await self.refusal(in: response)
        if refusal.code == "AuthorizationHeaderMalformed", let region = refusal.fields?["Region"] {
            return region
        }
        // AccessDenied counts as success, because a valid key gets this error if it may use only certain buckets and
        // may not list all of them. The exception is a message that begins with "Forbidden", which is how Garage
        // reports a wrong secret key.
        guard refusal.code == "AccessDenied", refusal.fields?["Message"]?.hasPrefix("Forbidden") != true else {
            throw refusal.error
        }
        return nil
    }

    /// The names of the buckets that the key may list.
    ///
    /// - Throws: `RemoteError`.
    package func buckets() async throws -> [String] {
        let document = try await self.document(named: "ListAllMyBucketsResult", in: try await self.send(.get, "/"))
        let names = document.all("Buckets").flatMap(\.children).map { $0["Name"] ?? "" }
        guard names.allSatisfy(Self.isBucketName), (document["ContinuationToken"] ?? "").isEmpty else {
            throw RemoteError(.sourceInvalid, "its list of buckets is invalid or incomplete")
        }
        return names
    }

    /// Downloads MinIO's export of users and policies, a ZIP file that has all secrets in clear text.
    package func identityExport() async throws(RemoteError) -> [UInt8] {
        try await self.content(of: try await self.send(.get, "/minio/admin/v3/export-iam"))
    }

    /// Asks MinIO about a service account; the answer is encrypted with the secret key.
    ///
    /// - Returns: nil if MinIO refuses the question.
    /// - Throws: if MinIO is unavailable, so that a later attempt may get the answer.
    package func serviceAccount(_ id: String) async throws(RemoteError) -> [UInt8]? {
        let response = try await self.send(.get, "/minio/admin/v3/info-service-account", query: [("accessKey", id)])
        guard response.status != 200 else { return try await self.content(of: response, bytesMax: 1 << 20) }
        let error = await self.refusal(in: response).error
        guard error.problem != .sourceUnavailable else { throw error }
        return nil
    }

    /// Sends a request; parameters without a value are left out.
    package func send(
        _ method: RemoteRequest.Method,
        _ path: String,
        query: [(String, String?)] = [],
        headers: [HeaderField] = [],
        body: RemoteRequest.Body? = nil
    ) async throws(RemoteError) -> RemoteResponse {
        let target = RequestTarget(
            path: Array(path.utf8),
            query: query.compactMap { name, value in value.map { .init(name: name, value: $0) } }
        )
        var payload = body == nil ? PayloadHash.empty : .unsigned
        var headers = headers
        if case .document(let bytes) = body {
            payload = .sha256(Digest.sha256(of: bytes))
            headers.append(HeaderField("content-md5", Base64.text(Digest.md5(of: bytes))))
        }
        let signed = self.signer.signed(
            method: method.rawValue,
            target: target,
            headers: headers + self.headers,
            payload: payload,
            at: CalendarTime(seconds: Int64(self.time.wallMicroseconds / 1_000_000))
        )
        do {
            return try await self.transport.send(
                RemoteRequest(method: method, target: target, headers: signed, body: body)
            )
        } catch { throw RemoteError(.sourceUnavailable, "\(error)") }
    }

    package func refusal(in response: RemoteResponse) async -> Refusal {
        let root = try? XMLNode(parsing: await self.body(of: response, bytesMax: 64 << 10), limits: .remote)
        return Refusal(
            status: response.status,
            isTransient: response.isTransientError,
            fields: root?.name == "Error" ? root : nil
        )
    }

    /// The whole body of a successful response.
    package func content(of response: RemoteResponse, bytesMax: Int = documentBytesMax) async throws(RemoteError)
        -> [UInt8]
    {
        guard response.status == 200 else { throw await self.refusal(in: response).error }
        return try await self.body(of: response, bytesMax: bytesMax)
    }

    /// Parses the body of a successful response as XML, and throws unless its root element is called `name`.
    ///
    /// A store ignores query parameters that it does not know, so it may answer an unsupported request with status 200
    /// and the document of a different operation.
    package func document(named name: String, in response: RemoteResponse) async throws(RemoteError) -> XMLNode {
        let bytes = try await self.content(of: response)
        guard let root = try? XMLNode(parsing: bytes, limits: .remote), root.name.lowercased() == name.lowercased()
        else {
            throw RemoteError(.sourceInvalid, "its answer is no \(name)")
        }
        return root
    }

    package func body(of response: RemoteResponse, bytesMax: Int) async throws(RemoteError) -> [UInt8] {
        var bytes: [UInt8] = []
        var reader = ResponseReader(response, time: self.time)
        while let part = try await reader.next() {
            guard bytes.count + part.readableBytes <= bytesMax else {
                throw RemoteError(.sourceInvalid, "its answer has more than \(bytesMax) bytes")
            }
            bytes += part.readableBytesView
        }
        return bytes
    }
}

/// Reads the body of a response, and fails if the body only trickles in: each minute of waiting has to bring 64 KiB.
struct ResponseReader: Sendable {
    private static let window = (time: Duration.seconds(60), bytes: 64 << 10)

    private let response: RemoteResponse
    private let time: any TimeSource
    private var waited = Duration.zero
    private var bytes = 0

    init(_ response: RemoteResponse, time: any TimeSource) {
        self.response = response
        self.time = time
    }

    mutating func next() async throws(RemoteError) -> ByteBuffer? {
        guard self.waited < Self.window.time else {
            throw RemoteError(.sourceUnavailable, "it sends too slowly")
        }
        let start = self.time.now
        let part: ByteBuffer?
        do { part = try await self.response.next() } catch {
            throw RemoteError(.sourceUnavailable, "\(error)")
        }
        self.waited += self.time.now.elapsed(since: start)
        self.bytes += part?.readableBytes ?? 0
        if self.bytes >= Self.window.bytes {
            self.bytes = 0
            self.waited = .zero
        }
        return part
    }
}
