import AccessPolicy
import StoreModel

@testable import EventsAPI
@testable import ReplicationAPI
@testable import S3Gateway
@testable import S3Protocol
@testable import WebsitesAPI

/// Documents in request bodies: XML, by the name of their root element, and JSON policies.
///
/// * Parsing, writing and parsing again gives an equal document.
/// * Lists have at most their maximum length.
/// * Granting and revoking a permission leaves the other users of a policy unchanged.
enum DocumentTarget {
    private static let bucket = "photos"

    static func check(_ bytes: [UInt8]) throws {
        if bytes.first == 0x7B {
            try Self.checkPolicy(bytes)
        } else if let root = try? XMLNode(parsing: bytes) {
            try Self.checkXML(root)
            try Self.checkDocument(root.name, bytes)
        }
    }

    // MARK: XML

    private static func checkXML(_ root: XMLNode) throws {
        var writer = XMLWriter()
        Self.write(root, into: &writer)
        let again = try XMLNode(parsing: writer.bytes)
        try require(again == root, "the documents differ: \(String(decoding: writer.bytes, as: UTF8.self))")
    }

    private static func write(_ node: XMLNode, into writer: inout XMLWriter) {
        guard !node.children.isEmpty else { return writer.element(node.name, node.text) }
        writer.element(node.name) { writer in
            for child in node.children { Self.write(child, into: &writer) }
        }
    }

    private static func checkDocument(_ root: String, _ bytes: [UInt8]) throws {
        switch root {
        case "Delete":
            guard let list = try? DeleteList(parsing: bytes) else { return }
            try require((1...DeleteList.keysMax).contains(list.entries.count), "too many keys")
            try require(list.entries.allSatisfy { !$0.key.isEmpty }, "an empty key")
        case "CompleteMultipartUpload":
            guard let parts = try? CompletedParts(parsing: bytes).parts else { return }
            try require((1...Limit.parts).contains(parts.count), "too many parts")
        case "Tagging":
            try Self.checkAgain(bytes, read: { try TagSet.read(document: $0, of: .bucket) }, write: TagSet.document)
        case "CORSConfiguration":
            try Self.checkAgain(bytes, read: CORSRules.init(parsing:), write: \.document)
        case "WebsiteConfiguration":
            try Self.checkAgain(bytes, read: WebsiteConfiguration.init(parsing:), write: \.document)
        case "NotificationConfiguration":
            for ofMinIO: Set<String> in [[], ["app", "hook", "a"]] {
                try Self.checkAgain(
                    bytes,
                    read: { try NotificationRules(document: $0, ofMinIO: ofMinIO) },
                    write: \.document
                )
                if let rules = try? NotificationRules(document: bytes, ofMinIO: ofMinIO) {
                    _ = try NotificationRules(decoding: rules.encoded)
                }
            }
        case "ReplicationConfiguration":
            var rules = ReplicationSettings(
                to: .init(remote: "a", bucket: "b"),
                allowsDeletions: true,
                at: HybridTime(microseconds: 0)
            )
            guard (try? rules.readRules(bytes)) != nil else { break }
            try rules.readRules(try ReplicationSettings(decoding: rules.encoded).document)
        case "LifecycleConfiguration":
            try Self.checkLifecycle(bytes)
        case "PublicAccessBlockConfiguration":
            try Self.checkAgain(bytes, read: PublicAccessBlock.init(parsing:), write: \.document)
        case "OwnershipControls":
            try Self.checkAgain(bytes, read: ObjectOwnership.init(parsing:), write: \.document)
        case "CreateBucketConfiguration":
            guard let tags = try? NewBucketDocument(parsing: bytes).tags else { return }
            try require(tags.count <= TagSet.Subject.bucket.tagsMax, "too many tags")
        case "ServerSideEncryptionConfiguration":
            guard let setting = try? BucketEncryption(document: bytes) else { return }
            _ = setting.document
        case "VersioningConfiguration":
            guard let versioning = try? Versioning(configuration: bytes) else { return }
            try require(versioning != .never, "versioning has the value never")
        default: break
        }
    }

    private static func checkAgain<Document: Equatable>(
        _ bytes: [UInt8],
        read: ([UInt8]) throws -> Document,
        write: (Document) -> [UInt8]
    ) throws {
        guard let document = try? read(bytes) else { return }
        let written = write(document)
        let again = try read(written)
        try require(again == document, "the documents differ: \(document), \(again)")
        try require(write(again) == written, "the written forms differ: \(document)")
    }

    private static func checkLifecycle(_ bytes: [UInt8]) throws {
        guard let rules = try? LifecycleDocument.read(bytes, []) else { return }
        let again = try LifecycleDocument.read(LifecycleDocument.document(rules), [])
        try require(again == rules, "the rules differ: \(rules), \(again)")
        try require(try LifecycleRules(decoding: rules.encoded) == rules, "the encoded rules differ: \(rules)")
    }

    // MARK: JSON

    private static func checkPolicy(_ bytes: [UInt8]) throws {
        let policy = BucketPolicy(stored: bytes, bucket: Self.bucket)
        let user = BucketPolicy.Principal(canonicalID: "fuzz", name: "fuzz", account: "1")
        var context = PolicyContext()
        context["aws:SourceIp"] = ["192.0.2.7"]
        context["s3:prefix"] = ["a/b"]
        for principal in [nil, user] {
            for action in ["s3:GetObject", "s3:PutObject", "s3:ListBucket"] {
                var budget = PolicyBudget()
                _ = policy.decision(
                    on: BucketPolicy.DecisionRequest(
                        principal: principal,
                        action: action,
                        resource: "arn:aws:s3:::\(Self.bucket)/a",
                        context: context
                    ),
                    &budget
                )
            }
        }
        _ = (policy.isPublic, policy.dependsOnTags)
        guard let valid = try? BucketPolicy(parsing: bytes, bucket: Self.bucket) else { return }
        try require(policy == valid, "the stored policy differs from the valid one")
        try Self.checkGrants(bytes)
    }

    private static func checkGrants(_ bytes: [UInt8]) throws {
        guard let bucket = BucketName(Self.bucket), let grants = try? BucketGrants(policy: bytes, of: bucket),
            (try? grants.policy(of: bucket)) != nil
        else { return }
        var changed = grants
        guard (try? changed.grant([.read, .write], to: "fuzz")) != nil, let policy = try? changed.policy(of: bucket)
        else { return }
        var stored = try BucketGrants(policy: policy, of: bucket)
        try require(Set(stored.permissions(of: "fuzz")).isSuperset(of: [.read, .write]), "a grant that does not hold")
        try stored.revoke([.read, .write, .owner], of: "fuzz")
        try require(stored.permissions(of: "fuzz") == [], "a grant remains after its revocation")
        try require(
            stored.users == grants.users.filter { $0 != "fuzz" },
            "other users: \(grants.users), \(stored.users)"
        )
    }
}
