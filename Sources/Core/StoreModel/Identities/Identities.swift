/// The named policies, users, groups, issuers and roles of a cluster, each by its name.
///
/// Bytes: docs/format/records.md, "Identities".
package struct Identities: Hashable, Sendable, BinaryRecord {
    package var policies: [String: StoredPolicy] = [:]
    package var users: [String: UserRecord] = [:]
    package var groups: [String: GroupRecord] = [:]
    package var issuers: [String: IssuerRecord] = [:]
    package var roles: [String: RoleRecord] = [:]

    package init() {}

    /// The stored policies, and the built-in ones that none of them replaces.
    package var allPolicies: [String: StoredPolicy] {
        self.policies.merging(StoredPolicy.builtIn) { stored, _ in stored }
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.policies = try reader.readTable()
        self.users = try reader.readTable()
        self.groups = try reader.readTable()
        self.issuers = try reader.readTable()
        self.roles = try reader.readTable()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeTable(self.policies)
        writer.writeTable(self.users)
        writer.writeTable(self.groups)
        writer.writeTable(self.issuers)
        writer.writeTable(self.roles)
    }
}

/// The document of a policy for users, roles or a key; only the gateway parses it.
package struct StoredPolicy: Hashable, Sendable, BinaryRecord {
    package static let readWrite = StoredPolicy(allowing: #""s3:*""#)

    /// The policies that every cluster has, with the actions that they have in MinIO.
    package static let builtIn = [
        "readwrite": Self.readWrite,
        "readonly": StoredPolicy(allowing: #""s3:GetBucketLocation","s3:GetObject""#),
        "writeonly": StoredPolicy(allowing: #""s3:PutObject""#),
    ]

    package let text: String
    /// Whether it was written for MinIO, which gives actions, resources and conditions another meaning.
    package let isOfMinIO: Bool

    package init(_ text: String, isOfMinIO: Bool = false) {
        self.text = text
        self.isOfMinIO = isOfMinIO
    }

    private init(allowing actions: String) {
        self.init(
            #"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":[\#(actions)],"#
                + #""Resource":["arn:aws:s3:::*"]}]}"#
        )
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.text = try reader.readText()
        self.isOfMinIO = try reader.readBool()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeString(self.text)
        writer.write(self.isOfMinIO)
    }
}

/// What an administrator has set for a user; a user without a record has these defaults.
package struct UserRecord: Hashable, Sendable, BinaryRecord {
    package var user: KeyUser
    package var policies: [String] = []
    package var isDisabled = false
    /// Whether the user may create buckets without an Allow of a policy.
    package var createsBuckets = true
    /// Whether the user has come from MinIO, by `mc admin` or an import.
    ///
    /// Built-in policies and the policies of its sessions then have MinIO's meaning, and its writes set no grants.
    package var isOfMinIO = false
    /// Sessions are bound to this number, which grows whenever ``isDisabled`` or ``isOfMinIO`` changes.
    package var epoch: UInt64 = 0

    package init(_ user: KeyUser) { self.user = user }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.user = try KeyUser(from: &reader)
        self.policies = try reader.readTexts()
        self.isDisabled = try reader.readBool()
        self.createsBuckets = try reader.readBool()
        self.isOfMinIO = try reader.readBool()
        self.epoch = try reader.read()
    }

    package func encode(into writer: inout ByteWriter) {
        self.user.encode(into: &writer)
        writer.writeTexts(self.policies)
        writer.write(self.isDisabled)
        writer.write(self.createsBuckets)
        writer.write(self.isOfMinIO)
        writer.write(self.epoch)
    }
}

/// Users who share policies.
package struct GroupRecord: Hashable, Sendable, BinaryRecord {
    /// The names of users, each of which has a ``UserRecord``.
    package var members: [String] = []
    package var policies: [String] = []
    /// Whether the group's policies do not count, neither in an Allow nor in a Deny.
    package var isDisabled = false

    package init() {}

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.members = try reader.readTexts()
        self.policies = try reader.readTexts()
        self.isDisabled = try reader.readBool()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeTexts(self.members)
        writer.writeTexts(self.policies)
        writer.write(self.isDisabled)
    }
}
