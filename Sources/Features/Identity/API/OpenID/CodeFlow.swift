import Cryptography
package import HTTPServer
import S3Protocol
import StoreModel

/// One sign-in by the authorization code flow with PKCE.
///
/// The browser keeps the verifier, from which challenge and nonce follow. So no node stores anything, and another node
/// may finish the sign-in. Source: OpenID Connect Core 1.0, section 3.1; RFC 7636.
package struct CodeFlow: Sendable, CustomReflectable {
    private let role: String
    private let redirectURI: String
    private let verifier: String
    private let service: SecurityTokenService

    /// `verifier` is a random secret; the issuer checks `redirectURI` against its registration.
    package init(role: String, redirectURI: String, verifier: String, service: SecurityTokenService) {
        self.role = role
        self.redirectURI = redirectURI
        self.verifier = verifier
        self.service = service
    }

    /// The roles that may sign in, by name.
    package static func roles(
        of service: SecurityTokenService
    ) async throws(STSError) -> [(role: String, issuer: String)] {
        try await service.index().record.identities.roles.sortedByName.filter(\.value.signsIn).map {
            ($0.key, $0.value.trust.issuer)
        }
    }

    /// The value that the issuer returns to the browser, which refuses a code without it.
    package var state: String { self.digest(for: "state ") }

    /// The page of the issuer to which the browser goes.
    package func authorizationURL() async throws(STSError) -> String {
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

    /// Exchanges the code for a token, and that for a key which lasts at most `seconds`.
    package func finish(code: String, seconds: Int64, event: inout AuditEvent) async throws(STSError) -> TemporaryKey {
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
        return self.service.issue(to: accepted, seconds: seconds, policy: nil)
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

    package var customMirror: Mirror { Mirror(self, children: []) }
}

extension RoleRecord {
    fileprivate var signsIn: Bool { self.console != .off && !self.isDisabled }
}
