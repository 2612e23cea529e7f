package import OutgoingHTTP

/// A request to an issuer: a GET, or a POST if it has a form.
package struct IssuerRequest: Sendable, CustomReflectable {
    package let url: ServerURL
    /// The path of a PEM file with the CA certificates to trust; empty to trust those of the system.
    package let caFile: String
    package var authorization: String?
    package var form: String?

    package var customMirror: Mirror { Mirror(self, children: []) }
}

/// Sends requests to issuers, and reads their CA and token files; each call has a limit of time and of bytes.
///
/// The descriptions of errors are shown to clients.
package protocol IssuerTransport: Sendable {
    func send(_ request: IssuerRequest) async throws -> (status: Int, text: String)

    func read(file path: String) async throws -> [UInt8]
}
