import NIOCore
import NIOHTTP1
import Runtime
import Synchronization

/// Client connection, as its serving task uses it.
///
/// Usable from any thread. On the connection's event loop, where the task runs, calls do not switch threads.
final class HTTPConnection: Sendable {
    /// The other end of the socket, or the client that a PROXY header has named.
    struct Origin {
        let address: ClientAddress
        /// The entry in the port's ``ConnectionLimiter``.
        let entry: OpenConnection
    }

    let channel: any Channel
    /// Whether the connection uses TLS.
    let isSecure: Bool
    /// Set once, before the first request of a connection with TLS.
    let tlsVersion = Mutex<String?>(nil)
    /// Set if the other end is a proxy that names the client in each request.
    let proxies: TrustedProxies?
    /// Changes at most once, before the first request.
    let origin: Mutex<Origin>
    let presence: ClientPresence
    private let loop: any EventLoop
    private let bound: NIOLoopBound<ConnectionHandler>

    init(
        channel: any Channel,
        handler: ConnectionHandler,
        entry: OpenConnection,
        proxies: TrustedProxies?,
        isSecure: Bool
    ) {
        self.channel = channel
        self.isSecure = isSecure
        self.presence = handler.presence
        self.proxies = proxies
        self.origin = Mutex(Origin(address: ClientAddress(channel.remoteAddress), entry: entry))
        self.loop = channel.eventLoop
        self.bound = NIOLoopBound(handler, eventLoop: channel.eventLoop)
    }

    /// Runs `body` with the handler, on its event loop.
    func with<Value: Sendable>(_ body: @escaping @Sendable (ConnectionHandler) -> Value) async -> Value {
        if self.loop.inEventLoop { return body(self.bound.value) }
        return await withCheckedContinuation { continuation in
            self.loop.execute { continuation.resume(returning: body(self.bound.value)) }
        }
    }

    /// Runs `body` with the handler and an argument: a closure that captured it would be allocated.
    func with<Argument: Sendable>(
        _ argument: Argument,
        _ body: @escaping @Sendable (ConnectionHandler, Argument) -> Void
    ) async {
        if self.loop.inEventLoop { return body(self.bound.value, argument) }
        await self.with { body($0, argument) }
    }

    /// The next part of the client's input: a head, or more of a body.
    func read(head: Bool) async -> ConnectionHandler.Part {
        if self.loop.inEventLoop {
            let handler = self.bound.value
            if !head { handler.acceptBody() }
            if let part = handler.takeBuffered() { return part }
        }
        return await suspended { reader in
            if self.loop.inEventLoop {
                self.read(head: head, reader)
            } else {
                self.loop.execute { self.read(head: head, reader) }
            }
        }
    }

    private func read(head: Bool, _ reader: Wakeup<ConnectionHandler.Part>) {
        let handler = self.bound.value
        if !head { handler.acceptBody() }
        handler.read(head: head, reader)
    }

    /// Returns when the socket takes more; throws ``HTTPConnectionError`` if it never will.
    func awaitWritable() async throws {
        if self.loop.inEventLoop, self.bound.value.isWritable { return }
        try await withCheckedThrowingContinuation { continuation in
            self.onLoop { $0.awaitWritable(continuation) }
        }
    }

    /// Closes the connection after the request in progress, or at once if there is none.
    func quiesce() {
        self.channel.pipeline.fireUserInboundEventTriggered(ChannelShouldQuiesceEvent())
    }

    private func onLoop(_ body: @escaping @Sendable (ConnectionHandler) -> Void) {
        if self.loop.inEventLoop {
            body(self.bound.value)
        } else {
            self.loop.execute { body(self.bound.value) }
        }
    }
}
