import CommandSupport
import NIOCore
import NodeSettings
import OutgoingHTTP
import Platform
import Runtime
import S3Client
import S3Protocol
import StoreModel
import Synchronization

/// Sends the requests of one transfer to one bucket: a few at a time, and with retries.
final class TransferClient: Sendable {
    /// A node under load admits this many concurrent requests of a user.
    static let requestsMax = 8
    /// Larger files are sent and fetched in parts.
    static let partBytes: UInt64 = 16 << 20

    /// The pauses before each retry add up to 15.6 s, which outlasts the restart of a node.
    static let pauses = [0.1, 0.5, 1, 2, 4, 8].map(Duration.seconds)
    /// A listing ends with an error after this many pages in a row without a key.
    private static let emptyPagesMax = 10_000

    let bucket: String
    private let session: S3Session
    private let pauses: [Duration]
    private let permits = AsyncSemaphore(permits: TransferClient.requestsMax)
    /// A refused connection is retried only if the endpoint is known to have worked.
    private let hasConnected: Atomic<Bool>

    init(_ session: S3Session, bucket: String, pauses: [Duration] = TransferClient.pauses) {
        self.session = session
        self.pauses = pauses
        self.hasConnected = Atomic(session.wasReachable)
        self.bucket = bucket
    }

    /// The client for the next attempt.
    var s3: S3Client {
        var client = self.session.client
        client.http.reusesConnections = true
        client.http.idleTimeout = .seconds(60)
        return client
    }

    /// Divides a size into at least one and at most ``Limit/parts`` ranges.
    static func parts(of bytes: UInt64) -> [Range<UInt64>] {
        let step = max(Self.partBytes, bytes / UInt64(Limit.parts) + 1)
        return stride(from: 0, to: max(1, bytes), by: Int(step)).map { $0..<min(bytes, $0 + step) }
    }

    /// Whether a request that has failed with this error may succeed later.
    static func isTransient(_ error: any Error) -> Bool {
        switch error {
        case let failure as S3Failure: failure.isTransient
        case is Failure, is SystemError, is CancellationError: false
        case HTTPFailure.untrusted, HTTPFailure.tooLong: false
        default: true
        }
    }

    /// Calls `attempt`, which sends one request, again after each transient error.
    ///
    /// Its argument is the header by which the server recognizes the retry of a write (docs/reference/retries.md).
    func retrying<Value>(_ attempt: (HeaderField) async throws -> Value) async throws -> Value {
        let invocation = HeaderField("amz-sdk-invocation-id", SecretFile.random(32).text)
        var pauses = self.pauses[...]
        await self.permits.acquire()
        defer { self.permits.release() }
        while true {
            try Task.checkCancellation()
            do {
                let value = try await attempt(invocation)
                self.hasConnected.store(true, ordering: .relaxed)
                return value
            } catch {
                if case HTTPFailure.notConnected = error, !self.hasConnected.load(ordering: .relaxed) {
                    throw error
                }
                self.hasConnected.store(true, ordering: .relaxed)
                guard Self.isTransient(error), let pause = pauses.popFirst() else { throw error }
                try await Task.sleep(for: max(pause, (error as? S3Failure)?.slowDown ?? .zero))
                self.session.renew()
            }
        }
    }

    /// Sends a request whose body and response fit into memory.
    func send(_ request: S3Request) async throws -> S3Response {
        try await self.retrying { invocation in
            var request = request
            request.headers.append(invocation)
            return try await self.s3.send(request)
        }
    }

    /// Tries once to delete the parts of an upload.
    func abort(_ upload: MultipartUpload, of key: String) async {
        var client = self.s3
        client.http.idleTimeout = .seconds(10)
        do {
            _ = try await client.send(upload.abortRequest)
            return
        } catch let failure as S3Failure where failure.status == 404 { return } catch {}
        Terminal.warn(
            Terminal.printable(
                "the upload \(upload.id) of s3://\(self.bucket)/\(key) could not be"
                    + " aborted, so its parts still take space"
            )
        )
    }

    /// Calls `visit` for each object of a folder, with its key after `prefix`, and its size.
    func list(_ prefix: String, visit: (_ path: String, _ bytes: UInt64) async throws -> Void) async throws {
        var token: String?
        var last = ""
        var emptyPages = 0
        repeat {
            let query = [("prefix", prefix)]
            let request = ObjectPage.request(in: self.bucket, query: query, after: token)
            let document = try await self.send(request).document()
            guard let page = try? ObjectPage(document) else { throw S3Options.otherServer }
            for entry in page.entries {
                let key = entry.name.utf8
                guard key.starts(with: prefix.utf8), last.utf8.lexicographicallyPrecedes(key) else {
                    throw Failure("the server lists a key twice, or one of another folder")
                }
                last = entry.name
                let path = String(decoding: key.dropFirst(prefix.utf8.count), as: UTF8.self)
                try await visit(path, entry.size ?? 0)
            }
            emptyPages = page.entries.isEmpty ? emptyPages + 1 : 0
            guard emptyPages < Self.emptyPagesMax else { throw Failure("the listing does not end") }
            token = page.next
        } while token != nil
    }
}

extension Collection where Element: Sendable {
    /// Transforms ``TransferClient/requestsMax`` elements at a time, and keeps their order.
    ///
    /// The first error cancels the other calls, and is thrown when they have ended.
    func concurrentMap<Value: Sendable>(
        _ transform: @escaping @Sendable (Element) async throws -> Value
    ) async throws -> [Value] {
        try await withThrowingTaskGroup(of: (index: Int, value: Value).self) { group in
            var results: [(index: Int, value: Value)] = []
            for (index, element) in self.enumerated() {
                if index >= TransferClient.requestsMax, let result = try await group.next() {
                    results.append(result)
                }
                group.addTask { (index, try await transform(element)) }
            }
            for try await result in group { results.append(result) }
            return results.sorted { $0.index < $1.index }.map(\.value)
        }
    }
}
