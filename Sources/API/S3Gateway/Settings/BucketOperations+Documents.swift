import NIOCore
import ObjectStore
package import S3Protocol
package import StoreModel

extension BucketOperations {

    /// Stores a document of the request's bucket; nil deletes it.
    package func setDocument(_ kind: BucketDocument.Kind, to bytes: [UInt8]?, for request: GatewayRequest)
        async throws(S3Error)
    {
        try await self.withS3Errors(request.subject) { () throws(ClusterError) in
            try await self.store.set(.document(kind, bytes), of: request.authorizedBucket)
        }
    }

    /// Responds whether the bucket is public, by its ACL or its policy.
    func policyStatus(_ bucket: BucketSummary) -> GatewayResponse {
        let document = XMLWriter.document("PolicyStatus") { writer in
            writer.element("IsPublic", bucket.isPublic ? "true" : "false")
        }
        return .xml(document)
    }
}
