import AccessPolicy
import AdminAPI
import AdminCore
import Coordinator
import HTTPServer
import MetadataClient
import NIOCore
import NIOHTTP1
import ObjectStore
import Runtime
import S3Gateway
import S3Protocol

/// Answers the commands of `mc admin` that init scripts and provisioning tools use, for the root key only.
///
/// Each command is translated into a change of users, groups, policies, keys or quotas. No command returns an existing
/// secret, or reaches issuers, roles or the cluster's layout. Source: docs/reference/mc-admin.md.
struct MinIOAdapter: Sendable {
    /// An error in the form that MinIO's clients read.
    struct Refusal: Error {
        let code: String
        let message: String
        var status = 400
    }

    private struct Command {
        /// Whether the body of the request, and the body of the response, is encrypted as a ``MinIOEnvelope``.
        var isSealed = (request: false, response: false)
        /// The status of a success; MinIO's clients insist on the one that it sends.
        var status = 200
        let run: @Sendable (inout MinIOCall) async throws -> JSONValue?
    }

    private static let commands: [String: Command] = [
        "GET info": Command { try await $0.info() },
        "PUT add-user": Command(isSealed: (true, false)) { try await $0.addUser() },
        "GET user-info": Command { try await $0.userInfo() },
        "PUT set-user-status": Command { try await $0.setStatus(of: $0["accessKey"], .users) },
        "GET group": Command { try await $0.groupInfo() },
        "PUT update-group-members": Command { try await $0.changeMembers() },
        "PUT add-canned-policy": Command { try await $0.addPolicy() },
        "GET info-canned-policy": Command { try await $0.policyInfo() },
        "PUT set-user-or-group-policy": Command { try await $0.replacePolicies() },
        "POST idp/builtin/policy/attach": Command(isSealed: (true, true)) {
            try await $0.changePolicies(isAttaching: true)
        },
        "POST idp/builtin/policy/detach": Command(isSealed: (true, true)) {
            try await $0.changePolicies(isAttaching: false)
        },
        "PUT add-service-account": Command(isSealed: (true, true)) {
            try await $0.addServiceAccount()
        },
        "GET info-service-account": Command(isSealed: (false, true)) {
            try await $0.serviceAccountInfo()
        },
        "GET info-access-key": Command(isSealed: (false, true)) { try await $0.serviceAccountInfo() },
        "POST update-service-account": Command(isSealed: (true, false), status: 204) {
            try await $0.updateServiceAccount()
        },
        "DELETE delete-service-account": Command(status: 204) { try await $0.deleteServiceAccount() },
        "GET list-service-accounts": Command(isSealed: (false, true)) { try await $0.listServiceAccounts() },
        "GET list-access-keys-bulk": Command(isSealed: (false, true)) { try await $0.listAccessKeys() },
        "GET list-users": Command(isSealed: (false, true)) { try await $0.listUsers() },
        "DELETE remove-user": Command { try await $0.delete($0["accessKey"], of: .users) },
        "GET groups": Command { try await $0.listGroups() },
        "PUT set-group-status": Command { try await $0.setStatus(of: $0["group"], .groups) },
        "GET list-canned-policies": Command { try await $0.listPolicies() },
        "DELETE remove-canned-policy": Command { try await $0.delete($0["name"], of: .policies) },
        "GET idp/builtin/policy-entities": Command(isSealed: (false, true)) { try await $0.policyEntities() },
        "GET get-bucket-quota": Command { try await $0.quota() },
        "PUT set-bucket-quota": Command { try await $0.setQuota() },
        "PUT set-config-kv": Command(isSealed: (true, false)) { try await $0.confirmConfiguration() },
        "POST service": Command { try $0.service() },
    ]

    private let feature: IdentityFeature
    /// A lock that allows one key derivation at a time; the gateway's limit of requests bounds the tasks that wait for
    /// it.
    private let derivation = AsyncMutex()

    init(_ feature: IdentityFeature) { self.feature = feature }

    func supports(_ command: String) -> Bool { Self.commands[command] != nil }

    func answer(_ request: MinIOAdminRequest) async -> HTTPResponse {
        var call = MinIOCall(request, of: self.feature)
        let body: [UInt8]
        let note = AuditNote(call.event)
        do {
            body = try await AuditNote.$current.withValue(note) { try await self.run(&call) }
        } catch {
            let refusal = Self.refusal(of: error)
            call.event.status = refusal.status
            call.event.error = refusal.code
            body = JSONValue.object(["Code": .text(refusal.code), "Message": .text(refusal.message)]).encoded ?? []
        }
        call.event.changes = note.event.changes
        if !request.command.hasPrefix("GET") { self.feature.access.auditLog.record(call.event) }
        return HTTPResponse(
            .init(statusCode: call.event.status),
            // Without the second header `mc admin config set` asks for a restart.
            headers: ["Content-Type": "application/json", "x-minio-config-applied": "true"],
            body: .bytes(ByteBuffer(bytes: body))
        )
    }

    private func run(_ call: inout MinIOCall) async throws -> [UInt8] {
        let secret = try call.request.rootSecret.get().bytes
        guard let command = Self.commands[call.request.command] else {
            preconditionFailure("The gateway has asked for the command.")
        }
        if command.isSealed.request {
            call.body = try await self.derive { [body = call.body] in
                MinIOEnvelope.open(body, secret: secret)
            }
        }
        let answer = try await command.run(&call)?.encoded ?? []
        call.event.status = command.status
        guard command.isSealed.response else { return answer }
        return try await self.derive { MinIOEnvelope.seal(answer, secret: secret) }
    }

    private func derive(_ work: @escaping @Sendable () -> [UInt8]?) async throws -> [UInt8] {
        let threads = self.feature.store.metadata.environment.threads
        guard let bytes = await self.derivation.run({ await threads.run(work) }) else {
            throw AdminError(.invalid, "the body is not encrypted with the secret key")
        }
        return bytes
    }

    private static func refusal(of error: any Error) -> Refusal {
        switch error {
        case let refusal as Refusal: return refusal
        case let error as S3Error:
            return Refusal(code: error.code.rawValue, message: error.message, status: error.status)
        case let error as ClusterError: return Self.refusal(of: AdminError(error))
        case let error as AdminError where error.kind == .unknown:
            let kind = ["Policy", "Group"].first { error.message.hasPrefix("no such \($0.lowercased())") } ?? "User"
            // Terraform's provider looks for MinIO's words.
            let message = "The specified \(kind.lowercased()) does not exist: \(error.message)"
            return Refusal(code: "XMinioAdminNoSuch" + kind, message: message, status: 404)
        case let error as AdminError where error.kind == .unavailable:
            return Refusal(code: "XMinioServerNotInitialized", message: error.message, status: 503)
        case let error as AdminError:
            return Refusal(code: "XMinioAdminInvalidArgument", message: error.message)
        default: return Refusal(code: "InternalError", message: "\(error)", status: 500)
        }
    }
}
