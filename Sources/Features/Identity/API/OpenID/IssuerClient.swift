import CommandSupport
import Glibc
import NIOHTTP1
import OutgoingHTTP
import Platform
import Runtime
import S3Gateway

/// Sends the requests to issuers of OpenID Connect.
package struct IssuerClient: IssuerTransport {
    /// The longest time for one request, even if bytes of the response keep arriving.
    private static let timeout = Duration.seconds(5)
    /// The most bytes that are read from a response, or from a file.
    private static let bytesMax = 512 << 10

    package init() {}

    package func send(_ request: IssuerRequest) async throws -> (status: Int, text: String) {
        let url = request.url
        var endpoint = HTTPEndpoint(HTTPOrigin(host: url.host, port: url.port))
        do {
            if url.isSecure {
                try endpoint.useTLS(trusting: request.caFile.isEmpty ? nil : try await self.read(file: request.caFile))
            }
        } catch { throw Failure("its CA file is unreadable, or has no certificate") }
        // The request accepts any media type, because Kubernetes refuses `Accept: application/json` when its keys are
        // requested.
        var headers: HTTPHeaders = ["Accept": "*/*", "User-Agent": "triolet/\(ProductVersion.text)"]
        if let proof = request.authorization { headers.add(name: "Authorization", value: proof) }
        if request.form != nil {
            headers.add(name: "Content-Type", value: "application/x-www-form-urlencoded")
        }
        return try await withThrowingTaskGroup(of: (status: Int, text: String)?.self) { [endpoint, headers] group in
            group.addTask {
                try await endpoint.fetch(
                    url.target,
                    method: request.form == nil ? .GET : .POST,
                    headers: headers,
                    body: request.form,
                    bytesMax: Self.bytesMax
                )
            }
            group.addTask {
                try await Task.sleep(for: Self.timeout)
                return nil
            }
            defer { group.cancelAll() }
            guard case let response?? = try await group.next() else {
                throw Failure("it does not answer in time")
            }
            return response
        }
    }

    package func read(file path: String) async throws -> [UInt8] {
        try await WorkerThreads.shared.run {
            Result {
                let text = try TextFile.read(PlainFile(path, O_RDONLY | O_NONBLOCK), named: path)
                return Array(text.utf8.prefix(Self.bytesMax))
            }
        }.get()
    }
}
