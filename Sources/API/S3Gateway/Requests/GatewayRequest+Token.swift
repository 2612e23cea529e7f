package import ObjectStore
import S3Protocol

/// Client tokens: the headers by which a retry is recognized.
///
/// The signature is not used: two writers of one lock can share it.
/// Source: docs/reference/retries.md.
extension GatewayRequest {
    /// The id that the SDKs of AWS send in all tries of a request; nil if it may not be unique.
    package var invocationID: ClientToken? {
        guard var token = self.token(in: "amz-sdk-invocation-id", forbidsReuse: false) else { return nil }
        switch RequestIDSource(self.headers) {
        case .program: break
        case .uniqueSDK(let isFirstTry): token.isFirstTry = isFirstTry
        case .collidingSDK, .unknownSDK: return nil
        }
        return token
    }

    /// The token of a RenameObject, which counts for every try, as in S3.
    var renameToken: ClientToken? {
        guard let token = self.token(in: "x-amz-client-token", forbidsReuse: true) else { return self.invocationID }
        return RequestIDSource(self.headers) == .collidingSDK ? nil : token
    }

    private func token(in header: String, forbidsReuse: Bool) -> ClientToken? {
        guard self.recognizesRetries, !self.isForm, let text = self.headers.first(header), !text.isEmpty else {
            return nil
        }
        // A client may renew its temporary key between two tries.
        let accessKey =
            if case .user(let verified, _) = self.sender, let user = self.sender.user {
                user.session == nil ? verified.accessKey : "session of \(user.id)"
            } else { "" }
        let conditions = self.headers.filter(\.isCondition).map { "\($0.name):\($0.value)" }
        return ClientToken(text, accessKey: accessKey, conditions: conditions.sorted(), forbidsReuse: forbidsReuse)
    }
}

extension HeaderField {
    fileprivate var isCondition: Bool {
        self.name.hasPrefix("if-") || self.name.hasPrefix("x-amz-copy-source-if-")
            || self.name.hasPrefix("x-amz-rename-source-if-")
    }
}
