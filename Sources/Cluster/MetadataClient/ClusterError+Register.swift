import ObjectStore
package import Register
import StoreModel

extension ClusterError {
    /// The error of an operation that fails because of a register.
    package init(_ error: RegisterError) {
        switch error {
        case .unavailable(let needed, let answered, let mayHaveHappened):
            self.init(
                mayHaveHappened ? .outcomeUnknown : .quorumUnavailable,
                facts: ["needed": "\(needed)", "answered": "\(answered)"]
            )
        // A fence does not prove that the bucket is gone: its deletion may be aborted.
        case .contended, .fenced: self.init(.busy, cause: error)
        case .unknownOutcome: self.init(.outcomeUnknown, cause: error)
        case .damaged(let key):
            // The key of an object may have control characters, so callers name it.
            let subject = key.bucket == nil ? "\(key)" : "the key"
            self.init(
                .internalError,
                "the record of \(subject) cannot be decoded, before or after the change",
                cause: UndecodableRecord(of: key, reason: RecordError.invalid("record"))
            )
        case .noLayout: self.init(.notReady)
        }
    }
}
