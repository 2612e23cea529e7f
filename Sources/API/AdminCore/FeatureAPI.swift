package import AdminAPI
package import S3Gateway

/// What a feature adds to the ports of a node: operations of the S3 port, and endpoints of the admin port.
///
/// `FeatureAPIs` lists all features. Recipe: CONTRIBUTING.md, "A feature".
package protocol FeatureAPI: EndpointOwner {
    /// The S3 operations of the feature.
    ///
    /// The node reads this property once, when it builds its `OperationTable`.
    var operations: [S3Operation] { get }
}

extension FeatureAPI {
    package static var endpoints: [any AnyEndpoint<Self>] { [] }
    package var operations: [S3Operation] { [] }
}
