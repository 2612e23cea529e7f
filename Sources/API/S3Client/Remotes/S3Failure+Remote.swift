package import ObjectStore
import S3Protocol
import StoreModel

/// What an error of another store means for an import or a replication.
extension S3Failure {
    /// Whether the error is MinIO's way to say that no key can have the requested name or prefix.
    package var isForName: Bool {
        self.status == 400 && ["XMinioInvalidObjectName", "XMinioInvalidResourceName"].contains(self.code)
    }

    /// Whether the error says that an import's request has reached the importing cluster itself, not the source.
    package var isFromTarget: Bool { self.code == S3Error.Code.importFromItself.rawValue }

    package var error: RemoteError {
        let words = ["\(self.status)", self.code, self.message].filter { !$0.isEmpty }
        var error = RemoteError(self.problem, words.joined(separator: " "))
        error.isOfTier = self.code == "XMinioBackendDown"
        error.slowDown = self.slowDown
        error.refusal = self.refusal
        return error
    }

    private var refusal: RemoteError.Refusal? {
        if self.status == 412 || self.code == "PreconditionFailed" { return .condition }
        if self.code == "InvalidPart" { return .parts }
        // B2 answers an unknown header with 400 and "Unsupported header".
        let isUnsupported = self.status == 400 && self.message.lowercased().contains(/unsupported|not supported/)
        return isUnsupported || self.status == 501 || self.code == "NotImplemented" ? .feature : nil
    }

    private var problem: JobProblem {
        if self.isForName { return .notAtSource }
        // A 404 without an S3 error code comes from a proxy, and the store behind it may only be restarting.
        if self.isTransient || self.code == "XMinioBackendDown" || self.status == 404 && self.code.isEmpty {
            return .sourceUnavailable
        }
        if self.code == "InvalidObjectState" { return .archived }
        if self.status == 400, self.message.lowercased().contains("encrypt") { return .needsCustomerKey }
        return self.status < 400 ? .sourceInvalid : .sourceDenied
    }
}
