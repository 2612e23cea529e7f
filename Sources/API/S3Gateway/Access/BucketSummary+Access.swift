import AccessPolicy
package import ObjectStore
import StoreModel

extension BucketSummary {
    /// Whether the bucket's ACL or its policy allows something to the public.
    ///
    /// Source: S3 User Guide, "The meaning of public".
    package var isPublic: Bool {
        let policy = self.settings[.policy].map { BucketPolicy(stored: $0, bucket: self.name.text) }
        let block = PublicAccessBlock(of: self.settings)
        return self.settings.access.isPublic && !block.ignoresPublicAcls
            || policy?.isPublic == true && !block.restrictsPublicBuckets
    }

    /// Whether a public ACL of an object would take effect.
    package var heedsPublicACLs: Bool {
        ObjectOwnership(of: self.settings) != .enforced && !PublicAccessBlock(of: self.settings).ignoresPublicAcls
    }

    /// Whether the user is root or the bucket's owner.
    package func isOwned(by user: S3User?) -> Bool {
        Authorizer.allows(user, .listBuckets, onPropertyOf: self.settings.access.owner)
    }

    /// Whether an administrator's grant or the bucket's ACL names the user.
    package func isGranted(to user: S3User) -> Bool {
        let grants = try? BucketGrants(policy: self.settings[.policy], of: self.name)
        return grants?.permissions(of: user.id).isEmpty == false
            || self.settings.access.grants.contains { $0.grantee == .user(user.recordID) }
    }
}
