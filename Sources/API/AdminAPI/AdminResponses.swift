import FoundationEssentials
package import HTTPServer
import NIOCore
package import NIOHTTP1

extension HTTPResponse {
    /// A JSON response with fields sorted by name.
    package static func json(
        _ value: some Encodable,
        _ status: HTTPResponseStatus = .ok,
        headers: ResponseHeaders = [:]
    ) throws -> HTTPResponse {
        let body = ByteBuffer(bytes: try AdminJSON.encode(value))
        var response = HTTPResponse(status, headers: headers, body: .bytes(body))
        response.headers.add(name: "Content-Type", value: "application/json; charset=utf-8")
        return response
    }

    package static func text(
        _ text: String,
        _ status: HTTPResponseStatus = .ok,
        type: String = "text/plain; charset=utf-8"
    ) -> HTTPResponse {
        let body = ByteBuffer(string: text)
        return HTTPResponse(status, headers: ["Content-Type": type], body: .bytes(body))
    }

    /// `{"error":{"message":"..."}}` with the status of the error.
    package static func error(_ error: AdminError) -> HTTPResponse {
        let body = ErrorBody(error: .init(message: error.message))
        // Encoding one string does not fail.
        return (try? .json(body, error.status, headers: error.headers)) ?? HTTPResponse(error.status)
    }
}

extension AdminError {
    package var status: HTTPResponseStatus {
        switch self.kind {
        case .invalid: .badRequest
        case .unauthorized: .unauthorized
        case .forbidden: .forbidden
        case .unknown: .notFound
        case .wrongMethod: .methodNotAllowed
        case .conflict: .conflict
        case .unconfirmed: .preconditionRequired
        case .tooLarge: .payloadTooLarge
        case .notJSON: .unsupportedMediaType
        case .misdirected: .misdirectedRequest
        case .throttled: .tooManyRequests
        case .abandoned: .requestTimeout
        case .unavailable: .serviceUnavailable
        }
    }

    fileprivate var headers: ResponseHeaders {
        switch self.kind {
        case .unauthorized: ["WWW-Authenticate": "Bearer realm=\"triolet admin\""]
        case .wrongMethod(let allowed): ["Allow": allowed]
        default: [:]
        }
    }
}

/// The body of every error.
struct ErrorBody: Codable {
    struct Reason: Codable { let message: String }

    let error: Reason
}

extension NodeReadiness {
    /// The response to a health check: 200, or 503 with the reason.
    package var response: HTTPResponse {
        switch self {
        case .ready: .text("ready\n")
        case .notReady(let reason): .text("not ready: \(reason)\n", .serviceUnavailable)
        }
    }
}
