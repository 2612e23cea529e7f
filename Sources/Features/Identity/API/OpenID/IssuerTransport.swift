package import OutgoingHTTP

/// A request to an issuer: a GET, or a POST if it has a form.
package struct IssuerRequest: Sendable, CustomReflectable {
    package let url: ServerURL
    /// See `IssuerRecord.caFile`.
    package let caFile: String
    package var authorization: String?
    package var form: String?

    package var customMirror: Mirror { Mirror(self, children: []) }
}

/// Reaches issuers and the files for them; time and bytes of each call are bounded.
///
/// The descriptions of errors are shown to clients.
package protocol IssuerTransport: Sendable {
    func send(_ request: IssuerRequest) async throws -> (status: Int, text: String)

    func read(file path: String) async throws -> [UInt8]
}
