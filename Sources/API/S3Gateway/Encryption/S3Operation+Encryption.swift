import Encryption
import NIOHTTP1
import ObjectStore
import S3Protocol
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
            try await buckets.store.checkEncryption(EncryptionRequest(setting))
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

    /// - Throws: `MalformedXML`, `InvalidArgument`; `NotImplemented` for what would be ignored.
    init(document: [UInt8]) throws(S3Error) {
        let root = try XMLNode(parsing: document)
        guard root.name == Self.root, root.children.count == 1, let rule = root.children.first,
            rule.name == "Rule", rule.hasDistinctChildren,
            let standard = rule.children.first(where: { $0.name == Self.standard }),
            standard.hasDistinctChildren, let algorithm = standard["SSEAlgorithm"],
            let request = try EncryptionHeaders.request(
                algorithm: algorithm,
                keyID: standard["KMSMasterKeyID"]
            )
        else { throw S3Error(.malformedXML) }
        for node in rule.children
        where node.name != Self.standard && node.name != "BucketKeyEnabled" {
            guard node.name == "BlockedEncryptionTypes",
                node.children.allSatisfy({ $0.text == "NONE" })
            else { throw .notImplemented("\(node.name) of PutBucketEncryption") }
        }
        self.init(isBucketKeyEnabled: rule["BucketKeyEnabled"]?.lowercased() == "true")
        if case .named(let name) = request { self.keyName = name }
    }

    var document: [UInt8] {
        XMLWriter.document(Self.root) { writer in
            writer.element("Rule") { writer in
                writer.element(Self.standard) { writer in
                    writer.element("SSEAlgorithm", self.keyName == nil ? "AES256" : "aws:kms")
                    writer.element("KMSMasterKeyID", ifPresent: self.keyName)
                }
                writer.element("BucketKeyEnabled", String(self.isBucketKeyEnabled))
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
