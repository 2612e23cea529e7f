import AccessPolicy
import ObjectStore
import S3Protocol
import StoreModel

/// What a policy has to know to judge the read of a snapshot as that of a version in the bucket.
///
/// Both fields are nil for a list, for a missing key, and if the policy does not depend on them.
struct SnapshotFacts: Sendable {
    /// The id of the version that the snapshot has of the key.
    var version: VersionName?
    /// The tags that the bucket's version with this id has now; nil if there is no such version.
    var presentTags: [Tag]?
}

extension AccessControl {
    /// The access control for an object in a snapshot, or for its list if `name` is nil.
    ///
    /// A snapshot never changes, so the operation later finds the version that is read here.
    func access(toSnapshotOf bucket: BucketAccess, reading name: ObjectName?) async throws(S3Error) -> BucketAccess {
        var facts = SnapshotFacts()
        guard let name, bucket.hasCondition(on: { $0.dependsOnTags || $0.name == PolicyConditionKey.versionID }),
            let old = try await self.existingObject(name, version: nil)
        else { return bucket.readingSnapshot(facts) }

        facts.version = old.name ?? .null
        if bucket.dependsOnTags {
            let present = ObjectName(name.bucket, name.key)
            facts.presentTags = try await self.existingObject(present, version: facts.version)?.tags
        }
        return bucket.readingSnapshot(facts)
    }

    /// The access control for a present object of a bucket whose web site may have published it.
    func access(_ bucket: BucketAccess, toPresent name: ObjectName, for user: S3User?) async throws(S3Error)
        -> BucketAccess
    {
        guard bucket.drafts != .shown, !bucket.isOwned(by: user), !bucket.grants(.read, to: user),
            let publication = bucket.bucket.settings.publication, publication != .lost
        else { return bucket }
        let published = ObjectName(name.bucket, name.key, snapshot: publication.generation)
        do throws(S3Error) {
            return bucket.publishing(try await self.existingObject(published, version: nil)?.version)
        } catch {
            // Another publication has deleted the snapshot meanwhile.
            throw error.code == .noSuchBucket ? S3Error(.slowDown) : error
        }
    }
}
