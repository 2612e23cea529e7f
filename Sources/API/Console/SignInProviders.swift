package import AdminAPI
package import HTTPServer
package import S3Gateway

/// The identity providers through which users sign in to the console, by OpenID Connect's authorization code flow.
///
/// Each call throws `unauthorized` for a refusal, and `unavailable` if the provider or the cluster does not answer.
package protocol SignInProviders: Sendable {
    /// The roles that may sign in, by name.
    func roles() async throws(AdminError) -> [(role: String, issuer: String)]

    /// The provider's page to which the browser goes, and the value that the provider returns with its code.
    func begin(_ attempt: SignInAttempt) async throws(AdminError) -> (url: String, state: String)

    /// Exchanges the provider's code for a key that lasts at most `seconds`.
    func finish(
        _ attempt: SignInAttempt,
        code: String,
        seconds: Int64,
        event: inout AuditEvent
    ) async throws(AdminError) -> TemporaryKey
}

/// One sign-in; the browser keeps these values between its two requests.
package struct SignInAttempt: Sendable, CustomReflectable {
    package let role: String
    /// The provider checks this address against its registration.
    package let redirectURI: String
    /// A random secret (RFC 7636).
    package let verifier: String

    package var customMirror: Mirror { Mirror(self, children: []) }
}
