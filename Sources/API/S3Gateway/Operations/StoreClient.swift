package import ObjectStore
package import S3Protocol
package import StoreModel

/// A part of the gateway that uses the object store, whose errors become those of S3.
///
/// Conforming types are classes, because each `async` call would copy a struct and retain all of its references.
package protocol StoreClient: AnyObject, Sendable {
    var store: any ObjectStore { get }
}

extension StoreClient {
    /// The bucket of a request.
    package func bucket(_ request: GatewayRequest) async throws(S3Error) -> BucketSummary {
        if let access = request.access { return access.bucket }
        return try await self.withS3Errors(request.subject) { () throws(ClusterError) in
            try await self.bucket(request.bucket, for: request)
        }
    }

    /// Reads a bucket, and pins its id for the rest of the request.
    ///
    /// - Throws: `bucketNotFound`, also if the request has read another bucket of that name.
    package func bucket(_ name: BucketName, for request: GatewayRequest) async throws(ClusterError) -> BucketSummary {
        let bucket = try await self.store.bucket(name)
        guard request.permissions.pin(bucket.id, as: name) else {
            throw ClusterError(.bucketNotFound, bucket: name)
        }
        return bucket
    }

    /// Throws if the bucket does not exist.
    func checkBucket(_ request: GatewayRequest) async throws(S3Error) {
        _ = try await self.bucket(request)
    }

    /// Opens the object of a request, and checks the sender's permission.
    func openedObject(_ request: GatewayRequest, permission: Permission) async throws(S3Error) -> any ObjectHandle {
        let version = try request.version()
        do throws(S3Error) {
            let object = try await self.withS3Errors(request.subject) { () throws(ClusterError) in
                try await self.store.open(request.authorization.scoped(request.object), version: version)
            }
            try request.authorization.check(permission, on: object.summary)
            return object
        } catch { throw request.authorization.redacted(error) }
    }

    /// Calls the store, and hides which keys exist from users who may not list them.
    func withS3Errors<Value: Sendable>(
        _ subject: ErrorSubject,
        redactedFor authorization: Authorization,
        _ work: () async throws(ClusterError) -> Value
    ) async throws(S3Error) -> Value {
        do throws(ClusterError) { return try await work() } catch {
            if error.code == .sourceIsMarker, !authorization.mayList {
                throw S3Error(.accessDenied)
            }
            throw authorization.redacted(S3Error(error, about: subject))
        }
    }

    /// Runs a copy in the store.
    ///
    /// The log records a cancellation, and errors reveal no more of the source than the sender may read.
    func copying<Value: Sendable>(
        for request: GatewayRequest,
        about subject: ErrorSubject,
        as reading: Authorization,
        _ copy: () async throws(ClusterError) -> Value
    ) async throws(S3Error) -> Value {
        try await self.withS3Errors(subject, redactedFor: reading) { () throws(ClusterError) in
            do throws(ClusterError) { return try await copy() } catch {
                if error.code == .cancelled { request.record.update { $0.isCancelled = true } }
                throw error
            }
        }
    }

    /// Calls the store, and translates its errors to those of S3.
    package func withS3Errors<Value: Sendable>(
        _ subject: @autoclosure () -> ErrorSubject,
        _ work: () async throws(ClusterError) -> Value
    ) async throws(S3Error) -> Value {
        do throws(ClusterError) {
            return try await work()
        } catch {
            throw S3Error(error, about: subject())
        }
    }
}
