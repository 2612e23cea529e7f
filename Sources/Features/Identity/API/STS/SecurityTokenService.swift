import AccessPolicy
package import HTTPServer
import NIOCore
import NIOHTTP1
import ObjectStore
package import Runtime
package import S3Gateway
import S3Protocol
import StoreModel

// swift-format-ignore
extension SecurityTokenService {
    /// The S3 operation that receives all requests to STS.
    ///
    /// Its handler authenticates the request itself, because the signature covers the form.
    var operation: S3Operation {
        S3Operation(
            "STS", route: .service(.POST), selector: .otherAPI { STSRequest.isMeant(by: $0, target: $1, headers: $2) },
            action: "sts:AssumeRole", authority: .allUsers, effect: .none
        ) { gateway, request, identity in await self.answer(request, id: identity.requestID, in: gateway) }
    }
}

/// The Security Token Service (STS): issues temporary keys, and writes nothing to the cluster.
///
/// Source: docs/reference/sts.md.
package final class SecurityTokenService: Sendable {
    private typealias Content = (inout XMLWriter) -> Void
    private static let namespace = "https://sts.amazonaws.com/doc/2011-06-15/"

    package let keys: KeyDirectory
    package let audit: AuditLog
    let issuers: IssuerCache

    package init(keys: KeyDirectory, transport: any IssuerTransport, audit: AuditLog) {
        self.keys = keys
        self.audit = audit
        self.issuers = IssuerCache(transport: transport, environment: keys.environment)
    }

    /// A worker that fetches the keys of issuers again before they expire, even while no token arrives.
    package var worker: any Worker {
        PeriodicWorker("renew-issuer-keys", every: IssuerCache.pause) {
            await self.issuers.renew {
                (try? await self.keys.index()).map { Set($0.record.identities.issuers.values) }
            }
        }
    }

    func answer(_ request: GatewayRequest, id: String, in gateway: S3Service) async -> GatewayResponse {
        var event = AuditEvent("STS", from: request.exchange.client)
        let document: [UInt8]
        do throws(STSError) {
            let content = try await self.perform(request, in: gateway, event: &event)
            document = XMLWriter.document(event.action + "Response", namespace: Self.namespace) { writer in
                writer.element(event.action + "Result") { content(&$0) }
                writer.element("ResponseMetadata") { $0.element("RequestId", id) }
            }
        } catch {
            event.status = error.status
            event.error = error.message
            request.record.update { $0.error = error.code }
            document = XMLWriter.document("ErrorResponse", namespace: Self.namespace) { writer in
                writer.element("Error") { writer in
                    writer.element("Type", error.status < 500 ? "Sender" : "Receiver")
                    writer.element("Code", error.code)
                    writer.element("Message", XMLWriter.printable(error.message))
                }
                writer.element("RequestId", id)
            }
        }
        if event.action != STSRequest.Action.getCallerIdentity.rawValue { self.audit.record(event) }
        return .whole(
            HTTPResponse(
                .init(statusCode: event.status),
                headers: ["Content-Type": "text/xml", "Cache-Control": "no-store"],
                body: .bytes(ByteBuffer(bytes: document))
            )
        )
    }

    private func perform(
        _ request: GatewayRequest,
        in gateway: S3Service,
        event: inout AuditEvent
    ) async throws(STSError) -> Content {
        let form: [UInt8]
        do throws(S3Error) {
            form = try await gateway.unauthenticatedBody(of: request, bytesMax: STSRequest.bytesMax)
        } catch { throw STSError(error) }
        let call = try STSRequest(query: request.target.query, form: form, hasTLS: gateway.settings.hasTLS)
        event.action = call.action.rawValue
        event.detail = call["RoleSessionName"] == nil ? "" : call.sessionName
        if call.action == .assumeRoleWithWebIdentity {
            return try await self.assumeRole(withWebIdentity: call, from: request.exchange, event: &event)
        }

        let signer: (accessKey: String, credential: Credential)
        do throws(S3Error) {
            signer = try await gateway.authenticate(request, body: form, for: .sts)
        } catch { throw STSError(error) }
        let user = signer.credential.owner
        if call.action == .getCallerIdentity {
            return { writer in
                writer.element("Arn", XMLWriter.printable(user.callerARN))
                writer.element("UserId", user.id)
                writer.element("Account", user.account)
            }
        }
        event.actor = user.displayName
        event.target = signer.accessKey
        guard user.session == nil else { throw .denied("A temporary key cannot call AssumeRole.") }
        var context = PolicyContext(of: user, at: request.received)
        context.set(request.exchange.client, isSecure: request.exchange.isSecure)
        context["sts:DurationSeconds"] = [String(try call.seconds())]
        guard !user.rules.hasDenial(of: user.request("sts:AssumeRole", on: "*", context: context)) else {
            throw .denied("A policy denies sts:AssumeRole.")
        }
        let key = try await self.assumeRole(call, as: signer)
        event.accessKey = key.accessKey
        event.role = key.narrowingRole ?? ""
        return key.write
    }

    /// Handles `AssumeRole` by issuing a temporary key with the permissions of the access key that signed the request.
    ///
    /// If the request names an existing role, the role's policies further restrict those permissions.
    private func assumeRole(
        _ call: STSRequest,
        as signer: (accessKey: String, credential: Credential)
    ) async throws(STSError) -> TemporaryKey {
        var parent = SessionClaims.Parent.key(signer.accessKey)
        var credential = signer.credential
        var seconds = try call.seconds()
        if let name = call.role {
            let index = try await self.latestIndex()
            let roles = index.record.identities.roles
            if let role = roles[name] {
                guard let narrowed = index.narrow(credential, toRole: name) else {
                    throw .denied("The role is disabled.")
                }
                parent = .key(signer.accessKey, role: name)
                credential = narrowed
                seconds = role.shortened(seconds)
            } else if call.isMeantForRole(besides: !roles.isEmpty) {
                // A mistyped or deleted role must not give the session all rights of its key.
                throw .denied(
                    "The role does not exist. For a session with the rights of its key,"
                        + " send no RoleArn, or \(STSRequest.placeholder)."
                )
            }
        }
        return self.keys.issue(
            to: parent,
            as: credential,
            seconds: seconds,
            policy: try call.policy(isOfMinIO: credential.owner.rules.isOfMinIO)
        )
    }

    /// Reads the identities from the cluster, bypassing the cache.
    ///
    /// The cache may lack a role that was just created. `AssumeRole` with a `Policy` ignores unknown roles, so it would
    /// then issue a session without that role's restrictions.
    private func latestIndex() async throws(STSError) -> IdentityIndex {
        do throws(ClusterError) { return try await self.keys.latestIndex() } catch {
            throw STSError(error)
        }
    }

    private func assumeRole(withWebIdentity call: STSRequest, from exchange: HTTPExchange, event: inout AuditEvent)
        async throws(STSError) -> Content
    {
        let token = try WebToken(parsing: call["WebIdentityToken"] ?? "")
        let accepted = try await self.accept(token, as: call.role, event: &event)
        let key = try self.issue(
            to: accepted,
            seconds: try call.seconds(),
            policy: try call.policy(),
            from: (exchange.client, exchange.isSecure)
        )
        event.accessKey = key.accessKey
        return { writer in
            key.write(to: &writer)
            writer.element("SubjectFromWebIdentityToken", XMLWriter.printable(token.subject))
            writer.element("Provider", token.issuer)
            writer.element("Audience", accepted.role.trust.audience)
        }
    }
}

extension TemporaryKey {
    fileprivate func write(to writer: inout XMLWriter) {
        writer.element("Credentials") { writer in
            writer.element("AccessKeyId", self.accessKey)
            writer.element("SecretAccessKey", self.secret.revealed)
            writer.element("SessionToken", self.token.revealed)
            writer.element("Expiration", self.expiry.iso8601)
        }
        writer.element("AssumedRoleUser") { writer in
            writer.element("Arn", XMLWriter.printable(self.user.callerARN))
            writer.element("AssumedRoleId", self.user.id)
        }
    }
}

extension S3User {
    fileprivate var callerARN: String {
        guard let role = self.role else { return self.arn }
        return "arn:aws:sts::\(KeyUser.root.account):assumed-role/\(role.name)/\(self.displayName)"
    }
}
