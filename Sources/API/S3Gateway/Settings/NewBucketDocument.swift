package import S3Protocol
package import StoreModel

/// The body of CreateBucket: region and tags of the new bucket.
///
/// Source: S3 API Reference, "CreateBucketConfiguration".
package struct NewBucketDocument: Hashable, Sendable {
    /// Nil or empty if the request has none.
    let region: String?
    /// At most ``TagSet/Subject/tagsMax``.
    package let tags: [Tag]

    /// Parses a body, which may be empty.
    ///
    /// - Throws: `NotImplemented` for elements of directory buckets, and for unknown ones.
    package init(parsing body: [UInt8]) throws(S3Error) {
        var region: String?
        var tags: [Tag] = []
        let root = try body.isEmpty ? nil : XMLNode(parsing: body)
        guard root.map({ $0.name == "CreateBucketConfiguration" }) ?? true else { throw S3Error(.malformedXML) }
        for node in root?.children ?? [] {
            switch node.name {
            case "LocationConstraint": region = node.text
            case "Tags": tags = try TagSet.read(node, of: .bucket)
            // An empty element has no effect.
            case "Location" where node.children.isEmpty, "Bucket" where node.children.isEmpty: break
            default: throw .notImplemented("\(node.name) in CreateBucketConfiguration")
            }
        }
        self.region = region
        self.tags = tags
    }

    /// The stored form of the tags; nil if there are none.
    ///
    /// - Throws: `MaxMessageLengthExceeded` if they are too long together.
    func tagging() throws(S3Error) -> [UInt8]? {
        guard !self.tags.isEmpty else { return nil }
        let document = TagSet.document(self.tags)
        guard document.count <= Limit.bucketDocumentBytes else {
            throw .tooLong(bytesMax: Limit.bucketDocumentBytes)
        }
        return document
    }
}
