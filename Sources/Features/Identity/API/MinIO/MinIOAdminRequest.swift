import HTTPServer
import NIOHTTP1
import S3Gateway
import S3Protocol

/// A request of `mc admin`, whose signature the gateway has checked.
struct MinIOAdminRequest: Sendable {
    /// The longest body of a request, in bytes.
    static let bytesMax = 64 << 10
    /// The paths of madmin-go 3 and 4, whose commands are alike.
    static let prefixes = ["/minio/admin/v3/", "/minio/admin/v4/"]

    /// The HTTP method and the path after its prefix, for example `PUT add-user`.
    let command: String
    let target: RequestTarget
    let body: [UInt8]
    let client: ClientAddress
    /// The name of the user who has signed the request; nil without a valid signature.
    var user: String?
    /// The secret of the root key if the root key has signed the request; otherwise the error with which the request is
    /// refused.
    var rootSecret: Result<SecretKey, S3Error>

    static func command(_ method: HTTPMethod, target: RequestTarget) -> String {
        method.rawValue + " "
            + String(decoding: target.path.dropFirst(Self.prefixes[0].utf8.count).prefix(60), as: UTF8.self)
    }
}

// swift-format-ignore
extension S3Operation {
    /// Returns the S3 operation that receives all requests of MinIO's command-line tool `mc admin`, and passes them to
    /// `adapter`.
    ///
    /// If `adapter` is nil, the operation refuses each request with an error that names the equivalent `triolet`
    /// command.
    static func minIOAdmin(answeredBy adapter: MinIOAdapter?) -> S3Operation {
        S3Operation(
            "MinIOAdmin", route: .service(.PUT),
            selector: .otherAPI { MinIOAdminRequest.isMeant(by: $0, target: $1, headers: $2) },
            action: "admin:*", authority: .allUsers, effect: .none
        ) { gateway, request, _ throws(S3Error) in try await gateway.administer(request, through: adapter) }
    }
}

extension S3Service {
    fileprivate func administer(_ request: GatewayRequest, through adapter: MinIOAdapter?) async throws(S3Error)
        -> GatewayResponse
    {
        let command = MinIOAdminRequest.command(request.method, target: request.target)
        guard let handler = adapter, handler.supports(command),
            MinIOAdminRequest.prefixes.contains(where: { request.target.path.starts(with: $0.utf8) })
        else {
            throw MinIOAdminRequest.refusal(of: command, isTurnedOn: adapter != nil)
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

extension MinIOAdminRequest {
    /// Maps words in the paths of `mc admin` to the commands of `triolet` that do the same.
    private static let commands: KeyValuePairs<String, String> = [
        "quota": "triolet quota", "polic": "triolet policy", "group": "triolet group",
        "idp": "triolet issuer", "add-user": "triolet key", "user": "triolet user",
        "account": "triolet key",
        "access-key": "triolet key",
        "iam": "triolet settings", "bucket-metadata": "triolet settings",
        "config": "triolet config",
        "heal": "triolet repair", "info": "triolet status",
    ]

    /// Whether a request is one of `mc admin`.
    ///
    /// A request that is signed with a region is an S3 request for a bucket named `minio` instead.
    static func isMeant(by method: HTTPMethod, target: RequestTarget, headers: [HeaderField]) -> Bool {
        target.path.starts(with: "/minio/admin/".utf8) && !method.isHead
            && headers.first("authorization")?.contains("//s3/aws4_request") == true
    }

    /// The error for a ``command`` of `mc admin` that this node does not answer.
    static func refusal(of command: String, isTurnedOn: Bool) -> S3Error {
        let name = String(command.drop { $0 != " " }.dropFirst())
        let own = Self.commands.first { name.contains($0.key) }?.value ?? "triolet help"
        return .ofMinIO(
            "admin API (\(XMLWriter.printable(name)))",
            instead: "`\(own)` on a node" + (isTurnedOn ? "" : "; s3.minio_admin turns some commands on")
        )
    }
}
