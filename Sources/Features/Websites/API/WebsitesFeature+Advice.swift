package import AdminAPI
package import ObjectStore
import StoreModel

extension WebsitesFeature {
    /// Names the sites that have lost their publication in a recovery.
    package static func advice(on buckets: [BucketSummary]) -> StatusWarning? {
        StatusWarning(
            advice: "web sites that are offline until they are published again",
            about: buckets.filter { $0.settings.publication == .lost && $0.settings[.website] != nil }.map(\.name.text),
            cure: "check their drafts, then: triolet website publish BUCKET"
        )
    }
}
