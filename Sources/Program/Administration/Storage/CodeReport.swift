import Placement
import StoreModel

/// The erasure codes of the cluster: `GET /v1/codes`.
package struct CodeReport: Hashable, Sendable, Codable {
    package struct Code: Hashable, Sendable, Codable {
        /// Data and parity chunks of a stripe: `4+2`.
        package var name: String
        /// The number of nodes, whichever they are, whose loss complete stripes survive.
        package var nodes: Int
        /// Whether they survive the loss of any one zone.
        package var survivesZone: Bool
    }

    /// The codes that are enabled.
    package var codes: [Code]
    /// The code of buckets without a setting, or `replicas`.
    package var defaultCode: String

    init(_ layout: Layout) {
        let nodes = layout.record.nodes
        self.codes = layout.record.codes.map { sets in
            /// The most chunks of one stripe in one failure domain.
            func most<Domain: Hashable>(by domain: (LayoutNode) -> Domain) -> Int {
                sets.lists.flatMap { Dictionary(grouping: $0) { domain(nodes[Int($0)]) }.values }.map(\.count).max()
                    ?? 1
            }
            return Code(
                name: "\(sets.code)",
                nodes: sets.code.parity / most(by: \.id),
                survivesZone: most(by: \.zone) <= sets.code.parity
            )
        }
        self.defaultCode = "\(BucketCode(layout.record.defaultCode))"
    }
}

/// Body of `PUT /v1/codes` and of `PUT /v1/buckets/NAME/code`.
package struct CodeRequest: Hashable, Sendable, Codable {
    /// `4+2`; for a bucket also `replicas`, or `default` to follow the cluster.
    package var code: String
    /// For the cluster, whether buckets without a setting use the code; null changes nothing.
    package var isDefault: Bool?

    package init(code: String, isDefault: Bool? = nil) {
        self.code = code
        self.isDefault = isDefault
    }
}
