import AdminAPI
package import ArgumentParser
import FoundationEssentials
package import NIOCore
package import NIOHTTP1
package import OutgoingHTTP

/// HTTP client of a node's admin port.
package struct AdminClient {
    /// The status and the body of a response.
    package typealias Response = (status: Int, text: String)

    package static let tokenFileHelp: ArgumentHelp =
        "File whose first line is the admin token. Default: that of the node, if it runs on this machine."

    /// The longest response that is accepted, in bytes.
    ///
    /// It is sized for an export of the settings.
    private static let responseBytesMax = 256 << 20

    private let url: AdminURL
    /// The token of `--token-file`.
    private var givenToken: String?
    /// The longest time that the client waits for the next byte of a response.
    ///
    /// The time is generous, because for most requests the node first waits for other nodes.
    var idleTimeout = TimeAmount.seconds(30)

    /// Creates a client for an admin port.
    ///
    /// - Parameters:
    ///   - admin: the admin address, as host:port or as a URL.
    ///   - tokenFile: a file whose first line is the token. If it is nil and `admin` is an address of this machine, the
    ///     client looks for the token of that node.
    /// - Throws: ``Failure`` for an invalid address or an unreadable file.
    package init(_ admin: String, tokenFile: String?) throws(Failure) {
        self.url = try AdminURL(admin)
        guard let tokenFile else { return }
        let text = try ArgumentFile.text(tokenFile)
        do { self.givenToken = try SecretFile.firstLine(of: text, in: tokenFile).text } catch {
            throw Failure("\(error)", .usage)
        }
    }

    /// The given token, a node's generated one, or that of this machine's settings; or why it cannot be read.
    private func token() async throws(Failure) -> (text: String?, error: String?) {
        if let givenToken { return (givenToken, nil) }
        let address = self.url.address
        let configured = CommandContext.localNodes?.adminToken(for: address) ?? (text: nil, error: nil)
        guard address.isLoopback else { return configured }
        let challenge = SecretFile.random(22).text
        let answer = try await self.fetch(.GET, "\(TokenLocation.path)?challenge=\(challenge)", headers: [:], body: "")
        guard let location = try? AdminJSON.decode(TokenLocation.self, from: Data(answer.text.utf8)) else {
            return configured
        }
        do throws(SecretFile.Refused) {
            let token = AdminToken(try SecretFile.read(location.directory + "/" + AdminToken.fileName).text)
            return token.proof(challenge: challenge, port: address.port) == location.proof
                ? (token.text, nil) : configured
        } catch {
            return (configured.text, Terminal.printable("or run this as the node's user: \(error)"))
        }
    }

    /// Sends a request with a JSON body.
    ///
    /// - Throws: ``Failure`` unless the status is one of `valid`; its exit code follows from the status.
    package func send(
        _ method: HTTPMethod,
        _ target: String,
        body: String = "",
        valid: Set<Int>
    ) async throws(Failure) -> Response {
        var headers = HTTPHeaders()
        let token = try await self.token()
        if let token = token.text { headers.add(name: "Authorization", value: "Bearer " + token) }
        // The admin port requires this content type for every change, even if the request has no body
        // (docs/reference/admin-api.md).
        if method != .GET { headers.add(name: "Content-Type", value: "application/json") }
        var response = try await self.fetch(method, target, headers: headers, body: body)
        for _ in 0..<RefusedRequest.retries where response.status == 408 {
            await RefusedRequest.pause()
            response = try await self.fetch(method, target, headers: headers, body: body)
        }
        guard valid.contains(response.status) else { throw self.failure(response, tokenError: token.error) }
        return response
    }

    private func fetch(
        _ method: HTTPMethod,
        _ target: String,
        headers: HTTPHeaders,
        body: String
    ) async throws(Failure) -> Response {
        do {
            return try await self.url.endpoint(idleTimeout: self.idleTimeout).fetch(
                target,
                method: method,
                headers: headers,
                body: body.isEmpty ? nil : body,
                bytesMax: Self.responseBytesMax
            )
        } catch {
            throw Failure("no response from \(self.url.address): \(PlainError.text(error))", .degraded)
        }
    }

    private func failure(_ response: Response, tokenError: String?) -> Failure {
        struct Body: Decodable {
            struct Reason: Decodable { let message: String }
            let error: Reason
        }
        let body = try? JSONDecoder().decode(Body.self, from: Data(response.text.utf8))
        if response.status == 428, let message = body?.error.message {
            return Failure("\(message); add --yes to confirm", .usage)
        }
        let kind: Failure.Kind =
            switch response.status {
            case 400, 401, 403, 415, 421, 422: .usage
            case 404: .notFound
            case 503: .degraded
            default: .failed
            }
        var text = "\(self.url.address): \(body?.error.message ?? response.text) (\(response.status))"
        if response.status == 401 {
            text += "; pass the token with --token-file FILE"
            if let tokenError { text += "; \(tokenError)" }
        }
        return Failure(text, kind)
    }
}

/// The argument of `--admin`: `host:port`, `http://host:port`, or `https://host` for a proxy with TLS.
package struct AdminURL: Equatable {
    package let address: SocketName
    let isSecure: Bool

    package init(_ text: String) throws(Failure) {
        let url = ServerURL(text, allowsPlain: true).flatMap { $0.target == "/" ? $0 : nil }
        let name = url.map { HTTPOrigin(host: $0.host, port: $0.port).description } ?? text
        guard !name.contains("/"), let address = SocketName(name) else {
            throw Failure(
                "invalid address \"\(text)\" (expected host:port, or http://host:port without a path)",
                .usage
            )
        }
        self.address = address
        self.isSecure = url?.isSecure == true
    }

    /// Creates the HTTP client for this address.
    ///
    /// With TLS the client trusts the CA certificates of the system.
    package func endpoint(idleTimeout: TimeAmount = .seconds(10)) throws -> HTTPEndpoint {
        var client = HTTPEndpoint.admin(self.address, idleTimeout: idleTimeout)
        if self.isSecure { try client.useTLS(trusting: nil) }
        return client
    }
}

extension HTTPEndpoint {
    /// A client of an admin port.
    package static func admin(_ address: SocketName, idleTimeout: TimeAmount = .seconds(10)) -> HTTPEndpoint {
        var client = HTTPEndpoint(HTTPOrigin(host: address.host, port: address.port))
        client.idleTimeout = idleTimeout
        return client
    }
}

extension SocketName {
    /// Parses a command-line argument of the form `host:port`, and throws a usage error if it is invalid.
    package init(argument text: String) throws(Failure) {
        guard let name = SocketName(text) else {
            throw Failure("invalid address \"\(text)\" (expected host:port)", .usage)
        }
        self = name
    }
}
