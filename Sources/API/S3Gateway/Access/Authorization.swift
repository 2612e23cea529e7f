import AccessPolicy
package import ObjectStore
package import S3Protocol
package import StoreModel

/// The result of authorizing a request, before the object is read.
package struct Authorization: Sendable {
    package enum Verdict: Hashable, Sendable {
        /// Regardless of the object's ACL.
        case allowed
        /// The object's ACL decides.
        case open
    }

    /// A policy decision that depends on the tags of the object.
    struct DeferredDecision: Sendable {
        let identity: S3User?
        let access: BucketAccess
        var request: BucketPolicy.DecisionRequest
    }

    /// The authorization for the one version of a key that is no draft, since a web site has published it.
    final class Published: Sendable {
        let version: VersionID
        let authorization: Authorization

        init(_ version: VersionID, authorization: Authorization) {
            self.version = version
            self.authorization = authorization
        }
    }

    /// Allows everything, whatever the object is.
    static let unrestricted = Authorization(
        sender: "",
        hasSignature: true,
        verdict: .allowed,
        mayList: true,
        ignoresPublicGrants: false
    )

    /// Default of requests that were not authorized: allows nothing but what an object's ACL grants.
    static let none = Authorization(
        sender: "",
        hasSignature: false,
        verdict: .open,
        mayList: false,
        ignoresPublicGrants: true
    )

    /// The canonical id of the sender, as stored records have it.
    let sender: String
    let hasSignature: Bool
    package var verdict: Verdict
    /// Whether the sender may learn that the key is absent: it may list the bucket, or a policy for MinIO lets it read.
    ///
    /// False unless the action is one on an existing object.
    var mayList: Bool
    /// Whether the bucket ignores public grants (`IgnorePublicAcls`), or the object may be a draft.
    var ignoresPublicGrants: Bool
    /// The owner of all objects in the bucket, whose ACLs do not count (`BucketOwnerEnforced`).
    var enforcedOwner: String?
    /// Whether only the owner in an object's ACL counts: a snapshot must not keep it public.
    var ignoresGrants = false
    /// Whether the sender has no right from having written an object: see ``BucketAccess/letsOwnObjects(_:context:)``.
    var ignoresOwnership = false
    /// Whether the sender may read or set the ACL of an object that has no grants, by an administrator's grant.
    ///
    /// That reveals and changes nothing, and s3cmd does it with each copy.
    var confirmsPrivacy = false
    var published: Published?
    var deferred: DeferredDecision?
    /// Whether the sender is denied both an absent key and a private object of the bucket's owner.
    ///
    /// The source of a live import has only those, so such a sender must cause no request to it.
    var skipsUpstream = false
    /// The values of condition keys under which the action was authorized.
    var context = PolicyContext()

    /// Sets the tags that the body of the request gives the object, for the policy.
    mutating func set(requestTags tags: [Tag]) {
        self.deferred?.request.context.set(requestTags: tags)
    }

    /// Throws `AccessDenied` unless the sender has the permission for the object.
    package func check(_ permission: Permission, on object: @autoclosure () -> ObjectSummary) throws(S3Error) {
        if self.verdict == .allowed, self.deferred == nil { return }
        let object = object()
        if let published = self.published, published.version == object.version {
            return try published.authorization.check(permission, on: object)
        }
        try self.check(permission, on: object, tags: object.tags)
        // A snapshot must not keep a right that a change of tags has ended in the bucket.
        if let tags = self.deferred?.access.snapshot?.presentTags, tags != object.tags {
            try self.check(permission, on: object, tags: tags)
        }
    }

    private func check(_ permission: Permission, on object: ObjectSummary, tags: [Tag]) throws(S3Error) {
        var verdict = self.verdict
        if let deferred = self.deferred {
            var request = deferred.request
            request.context.add(existingTags: tags)
            switch deferred.access.decision(on: request, of: deferred.identity) {
            case .allowed: verdict = .allowed
            case .denied: throw deferred.access.denial
            case .silent: break
            }
        }
        let list = self.list(of: object)
        guard verdict == .allowed || self.isGranted(permission, by: list) || self.confirmsPrivacy && list.grants.isEmpty
        else {
            throw S3Error(.accessDenied)
        }
    }

    /// The name under which the object is opened for this sender.
    func scoped(_ name: ObjectName) -> ObjectName {
        var name = name
        name.skipsUpstream = self.skipsUpstream
        return name
    }

    /// The effective ACL of an object.
    func list(of object: ObjectSummary) -> ACL {
        object.access.effective(enforcedOwner: self.enforcedOwner ?? (self.ignoresGrants ? object.access.owner : nil))
    }

    func isGranted(_ permission: Permission, by access: ACL) -> Bool {
        access.grants(
            permission,
            to: self.ignoresOwnership && access.owner == self.sender ? Principal.anonymousID : self.sender,
            hasSignature: self.hasSignature,
            ignoringPublic: self.ignoresPublicGrants
        )
    }

    /// Replaces errors that reveal which keys exist by `AccessDenied` if the sender may not list them.
    func redacted(_ error: S3Error) -> S3Error {
        switch error.code {
        case .noSuchKey, .noSuchVersion, .methodNotAllowed:
            self.mayList ? error : S3Error(.accessDenied)
        default: error
        }
    }
}

extension ACL {
    /// Whether the ACL grants the user a permission.
    ///
    /// The owner may always read and write the ACL. Source: S3 User Guide, "Access control list overview".
    func grants(_ permission: Permission, to user: String, hasSignature: Bool, ignoringPublic: Bool) -> Bool {
        if user == self.owner, hasSignature {
            if !self.isOwnerLimited { return true }
            if permission == .readAccess || permission == .writeAccess { return true }
        }
        return self.grants.contains { grant in
            guard grant.permission == permission || grant.permission == .fullControl else { return false }
            return switch grant.grantee {
            case .user(let id): id == user && hasSignature
            case .allUsers: !ignoringPublic
            case .authenticated: hasSignature && !ignoringPublic
            case .logDelivery: false
            }
        }
    }

    /// Whether a bucket's public access block refuses every write of this ACL, also by root.
    package func isBlocked(by settings: BucketSettings) -> Bool {
        self.isPublic && PublicAccessBlock(of: settings).blocksPublicAcls
    }
}

extension ObjectSummary {
    /// An object that does not exist yet, with all that an ``Authorization`` reads of it.
    init(privateTo owner: String, tags: [Tag] = []) {
        self.init(
            version: .unstored,
            etag: "",
            size: 0,
            storageClass: .standard,
            modified: HybridTime(microseconds: 0),
            metadata: ObjectMetadata(),
            checksums: [],
            tags: tags,
            access: ACL(owner: owner)
        )
    }
}

extension ACL {
    /// The ACL that counts: a private one of `enforcedOwner`, or this one if that is nil.
    func effective(enforcedOwner: String?) -> ACL { enforcedOwner.map { ACL(owner: $0) } ?? self }
}
