import AccessPolicy
package import HTTPServer
import NIOHTTP1
package import ObjectStore
package import S3Protocol
package import StoreModel

/// An anonymous GetObject, which a feature makes in order to answer a request of an ``AnonymousPort``.
///
/// ``Authorizer`` judges it as `s3:GetObject` by the bucket's present rules, also if it reads a snapshot: an
/// administrator has chosen that snapshot to stand for the bucket. Where the ACL or the tags of an object decide, both
/// the snapshot's object and the key's present object have to pass, so that a snapshot keeps no right that has ended.
///
/// Source: docs/protocol/websites.md.
package struct AnonymousRead: Sendable {
    private let control: AccessControl
    /// The request with its authorization for the key.
    private let request: GatewayRequest
    private let snapshot: UInt64?

    /// Authorizes the read, except for what depends on the object.
    ///
    /// `snapshot` is the generation of the snapshot that is read; nil reads the present object.
    ///
    /// - Throws: `AccessDenied`.
    package init(
        _ key: ObjectKey,
        in access: BucketAccess,
        snapshot: UInt64?,
        for request: GatewayRequest,
        gateway: S3Service
    ) throws(S3Error) {
        let request = try request.addressing(key, in: access)
        let context = try request.policyContext(version: nil, of: .getObject)
        let authorization = try request.authorize(.init(.getObject), key: key, context: context)
        self.control = gateway.accessControl
        self.request = request.with(authorization, access: access)
        self.snapshot = snapshot
    }

    /// Opens the object, and finishes the authorization.
    ///
    /// - Throws: `AccessDenied`; `NoSuchKey` if the sender may learn that; `NoSuchBucket` also if the snapshot is
    ///   deleted; `InvalidRequest` for an object that needs the key of a client (SSE-C).
    package func open() async throws(S3Error) -> any ObjectHandle {
        let authorization = self.request.authorization
        let present = self.request.object
        let name = authorization.scoped(ObjectName(present.bucket, present.key, snapshot: self.snapshot))
        let object: any ObjectHandle
        do throws(ClusterError) { object = try await self.control.store.open(name) } catch {
            guard error.code == .objectNotFound else { throw S3Error(error, about: self.request.subject) }
            // The new error does not name the version of a delete marker.
            let absence = S3Error(.noSuchKey, nil, [.init("Key", present.key.description)])
            // A sender that may read any object of this key could tell from a refusal, too, that there is none.
            throw authorization.dependsOnObject ? authorization.redacted(absence) : absence
        }
        try await self.check(object.summary, by: self.request, isFresh: true)
        _ = try self.request.customerKey(toRead: object.summary.encryption, S3Settings())
        return object
    }

    /// Finishes the authorization for an object that an earlier read of the same key and snapshot has opened.
    ///
    /// - Throws: `AccessDenied`.
    package func check(_ object: ObjectSummary) async throws(S3Error) {
        try await self.check(object, by: self.request)
    }

    /// `isFresh` says that the object has just been read.
    private func check(_ object: ObjectSummary, by request: GatewayRequest, isFresh: Bool = false)
        async throws(S3Error)
    {
        let authorization = request.authorization
        try authorization.check(.read, on: object)
        guard self.snapshot != nil, authorization.dependsOnObject else { return }
        if let present = try await self.control.existingObject(authorization.scoped(request.object), version: nil) {
            try authorization.check(.read, on: present)
        } else if authorization.deferred != nil {
            // The last tags of the deleted object are not known.
            throw S3Error(.accessDenied)
        } else if !isFresh {
            // With the deletion the snapshot has lost the grants that the last object lacked.
            _ = try await self.open()
        }
    }

    /// Returns the response with the content of an object that has passed ``open()`` or ``check(_:)``.
    ///
    /// The response has the object's ETag, time and `metadata`, and no other header of S3. A long download is reset
    /// when its right ends (rule AUTH-4), or when `isServed` returns false for the present settings of the bucket.
    ///
    /// - Parameters:
    ///   - object: The object.
    ///   - metadata: The headers that describe the content.
    ///   - conditions: The conditions and the range that apply.
    ///   - isServed: Whether the feature still serves the bucket.
    /// - Returns: nil if the content was deleted before anything of it was read.
    /// - Throws: `PreconditionFailed`, `InvalidRange`, and the errors of a read.
    package func response(
        with object: any ObjectHandle,
        metadata: ObjectMetadata,
        conditions: [HeaderField],
        isServed: @escaping @Sendable (BucketSettings) -> Bool
    ) async throws(S3Error) -> HTTPResponse? {
        let summary = object.summary
        let shown = ObjectSummary(
            version: summary.version,
            etag: summary.etag,
            size: summary.size,
            storageClass: .standard,
            modified: summary.modified,
            metadata: metadata,
            checksums: []
        )
        let head = try ObjectResponse(shown, self.request.target, conditions, at: self.request.now)
        if case .notModified = head.status { return HTTPResponse(.notModified, headers: head.headers) }
        self.request.permissions.keep(self.request, as: .getObject)
        let result = try await ObjectOperations.respond(head, with: object, key: nil, to: self.request) {
            renewed,
            _ throws(S3Error) in
            guard let access = renewed.access, isServed(access.bucket.settings) else { throw S3Error(.accessDenied) }
            if self.snapshot == nil {
                try await self.control.checkStillReads(summary, at: renewed.object, by: renewed.authorization)
            } else {
                // The gateway has authorized the request again as one of the S3 port.
                let open = try Authorizer.authorize(
                    nil,
                    .init(.getObject),
                    on: .bucket(access.showingDrafts, key: renewed.resource.key),
                    context: renewed.authorization.context
                )
                try await self.check(summary, by: renewed.with(open, access: access))
            }
        }
        guard case .whole(let response)? = result else { return nil }
        return response
    }
}

extension Authorization {
    /// Whether the ACL or the tags of an object decide, and not the policy alone.
    fileprivate var dependsOnObject: Bool { self.verdict == .open || self.deferred != nil }
}
