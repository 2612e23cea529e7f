import ObjectStore
import S3Protocol

/// Client tokens: the headers by which a retry is recognized.
///
/// `amz-sdk-request` is not used, since HTTP libraries repeat `attempt=1` on their own; nor is the
/// signature, which two writers of one lock can share. Source: docs/reference/retries.md.
extension GatewayRequest {
    /// The id that the SDKs of AWS send in all tries of a request.
    var invocationID: ClientToken? { self.token(in: "amz-sdk-invocation-id", forbidsReuse: false) }

    /// The token of a RenameObject.
    var renameToken: ClientToken? {
        self.token(in: "x-amz-client-token", forbidsReuse: true) ?? self.invocationID
    }

    private func token(in header: String, forbidsReuse: Bool) -> ClientToken? {
        guard !self.isForm, let text = self.headers.first(header), !text.isEmpty else { return nil }
        let accessKey =
            if case .user(let verified, _) = self.sender { verified.accessKey } else { "" }
        let conditions = self.headers.filter(\.isCondition).map { "\($0.name):\($0.value)" }
        return ClientToken(
            text,
            accessKey: accessKey,
            conditions: conditions.sorted(),
            forbidsReuse: forbidsReuse
        )
    }
}

extension HeaderField {
    fileprivate var isCondition: Bool {
        self.name.hasPrefix("if-") || self.name.hasPrefix("x-amz-copy-source-if-")
            || self.name.hasPrefix("x-amz-rename-source-if-")
    }
}
