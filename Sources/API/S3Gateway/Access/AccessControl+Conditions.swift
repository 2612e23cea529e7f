import AccessPolicy
import ObjectStore
import S3Protocol
import StoreModel

extension AccessControl {
    /// Throws unless the sender may read what the condition of a write compares.
    ///
    /// Whether the condition holds reveals something about the ETag, size or time of the object that is replaced or
    /// deleted: that requires `s3:GetObject`, too. `If-None-Match: *` and `If-Match: *` reveal only whether there is an
    /// object, which users who may write or delete it may know.
    /// Source: S3 User Guide, "How to prevent object overwrites with conditional writes" and "How to perform
    /// conditional deletes".
    func checkCondition(of operation: S3Operation, _ request: GatewayRequest) async throws(S3Error) {
        let comparesObject: Bool
        switch operation.effect {
        case .createsObject:
            comparesObject = try TargetCondition(request.headers).comparesObject || request.extendsObject(by: operation)
        case .deletesObject:
            comparesObject = try DeleteCondition(request.headers).comparesObject
        case .renamesObject:
            comparesObject = ReadConditions(reading: request.headers).comparesObject
        case .none, .preparesObject: return
        }
        guard comparesObject else { return }
        try await self.checkReading(
            of: request.object,
            version: request.version(),
            request: request,
            context: request.policyContext(version: nil)
        )
    }

    /// Throws unless the sender may read the object, or may know that there is none.
    ///
    /// The object is looked up only if its ACL or its tags decide. That happens before the change: if another object
    /// replaces it in between, the condition is still compared with that one's ETag.
    func checkReading(
        of name: ObjectName,
        version: VersionName?,
        request: GatewayRequest,
        context: PolicyContext
    ) async throws(S3Error) {
        let authorization = try request.authorize(
            .init(.getObject, hasVersion: version != nil),
            key: name.key,
            context: context.with("s3:VersionId", version?.description)
        )
        guard authorization.verdict == .open else { return }
        if let object = try await self.existingObject(authorization.scoped(name), version: version) {
            try authorization.check(.read, on: object)
        } else if !authorization.mayList {
            throw S3Error(.accessDenied)
        }
    }

    /// Throws unless a new authorization lets a transfer go on that has begun to read an object.
    ///
    /// The version is read again only if its grants or tags decide. If it is gone, its owner may have ended the right
    /// just before, so the sender then needs the right to its replacement.
    func checkStillReads(
        _ object: ObjectSummary,
        at name: ObjectName,
        by authorization: Authorization
    ) async throws(S3Error) {
        guard authorization.verdict == .open, name.snapshot == nil else {
            return try authorization.check(.read, on: object)
        }
        let ownership = ACL(owner: authorization.list(of: object).owner)
        if authorization.deferred == nil, authorization.isGranted(.read, by: ownership) { return }
        guard let present = try await self.existingObject(authorization.scoped(name), version: object.name) else {
            throw S3Error(.accessDenied, "The object was deleted during this request.")
        }
        if present.version != object.version { try authorization.check(.read, on: object) }
        try authorization.check(.read, on: present)
    }

    /// Reads a version for a decision; nil if there is none, or a delete marker.
    func existingObject(_ name: ObjectName, version: VersionName?) async throws(S3Error) -> ObjectSummary? {
        do throws(ClusterError) {
            return try await self.store.open(name, version: version).summary
        } catch {
            switch error.code {
            case .objectNotFound, .versionNotFound, .versionIsMarker: return nil
            default: throw S3Error(error, about: ErrorSubject(bucket: name.bucket.name.text))
            }
        }
    }
}
