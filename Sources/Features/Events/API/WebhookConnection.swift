import CommandSupport
import Events
import NIOCore
import NIOHTTP1
import ObjectStore
import OutgoingHTTP
package import Runtime
import S3Gateway
import S3Protocol
package import StoreModel

/// Posts events to one webhook, over a pool of connections.
package final class WebhookConnection: EventSink {
    /// The longest time for a request and its response.
    private static let timeout = TimeAmount.seconds(10)
    private static let userAgent = "triolet/\(ProductVersion.text)"

    private let endpoint: HTTPEndpoint
    private let target: String
    private let format: WebhookFormat
    private let time: any TimeSource

    /// - Throws: if the URL or the CA certificates are invalid.
    package init(to webhook: WebhookRecord, region: String, time: any TimeSource) throws {
        guard let url = ServerURL(webhook.url, allowsPlain: true) else { throw Failure("invalid URL") }
        self.endpoint = try HTTPEndpoint(
            pooledTo: url,
            caCertificates: webhook.caCertificates,
            idleTimeout: Self.timeout
        )
        self.target = url.target
        self.format = WebhookFormat(of: webhook, region: region)
        self.time = time
    }

    func deliver(_ message: EventMessage) async throws(DeliveryFailure) {
        try await self.post(self.format.request(for: message, at: self.time.wallMicroseconds / 1_000_000))
    }

    func sendTestEvent(id: String) async throws(DeliveryFailure) {
        try await self.post(self.format.testRequest(id: id, at: HybridTime(microseconds: self.time.wallMicroseconds)))
    }

    private func post(_ request: (headers: [HeaderField], body: [UInt8])) async throws(DeliveryFailure) {
        var headers = HTTPHeaders(request.headers.map { ($0.name, $0.value) })
        headers.add(name: "user-agent", value: Self.userAgent)
        let status: UInt
        do {
            status = try await self.endpoint.post(
                ByteBuffer(bytes: request.body),
                to: self.target,
                headers: headers,
                within: Self.timeout
            )
        } catch {
            throw DeliveryFailure((error as? HTTPFailure)?.description ?? "the connection has failed")
        }
        guard (200..<300).contains(status) else {
            throw DeliveryFailure("the receiver answers \(status)", isRefusal: true)
        }
    }
}
