import AdminAPI
import Configuration
import HTTPServer
import Logging
import NIOCore
import NIOHTTP1
import Runtime
import ServiceLifecycle

/// A web page that shows whether the node is ready, at the address of MinIO's console.
///
/// It has no function and shows no name of a user, bucket or object, so that it needs no login.
struct StatusPage: Service, HTTPResponder {
    let address: SocketName
    /// The address of the S3 port.
    let s3: SocketName
    let readiness: @Sendable () async -> NodeReadiness

    func run() async throws {
        var limits = HTTPLimits()
        limits.connectionsMax = 64
        let channel = HTTPChannel(
            limits: limits,
            responder: self,
            connections: ConnectionLimiter(port: "status", connectionsMax: limits.connectionsMax)
        )
        let listener = HTTPListener(
            host: self.address.host,
            port: self.address.port,
            logger: Logger(label: "triolet.status")
        )
        try await listener.run(channel)
    }

    func answer(_ exchange: HTTPExchange) async {
        guard let head = exchange.head else { return }
        // Fails only if the client has closed the connection.
        _ = try? await exchange.send(await self.response(to: head))
    }

    func refusal(of _: HTTPConnectionError, from _: ClientAddress) -> HTTPResponse? {
        HTTPResponse(.badRequest)
    }

    private func response(to head: HTTPRequestHead) async -> HTTPResponse {
        guard head.method == .GET || head.method == .HEAD else {
            return HTTPResponse(.methodNotAllowed, headers: ["Allow": "GET, HEAD"])
        }
        guard head.uri == "/" else { return HTTPResponse(.notFound) }
        let state =
            switch await self.readiness() {
            case .ready: "ready"
            case .notReady: "not ready"
            }
        return HTTPResponse(
            .ok,
            headers: ["Content-Type": "text/html; charset=utf-8", "Cache-Control": "no-store"],
            body: .bytes(ByteBuffer(string: self.page(state)))
        )
    }

    private func page(_ state: String) -> String {
        """
        <!DOCTYPE html>
        <html lang="en">
        <meta charset="utf-8">
        <meta http-equiv="refresh" content="5">
        <title>Triolet: \(state)</title>
        <style>body { font: 1rem/1.5 sans-serif; margin: 3rem auto; max-width: 36rem }</style>
        <h1>Triolet \(ProductVersion.text): \(state)</h1>
        <p>S3 clients connect to port \(self.s3.port).</p>
        <p>There is no web console yet. Users, keys and buckets:
        <code>triolet key</code>, <code>triolet bucket</code>.</p>
        </html>

        """
    }
}
