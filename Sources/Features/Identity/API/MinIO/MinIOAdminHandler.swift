package import HTTPServer
import NIOHTTP1
package import S3Protocol

/// A request of `mc admin`, whose signature the gateway has checked.
package struct MinIOAdminRequest: Sendable {
    /// The longest body, in bytes.
    static let bytesMax = 64 << 10
    static let prefix = "/minio/admin/v3/"

    /// The method and the rest of the path: `PUT add-user`.
    package let command: String
    package let target: RequestTarget
    package let body: [UInt8]
    package let client: ClientAddress
    /// The name of the user who has signed; nil without a valid signature.
    package var user: String?
    /// The secret of the root key, if that key itself has signed; otherwise why it is refused.
    package var rootSecret: Result<SecretKey, S3Error>

    static func command(_ method: HTTPMethod, target: RequestTarget) -> String {
        method.rawValue + " "
            + String(decoding: target.path.dropFirst(Self.prefix.utf8.count).prefix(60), as: UTF8.self)
    }
}

/// Answers some requests of MinIO's admin API on the S3 port.
package protocol MinIOAdminHandler: Sendable {
    /// Whether a ``MinIOAdminRequest/command`` is implemented.
    func supports(_ command: String) -> Bool

    func answer(_ request: MinIOAdminRequest) async -> HTTPResponse
}

// swift-format-ignore
extension S3Operation {
    static let minIOAdmin = S3Operation(
        "MinIOAdmin", route: Route(resource: .service, method: .PUT),
        action: "admin:*", authority: .allUsers, effect: .none
    ) { gateway, request, _ throws(S3Error) in try await gateway.administer(request) }
}

extension S3Service {
    fileprivate func administer(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let command = MinIOAdminRequest.command(request.method, target: request.target)
        guard let handler = self.minIOAdmin, handler.supports(command),
            request.target.path.starts(with: MinIOAdminRequest.prefix.utf8)
        else {
            throw MinIOExtensions.refusal(ofAdmin: command, isTurnedOn: self.minIOAdmin != nil)
        }
        var call = MinIOAdminRequest(
            command: command,
            target: request.target,
            body: try await self.unauthenticatedBody(of: request, bytesMax: MinIOAdminRequest.bytesMax),
            client: request.exchange.client,
            rootSecret: .failure(S3Error(.accessDenied, "Only the root key itself may use mc admin."))
        )
        do throws(S3Error) {
            let credential = try await self.authenticate(request, body: call.body, for: .s3).credential
            call.user = credential.owner.displayName
            if Authorizer.isUnrestricted(credential.owner) {
                call.rootSecret = .success(credential.secret)
            }
        } catch { call.rootSecret = .failure(error) }
        return .whole(await handler.answer(call))
    }
}
