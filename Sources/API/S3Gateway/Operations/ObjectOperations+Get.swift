import Encryption
import HTTPServer
import NIOCore
import NIOHTTP1
import ObjectStore
import S3Protocol
import StoreModel
import Synchronization

extension ObjectOperations {
    /// GetObject and HeadObject, which differ only in the body.
    func getObject(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        try Self.checkOverrides(request)
        for _ in 0..<Self.opensMax {
            if let response = try await self.getObjectOnce(request) { return response }
        }
        throw S3Error(ClusterError(.versionGone), about: request.subject)
    }

    /// Maximum number of attempts to open an object whose content is deleted before the first bytes are read.
    private static let opensMax = 3

    /// Longest body that is sent with its head in one step (128 KiB).
    ///
    /// A connection buffers more than this before it applies backpressure, so streaming such a body would not save
    /// memory.
    private static let wholeBytesMax: UInt64 = 128 << 10

    /// Rejects `response-…` parameters of anonymous requests.
    ///
    /// Otherwise a link to a public text could make a browser run it as a page of this host.
    private static func checkOverrides(_ request: GatewayRequest) throws(S3Error) {
        guard request.sender.user == nil else { return }
        guard request.target.query.allSatisfy({ !S3Operation.overrides.contains($0.name) }) else {
            throw S3Error(
                .invalidRequest,
                "Request specific response headers cannot be used for anonymous GET requests."
            )
        }
    }

    /// - Returns: nil if the version's content was gone before anything of it was read.
    private func getObjectOnce(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse? {
        // Authorized before conditions are evaluated, which reveal properties of the object.
        let object = try await self.openedObject(request, permission: .read)
        let summary = object.summary
        let key = try request.customerKey(toRead: summary.encryption, self.settings)
        let parts: PartList?
        let wantsCuts = try request.method.isHead ? JoinHeader.partCuts.isSet(in: request.headers) : false
        let cuts: [UInt64]
        do throws(ClusterError) {
            parts = try await object.parts(for: request)
            cuts = wantsCuts ? try await object.partCuts() : []
        } catch {
            if error.code == .versionGone { return nil }
            throw S3Error(error, about: request.subject)
        }
        var response = try ObjectResponse(summary, request.target, request.headers, at: request.now, parts: parts)
        if case .notModified = response.status {
            return .empty(.notModified, headers: response.headers)
        }
        if !cuts.isEmpty {
            response.headers.add(
                name: JoinHeader.partCuts.rawValue,
                value: cuts.map(String.init).joined(separator: ",")
            )
        }
        response.headers.addEncryption(summary.encryption, in: self.store, for: request)
        LockHeaders.write(request.visiblePart(of: summary.lock)) {
            response.headers.add(name: $0, value: $1)
        }
        return try await Self.respond(response, with: object, key: key, to: request) { renewed, _ throws(S3Error) in
            try await self.accessControl.checkStillReads(summary, at: renewed.object, by: renewed.authorization)
        }
    }

    /// Adds the content to the head of a response; `recheck` decides whether a long download may go on.
    ///
    /// - Returns: nil if the version's content was gone before anything of it was read.
    static func respond(
        _ response: consuming ObjectResponse,
        with object: any ObjectHandle,
        key: CustomerKey?,
        to request: GatewayRequest,
        recheck: @escaping RequestPermissions.Recheck
    ) async throws(S3Error) -> GatewayResponse? {
        if request.method.isHead || response.range.isEmpty {
            response.headers.contentLength = response.bytes
            return .empty(response.status, headers: response.headers)
        }
        let reader = object.read(response.range, key: key)
        // Read the first bytes before sending the status, so that a failure gets an error status.
        let first: ByteBuffer?
        do throws(ClusterError) { first = try await reader.next() } catch {
            if error.code == .versionGone { return nil }
            throw S3Error(error, about: request.subject)
        }
        if let first, first.readableBytes == response.bytes, response.bytes <= Self.wholeBytesMax {
            return .whole(HTTPResponse(response.status, headers: response.headers, body: .bytes(first)))
        }
        request.onRenewal(recheck)
        let body = ObjectStream(first: first, rest: reader)
        return .stream(response.status, headers: response.headers, body, length: response.bytes)
    }
}

/// Response body from an object, of which the first bytes are read already.
final class ObjectStream: ResponseStream {
    private let first: Mutex<ByteBuffer?>
    private let rest: any BodyReader

    init(first: ByteBuffer?, rest: any BodyReader) {
        self.first = Mutex(first)
        self.rest = rest
    }

    func next() async throws -> ByteBuffer? {
        if let first = self.first.withLock({ $0.take() }) { return first }
        return try await self.rest.next()
    }
}
