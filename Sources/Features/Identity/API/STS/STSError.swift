import ObjectStore
import S3Gateway
import S3Protocol

/// An error of the Security Token Service, whose codes and document differ from those of S3.
///
/// Source: AWS STS API Reference, "AssumeRoleWithWebIdentity" and "Common Errors".
package struct STSError: Error, Hashable, Sendable {
    let code: String
    package let message: String
    package var status = 400

    static func invalid(_ message: String) -> Self {
        Self(code: "ValidationError", message: message)
    }

    static func denied(_ message: String) -> Self {
        Self(code: "AccessDenied", message: message, status: 403)
    }

    /// `problem` completes the sentence "The token …".
    static func token(_ problem: String) -> Self {
        Self(code: "InvalidIdentityToken", message: "The token \(problem).")
    }

    /// The error for an issuer that does not answer, or answers wrongly; the SDKs of AWS retry after this error.
    static func issuer(_ problem: String) -> Self {
        Self(code: "IDPCommunicationError", message: "The issuer cannot be used: \(problem).", status: 503)
    }
}

extension STSError {
    init(_ error: S3Error) {
        let code =
            switch error.code {
            case .malformedPolicy: "MalformedPolicyDocument"
            case .invalidAccessKeyId, .invalidToken: "InvalidClientTokenId"
            default: error.code.rawValue
            }
        self.init(code: code, message: error.message, status: error.status)
    }

    init(_ error: ClusterError) { self.init(S3Error(error, about: ErrorSubject())) }
}
