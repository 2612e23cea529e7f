package import AdminAPI
package import Console
import Cryptography
package import HTTPServer
import OutgoingHTTP
package import S3Gateway
import S3Protocol
import StoreModel

/// One sign-in by the authorization code flow with PKCE.
///
/// The browser keeps the verifier, from which the challenge and the nonce are derived. So no node stores anything, and
/// another node may finish the sign-in. Source: OpenID Connect Core 1.0, section 3.1; RFC 7636.
struct CodeFlow: Sendable, CustomReflectable {
    private let role: String
    private let redirectURI: String
    private let verifier: String
    private let service: SecurityTokenService

    init(_ attempt: SignInAttempt, service: SecurityTokenService) {
        self.role = attempt.role
        self.redirectURI = attempt.redirectURI
        self.verifier = attempt.verifier
        self.service = service
    }

    /// The OAuth parameter `state`.
    ///
    /// The issuer returns it to the browser, and the browser refuses a code that comes without it.
    var state: String { self.digest(for: "state ") }

    /// The URL of the issuer's sign-in page, to which the console sends the browser.
    func authorizationURL() async throws(STSError) -> String {
        let (role, issuer, metadata) = try await self.parties()
        guard let page = metadata.authorization?.text else {
            throw .issuer("it has no authorization_endpoint with HTTPS")
        }
        return page + (page.contains("?") ? "&" : "?")
            + Self.form([
                "response_type": "code",
                "client_id": role.trust.audience,
                "redirect_uri": self.redirectURI,
                "scope": (["openid"] + issuer.scopes).joined(separator: " "),
                "state": self.state,
                "nonce": self.digest(for: "nonce "),
                "code_challenge": self.digest(for: ""),
                "code_challenge_method": "S256",
            ])
    }

    /// Exchanges the authorization code for a token, and the token for a temporary key that lasts at most `seconds`.
    func finish(code: String, seconds: Int64, event: inout AuditEvent) async throws(STSError) -> TemporaryKey {
        let (role, issuer, metadata) = try await self.parties()
        guard let url = metadata.token else { throw .issuer("it has no token_endpoint with HTTPS") }
        var request = IssuerRequest(url: url, caFile: issuer.caFile)
        var fields = [
            "grant_type": "authorization_code", "code": code, "redirect_uri": self.redirectURI,
            "code_verifier": self.verifier,
        ]
        let secret = issuer.secret.revealed
        if secret.isEmpty || metadata.takesSecretInForm {
            fields["client_id"] = role.trust.audience
            fields["client_secret"] = secret.isEmpty ? nil : secret
        } else {
            let pair = [role.trust.audience, secret].map { PercentEncoding.encode($0.utf8) }
            request.authorization = "Basic " + Base64.text(Array(pair.joined(separator: ":").utf8))
        }
        request.form = Self.form(fields)
        let token = try WebToken(parsing: try await self.service.issuers.document(request)["id_token"]?.text ?? "")
        guard token.claims["nonce"]?.text == self.digest(for: "nonce ") else {
            throw .token("belongs to another sign-in")
        }
        let accepted = try await self.service.accept(token, as: self.role, event: &event)
        return try self.service.issue(to: accepted, seconds: seconds, policy: nil, from: nil)
    }

    private func parties() async throws(STSError) -> (RoleRecord, IssuerRecord, IssuerMetadata) {
        let identities = try await self.service.index().record.identities
        guard let role = identities.roles[self.role], role.signsIn, let issuer = identities.issuers[role.trust.issuer]
        else { throw .denied("This role does not sign in to the console.") }
        return (role, issuer, try await self.service.issuers.metadata(of: issuer))
    }

    private func digest(for purpose: String) -> String {
        Base64.urlText(Digest.sha256(of: Array((purpose + self.verifier).utf8)))
    }

    private static func form(_ fields: [String: String]) -> String {
        fields.sortedByName.map { "\($0.key)=\(PercentEncoding.encode($0.value.utf8))" }.joined(separator: "&")
    }

    var customMirror: Mirror { Mirror(self, children: []) }
}

extension RoleRecord {
    fileprivate var signsIn: Bool { self.console != .off && !self.isDisabled }
}

extension SecurityTokenService: SignInProviders {
    package func roles() async throws(AdminError) -> [(role: String, issuer: String)] {
        do throws(STSError) {
            return try await self.index().record.identities.roles.sortedByName.filter(\.value.signsIn).map {
                ($0.key, $0.value.trust.issuer)
            }
        } catch { throw AdminError(error) }
    }

    package func begin(_ attempt: SignInAttempt) async throws(AdminError) -> (url: String, state: String) {
        let flow = CodeFlow(attempt, service: self)
        do throws(STSError) { return (try await flow.authorizationURL(), flow.state) } catch { throw AdminError(error) }
    }

    package func finish(
        _ attempt: SignInAttempt,
        code: String,
        seconds: Int64,
        event: inout AuditEvent
    ) async throws(AdminError) -> TemporaryKey {
        do throws(STSError) {
            return try await CodeFlow(attempt, service: self).finish(code: code, seconds: seconds, event: &event)
        } catch { throw AdminError(error) }
    }
}

extension AdminError {
    fileprivate init(_ error: STSError) {
        self.init(error.status < 500 ? .unauthorized : .unavailable, error.message)
    }
}
