import HTTPServer
import NIOCore
import NIOHTTP1
import ObjectStore
import Runtime
import S3Protocol
import StoreModel

/// Keep-alive response of long operations: sends whitespace before the result, so that clients do not time out.
///
/// An operation that finishes early has its own status. After ``S3Settings/keepAliveDelay`` the response begins with
/// status 200 and the XML declaration; then spaces follow at intervals, and finally the result or an `<Error>`. Spaces
/// come after the declaration, never before it, and the error has no namespace: clients misread anything else.
///
/// Many clients treat status 200 as success, and a move then deletes its source. So the response does not begin until a
/// majority of the target's replicas answers, and after an `<Error>` the connection is reset, which more clients
/// notice. Source: S3 API Reference, "CopyObject" and "CompleteMultipartUpload"; docs/reference/s3.md.
final class KeepAliveResponse: Sendable {
    /// The response to a success.
    struct Content: Sendable {
        /// Headers of the result; they are omitted if the keep-alive response has already begun.
        let headers: ResponseHeaders
        /// Writes the content of the root element.
        let write: @Sendable (inout XMLWriter) -> Void
    }

    /// Whether the operation is cancelled when its client disconnects.
    enum Stopping: Sendable {
        case never
        case withClient
    }

    private let store: any ObjectStore
    private let settings: S3Settings
    private let time: any TimeSource
    private let exchange: HTTPExchange
    private let identity: ResponseIdentity
    private let target: ObjectName

    init(_ store: any ObjectStore, _ settings: S3Settings, _ request: GatewayRequest, _ identity: ResponseIdentity) {
        self.store = store
        self.settings = settings
        self.time = request.record.time
        self.exchange = request.exchange
        self.identity = identity
        self.target = request.object
    }

    /// Runs `work` and responds with its result.
    ///
    /// - Parameters:
    ///   - root: The root element of a success.
    ///   - stopping: With `never` the work continues after the client has disconnected.
    ///   - work: The operation; it may take any time.
    /// - Returns: the response to send, or `.sent` if it has been sent already.
    /// - Throws: the error of `work`, unless the response has begun.
    func respond(
        root: String,
        stopping: Stopping = .never,
        work: @escaping @Sendable () async throws(S3Error) -> Content
    ) async throws(S3Error) -> GatewayResponse {
        let (result, hasBegun) = await self.wait(for: work, stopping)
        if hasBegun { return await self.finish(root, result: result) }
        let content = try result.get()
        return .xml(XMLWriter.document(root, content: content.write), headers: content.headers)
    }

    private enum Event: Sendable {
        case done(Result<Content, S3Error>)
        /// The work has not finished within ``KeepAliveResponse/watchDelay``.
        case slow
        case tick
        /// Whether a majority of the target's replicas responds.
        case majority(Bool)
        case clientClosed
    }

    private func wait(
        for work: @escaping @Sendable () async throws(S3Error) -> Content,
        _ stopping: Stopping
    ) async -> (Result<Content, S3Error>, hasBegun: Bool) {
        return await withTaskGroup(of: Event.self) { group in
            group.addTask {
                do throws(S3Error) {
                    return .done(.success(try await work()))
                } catch {
                    return .done(.failure(error))
                }
            }
            func addTick(after delay: Duration) {
                group.addTask {
                    await self.time.sleep(for: delay)
                    return .tick
                }
            }
            let watchDelay = min(Self.watchDelay, self.settings.keepAliveDelay)
            group.addTask {
                await self.time.sleep(for: watchDelay)
                return .slow
            }
            var hasBegun = false
            while let event = await group.next() {
                switch event {
                case .done(let value):
                    group.cancelAll()
                    return (value, hasBegun)
                case .clientClosed:
                    // The client is gone: cancel the work, which still reports `.done`.
                    group.cancelAll()
                case .slow where group.isCancelled, .tick where group.isCancelled, .majority where group.isCancelled:
                    break
                case .slow:
                    addTick(after: self.settings.keepAliveDelay - watchDelay)
                    guard stopping == .withClient else { break }
                    group.addTask {
                        await self.exchange.awaitClientClose()
                        return .clientClosed
                    }
                case .tick where hasBegun:
                    await self.sendSpaces()
                    addTick(after: self.settings.keepAliveInterval)
                case .tick: group.addTask { .majority(await self.hasMajority()) }
                case .majority(true):
                    await self.begin()
                    hasBegun = true
                    addTick(after: self.settings.keepAliveInterval)
                case .majority(false): addTick(after: Self.majorityPause)
                }
            }
            preconditionFailure("The group is empty only after the work is done.")
        }
    }

    /// Delay before watching for a disconnect, which needs a task; most copies finish sooner.
    private static let watchDelay = Duration.milliseconds(200)
    /// Delay between two checks for a majority.
    private static let majorityPause = Duration.milliseconds(100)

    /// Whether the target's metadata has a quorum, without which the work cannot succeed.
    private func hasMajority() async -> Bool {
        do throws(ClusterError) {
            // A named version is never requested from the source of a live import.
            _ = try await self.store.open(self.target, version: .id(.unstored))
            return true
        } catch { return error.code != .quorumUnavailable && error.code != .notReady }
    }

    private func begin() async {
        var headers = ResponseHeaders()
        self.identity.addHeaders(to: &headers, server: self.settings.serverName, date: self.time.calendarTime.httpDate)
        headers.add(name: "Content-Type", value: "application/xml")
        await self.exchange.begin(.ok, headers, flush: false)
        await self.write(Array(XMLWriter.declaration.utf8))
    }

    /// Sends 16 spaces: the C++ SDK of AWS expects one byte per second, on average over 5 s.
    private func sendSpaces() async { await self.write(Array(repeating: 0x20, count: 16)) }

    private func write(_ bytes: [UInt8]) async {
        // A disconnected client is detected when the response ends.
        try? await self.exchange.write(ByteBuffer(bytes: bytes))
    }

    /// Ends the response that was begun.
    private func finish(_ root: String, result: Result<Content, S3Error>) async -> GatewayResponse {
        var writer = XMLWriter(declaration: false)
        var failure: S3Error?
        switch result {
        case .success(let content):
            writer.element(root, attributes: [("xmlns", XMLWriter.namespace)], content: content.write)
        case .failure(let error):
            failure = error
            writer.element("Error") { writer in
                error.write(into: &writer, self.identity.requestID, self.identity.hostID)
            }
        }
        do {
            try await self.exchange.write(ByteBuffer(bytes: writer.bytes))
            if failure == nil {
                await self.exchange.end()
            } else {
                await self.exchange.reset()
            }
        } catch {
            await self.exchange.reset()
        }
        return .sent(bytes: UInt64(writer.bytes.count), error: failure)
    }
}
