import Encryption
import NIOHTTP1
import ObjectStore
package import S3Protocol
import StoreModel

// swift-format-ignore
/// Operations on the default encryption of a bucket: docs/operate/encryption.md.
extension S3Operation {
    static let ofEncryption: [S3Operation] = [
        .getBucketEncryption, .putBucketEncryption, .deleteBucketEncryption,
    ]

    static let getBucketEncryption = S3Operation.reading(
        "encryption", as: "EncryptionConfiguration", missing: .encryptionConfigurationNotFound
    ) { gateway, bucket in
        let ofCluster = gateway.settings.encryptsAll ? BucketEncryption() : nil
        return (bucket.settings.encryption ?? ofCluster).map { .xml($0.document) }
    }

    static let putBucketEncryption = S3Operation(
        "PutBucketEncryption", route: .bucket(.PUT, "encryption"),
        action: "s3:PutEncryptionConfiguration", authority: .bucketOwner, effect: .none
    ) { gateway, request, _ throws(S3Error) in
        let buckets = gateway.buckets
        let setting = try BucketEncryption(document: try await request.wholeBody(bytesMax: 4 << 10))
        try await buckets.checkBucket(request)
        try await buckets.withS3Errors(request.subject) { () throws(ClusterError) in
            guard let standard = EncryptionRequest(setting) else { return }
            try await buckets.store.checkEncryption(standard)
        }
        try await buckets.setDocument(.encryption, to: setting.encoded, for: request)
        return .empty(.ok)
    }

    static let deleteBucketEncryption = S3Operation(
        "DeleteBucketEncryption", route: .bucket(.DELETE, "encryption"),
        action: "s3:PutEncryptionConfiguration", authority: .bucketOwner, effect: .none
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.buckets.setDocument(.encryption, to: nil, for: request)
        return .empty(.noContent)
    }
}

/// Source: S3 API Reference, "ServerSideEncryptionConfiguration".
extension BucketEncryption {
    private static let root = "ServerSideEncryptionConfiguration"
    private static let standard = "ApplyServerSideEncryptionByDefault"
    private static let blocked = "BlockedEncryptionTypes"

    /// - Throws: `MalformedXML`, `InvalidArgument`; `NotImplemented` for what would be ignored.
    package init(document: [UInt8]) throws(S3Error) {
        let root = try XMLNode(parsing: document)
        guard root.name == Self.root, root.children.count == 1, let rule = root.children.first, rule.name == "Rule",
            rule.hasDistinctChildren, !rule.children.isEmpty
        else { throw S3Error(.malformedXML) }
        self.init()
        self.hasDefault = false
        for node in rule.children {
            switch node.name {
            case Self.standard: try self.readDefault(node)
            case Self.blocked:
                let types = node.all("EncryptionType").map(\.text)
                guard types.count == node.children.count, [[], ["NONE"], ["SSE-C"]].contains(types) else {
                    throw S3Error(.malformedXML)
                }
                self.blocksCustomerKeys = types.first.map { $0 == "SSE-C" }
            case "BucketKeyEnabled":
                guard let isEnabled = Bool(node.text.lowercased()) else { throw S3Error(.malformedXML) }
                self.label.isBucketKeyEnabled = isEnabled
            default: throw .notImplemented("\(node.name) of PutBucketEncryption")
            }
        }
    }

    private mutating func readDefault(_ node: XMLNode) throws(S3Error) {
        // A misspelled key id must not select the default key.
        guard node.hasDistinctChildren,
            node.children.allSatisfy({ ["SSEAlgorithm", "KMSMasterKeyID"].contains($0.name) }),
            let algorithm = node["SSEAlgorithm"],
            let request = try EncryptionHeaders.request(algorithm: algorithm, keyID: node["KMSMasterKeyID"])
        else { throw S3Error(.malformedXML) }
        self.hasDefault = true
        guard case .named(let name, let label) = request else { return }
        self.keyName = name
        self.label.id = label.id
    }

    var document: [UInt8] {
        XMLWriter.document(Self.root) { writer in
            writer.element("Rule") { writer in
                if self.hasDefault {
                    writer.element(Self.standard) { writer in
                        writer.element("SSEAlgorithm", self.keyName == nil ? "AES256" : "aws:kms")
                        let name = self.keyName == KeyVersion.defaultName ? nil : self.keyName
                        writer.element("KMSMasterKeyID", ifPresent: self.label.id ?? name)
                    }
                }
                writer.element("BucketKeyEnabled", String(self.label.isBucketKeyEnabled))
                guard let blocks = self.blocksCustomerKeys else { return }
                writer.element(Self.blocked) {
                    $0.element("EncryptionType", blocks ? "SSE-C" : "NONE")
                }
            }
        }
    }
}

extension XMLNode {
    /// Whether the names of the children are distinct: of two settings one would be ignored.
    fileprivate var hasDistinctChildren: Bool {
        Set(self.children.map(\.name)).count == self.children.count
    }
}
