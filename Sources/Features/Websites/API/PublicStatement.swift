import AccessPolicy
import AdminAPI
import ObjectStore
import S3Gateway
import S3Protocol
import StoreModel

/// The statement of a bucket's policy that lets everyone read its objects; it allows `s3:GetObject` and nothing else.
///
/// It is an ordinary statement, so the bucket's owner can see and remove it. All other statements stay as they are.
struct PublicStatement {
    static let sid = PolicyText.idOfWebsite

    private let bucket: BucketSummary
    /// Nil if the bucket's policy cannot be read.
    private let text: PolicyText?

    init(in bucket: BucketSummary) {
        self.bucket = bucket
        self.text = PolicyText(bucket.settings[.policy])
    }

    private var statements: [JSONValue] { self.text?.statements ?? [] }

    private var statement: JSONValue {
        .object([
            "Sid": .text(Self.sid), "Effect": .text("Allow"), "Principal": .text("*"),
            "Action": .text("s3:GetObject"), "Resource": .text("\(self.bucket.name.arn)/*"),
        ])
    }

    /// Whether the policy has the statement, and has it unchanged.
    var isPresent: Bool { self.statements.contains(self.statement) }

    /// Whether the policy has a Deny, which precedes the statement.
    var hasDenial: Bool { self.statements.contains { $0["Effect"] == .text("Deny") } }

    /// The policy with the statement.
    ///
    /// - Throws: `conflict` if that policy is not valid, or if the bucket's public access block would void it.
    func adding() throws(AdminError) -> [UInt8]? {
        guard self.isPresent || !self.statements.contains(where: { $0["Sid"] == .text(Self.sid) }) else {
            throw AdminError(
                .conflict,
                "the bucket's policy has another statement with the Sid \(Self.sid): change that Sid"
            )
        }
        var settings = self.bucket.settings
        if !self.isPresent {
            settings[.policy] = try self.policy(of: self.statements + [self.statement], for: self.bucket)
        }
        settings.access = ACL(owner: settings.access.owner)
        guard BucketSummary(name: self.bucket.name, created: self.bucket.created, settings: settings).isPublic else {
            throw Self.blocked
        }
        return settings[.policy]
    }

    /// The policy without the statement; nil if it has no other one.
    func removing() throws(AdminError) -> [UInt8]? {
        guard self.isPresent else { return self.bucket.settings[.policy] }
        let rest = self.statements.filter { $0 != self.statement }
        // No public access block may keep a policy from becoming narrower.
        let unblocked = BucketSummary(name: self.bucket.name, created: self.bucket.created)
        return rest.isEmpty ? nil : try self.policy(of: rest, for: unblocked)
    }

    private static let blocked = AdminError(
        .conflict,
        "the bucket's public access block forbids a public policy: change it with PutPublicAccessBlock first"
    )

    /// Encodes a policy, and validates it as PutBucketPolicy does.
    private func policy(of statements: [JSONValue], for bucket: BucketSummary) throws(AdminError) -> [UInt8] {
        var text = self.text
        text?.statements = statements
        let document = text?.encoded ?? []
        guard document.count <= BucketPolicy.bytesMax else {
            throw AdminError(.conflict, "the bucket's policy would be too long: remove other statements first")
        }
        do throws(S3Error) { return try BucketDocumentType.policy.parse(document, [], bucket) } catch {
            if error.code == .accessDenied { throw Self.blocked }
            throw AdminError(.conflict, "the bucket's policy would be invalid: \(error.message)")
        }
    }
}
