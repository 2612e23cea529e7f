import AccessPolicy
import AdminAPI
import AdminCore
import Coordinator
import MetadataClient
import ObjectStore
import Placement
import Runtime
import S3Gateway
import StoreModel

/// The advice of `triolet status` about access that may be wider than its owner expects.
extension ClusterOperations {
    /// Empty if the cluster's buckets or identities cannot be read.
    func accessAdvice() async -> [StatusWarning] {
        let store = self.access.store
        let kinds: [BucketDocument.Kind] = [
            .policy, .ownershipControls, .publicAccessBlock, .notification, .website, .publication,
        ]
        guard let listed = try? await store.metadata.listing().buckets(keeping: kinds),
            let record = try? await store.accessKeys()
        else { return [] }
        let buckets = listed.map { BucketSummary($0.0, $0.1) }
        let void = await store.metadata.environment.threads.run {
            Self.voidRestrictions(in: buckets, record, hasTLS: self.access.hasTLS)
        }
        return await self.adviceOnACLs(of: buckets.filter(\.heedsPublicACLs)) + void + FeatureAPIs.advice(on: buckets)
    }

    private func adviceOnACLs(of buckets: [BucketSummary]) async -> [StatusWarning] {
        let asked = buckets.filter { !$0.settings.access.isPublic }.map(\.id.number)
        let replies: [NodeID: PublicObjectSearch.Report?] =
            asked.isEmpty ? [:] : await self.relay.gather(.publicObjects(buckets: asked), from: self.members)
        let found = Set(replies.values.flatMap { $0?.found ?? [] })
        let unknown = Set(replies.values.flatMap { $0?.unknown ?? [] }).subtracting(found)
        return [
            StatusWarning(
                advice: "buckets with public ACLs",
                about: buckets.filter { $0.settings.access.isPublic || found.contains($0.id.number) }.map(\.name.text),
                cure:
                    "unless that is meant, set BlockPublicAcls and IgnorePublicAcls: aws s3api put-public-access-block"
            ),
            StatusWarning(
                advice: "buckets that are still being searched for public ACLs",
                about: buckets.filter { unknown.contains($0.id.number) }.map(\.name.text),
                cure: "ask again later"
            ),
        ].compactMap(\.self)
    }

    /// Names the stored policies that would be refused today, with the reason of the first.
    private static func voidRestrictions(in buckets: [BucketSummary], _ record: AccessKeysRecord, hasTLS: Bool)
        -> [StatusWarning]
    {
        var found: [(name: String, reason: String?)] = buckets.map { bucket in
            let policy = bucket.settings[.policy].map { BucketPolicy(stored: $0, bucket: bucket.name.text) }
            return ("bucket \(bucket.name)", policy?.voidRestriction(hasTLS: hasTLS))
        }
        found += record.identities.policies.sortedByName.map {
            ("policy \($0.key)", $0.value.voidRestriction(hasTLS: hasTLS))
        }
        found += record.keys.map { ("key \($0.id)", $0.policy?.voidRestriction(hasTLS: hasTLS)) }
        found.removeAll { $0.reason == nil }
        let advice = StatusWarning(
            advice: "policies with a restriction that never binds",
            about: found.map(\.name),
            cure: "rewrite them; the first has this fault: \(found.first?.reason ?? "")"
        )
        return [advice].compactMap(\.self)
    }
}
