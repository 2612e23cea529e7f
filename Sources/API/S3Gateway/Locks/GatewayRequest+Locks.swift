import AccessPolicy
import ObjectStore
import S3Protocol
import StoreModel

/// The permissions of object lock.
///
/// No ACL grants them: without a policy only the bucket's owner has them. Source: S3 User Guide, "Locking objects with
/// Object Lock", "Required permissions".
extension GatewayRequest {
    /// The lock that the headers give a new object.
    ///
    /// - Throws: `InvalidArgument`; `AccessDenied` if the sender may not set the lock.
    func newLock() throws(S3Error) -> ObjectLock {
        let lock = try LockHeaders.read(self.headers, at: self.received)
        if lock.retention != nil { try self.require(.putObjectRetention, setting: lock) }
        if lock.legalHold != nil { try self.require(.putObjectLegalHold, setting: lock) }
        return lock
    }

    /// The parts of a lock that the sender may see.
    func visiblePart(of lock: ObjectLock) -> ObjectLock {
        guard !lock.isEmpty else { return lock }
        var lock = lock
        if (try? self.require(.getObjectRetention)) == nil { lock.retention = nil }
        if (try? self.require(.getObjectLegalHold)) == nil { lock.legalHold = nil }
        return lock
    }

    /// Whether the request asks to bypass GOVERNANCE retention at a key, and its sender may do so.
    func bypassesGovernance(at key: ObjectKey, context: () throws(S3Error) -> PolicyContext) -> Bool {
        guard self.headers.first("x-amz-bypass-governance-retention")?.lowercased() == "true" else { return false }
        return (try? self.require("s3:BypassGovernanceRetention", at: key, context: context)) != nil
    }

    /// Throws `AccessDenied` unless the sender may perform an operation on the request's object.
    func require(_ operation: S3Operation, setting lock: ObjectLock = ObjectLock()) throws(S3Error) {
        try self.require(operation.action(hasVersion: false), at: self.object.key) { () throws(S3Error) in
            try self.policyContext(setting: lock)
        }
    }

    /// The context of policies for a request that sets this lock.
    func policyContext(setting lock: ObjectLock) throws(S3Error) -> PolicyContext {
        var context = try self.policyContext(version: self.target["versionId"])
        context.set(lock, at: self.received)
        return context
    }

    private func require(
        _ action: String,
        at key: ObjectKey,
        context: () throws(S3Error) -> PolicyContext
    ) throws(S3Error) {
        try self.authorize(.init(name: action, authority: .bucketOwner), key: key, context: context())
    }
}

extension PolicyContext {
    /// Sets the condition keys of the lock that a request sets.
    ///
    /// A client computes its date before the request arrives, and by its own clock. So a time within 15 minutes of
    /// whole days counts as those, and any other as its exact fraction, which neither a minimum nor a maximum rounds.
    mutating func set(_ lock: ObjectLock, at now: CalendarTime) {
        self["s3:object-lock-legal-hold"] = lock.legalHold.map { [LockHeaders.status($0)] }
        guard let retention = lock.retention else { return }
        let days = Double(Int64(retention.until) - now.seconds) / 86_400
        let isWhole = abs(days - days.rounded()) * 86_400 <= 15 * 60
        self["s3:object-lock-mode"] = [retention.mode.name]
        self["s3:object-lock-retain-until-date"] = [retention.date]
        self["s3:object-lock-remaining-retention-days"] = [isWhole ? String(Int64(days.rounded())) : String(days)]
    }
}
