import S3Protocol

/// A condition key whose value is defined for requests to this server.
///
/// Some have values only in AWS and are absent here: no request comes from a VPC or a service. Policies with other keys
/// are rejected.
/// Source: IAM User Guide, "AWS global condition context keys"; Service Authorization Reference, "Actions, resources,
/// and condition keys for Amazon S3".
package struct PolicyConditionKey: Hashable, Sendable {
    /// The prefix of the condition keys for the object's present tags; the tag's key follows it.
    static let existingTag = "s3:existingobjecttag/"
    /// The prefix of the condition keys for the tags that the request sets; the tag's key follows it.
    static let requestTag = "s3:requestobjecttag/"
    /// The condition key for the names of the tags in a request.
    ///
    /// It is the only condition key that may have several values in one request.
    static let requestTagKeys = "s3:requestobjecttagkeys"
    package static let copySource = "s3:x-amz-copy-source"
    package static let versionID = "s3:versionid"
    /// The condition key for the encryption algorithm of a new object.
    ///
    /// All other condition keys about encryption begin with this text.
    package static let encryption = "s3:" + EncryptionHeaders.algorithm
    package static let keyID = "s3:" + EncryptionHeaders.keyID
    package static let customerAlgorithm = "s3:" + EncryptionHeaders.customer + "algorithm"

    /// The prefix of the condition keys for the claims of a web identity's token.
    private static let claimPrefix = "jwt:"
    /// MinIO's key for the claim `groups`; it has no value for a local user, not even for one in a group.
    static let groups = "aws:groups"
    /// Stands for `aws:principaltype` in a policy for MinIO, which has other values for it than S3.
    static let minIOType = "minio:principaltype"
    /// The keys that MinIO has, or fills differently, each with the key that has its values here.
    private static let ofMinIO = [
        "aws:userid": "aws:username", "ldap:username": "aws:username", "ldap:user": "ldap:user",
        "aws:groups": Self.groups, "ldap:groups": Self.groups, "jwt:groups": Self.groups,
        "aws:principaltype": Self.minIOType,
    ]

    /// The condition key's name in lower case.
    package let name: String
    /// The actions whose requests may have the key, in lower case and without `s3:`.
    ///
    /// An empty set stands for all actions.
    let actions: Set<String>
    /// Whether this condition key refers to object tags, either those that the object has or those that the request
    /// sets.
    ///
    /// The tags may not have been read yet when the policy is first evaluated, so a decision that depends on such a key
    /// may have to be deferred.
    package let dependsOnTags: Bool

    /// The tag that the key names, as the policy spells it; nil for other keys.
    private(set) var tagName: String?

    /// Whether an identity policy may have a condition key.
    package static func isKnown(_ name: String) -> Bool {
        Self(name, in: PolicyDialect(hasVariables: true, isOfIdentity: true)) != nil
    }

    /// Looks up a condition key by its name; returns nil for an unknown key.
    init?(_ spelling: String, in dialect: PolicyDialect) {
        let name = spelling.lowercased()
        if dialect.isOfMinIO, let own = Self.ofMinIO[name] {
            self.init(ofAllActions: own)
        } else if dialect.isOfIdentity,
            name == "sts:durationseconds" || name != Self.groups && Self.claim(in: name) != nil
        {
            self.init(ofAllActions: name)
        } else {
            let family = Self.family(of: name)
            guard let actions = Self.actions[family], !family.hasSuffix("/") || name != family else { return nil }
            self.init(name: name, actions: actions)
            if family.hasSuffix("/") { self.tagName = String(spelling.drop { $0 != "/" }.dropFirst()) }
        }
    }

    /// A key that any request may have; `name` is in lower case.
    init(ofAllActions name: String) { self.init(name: name, actions: []) }

    private init(name: String, actions: Set<String>) {
        self.name = name
        self.actions = actions
        self.dependsOnTags = !actions.isEmpty && Self.family(of: name).contains("objecttag")
    }

    /// The claim of a token for which a key in lower case stands; nil for other keys.
    static func claim(in name: String) -> String? {
        if name == Self.groups { return "groups" }
        guard name.hasPrefix(Self.claimPrefix), name != Self.claimPrefix else { return nil }
        return String(name.dropFirst(Self.claimPrefix.count))
    }

    var existsOnlyInAWS: Bool { Self.onlyInAWS.contains { $0.lowercased() == Self.family(of: self.name) } }

    /// The tag of an existing object that the key names, in lower case; nil for other keys.
    var existingTagName: String? { self.name.hasPrefix(Self.existingTag) ? self.tagName?.lowercased() : nil }

    var isMultivalued: Bool { self.name == Self.requestTagKeys }

    /// Whether the key describes an object, whose properties need not be in the headers of a request.
    var describesObject: Bool {
        self.dependsOnTags || self.isOfACL || self.isOfEncryption
            || ["s3:x-amz-storage-class", "s3:x-amz-website-redirect-location"].contains(self.name)
    }

    /// Whether requests for an action may have the key; `action` in lower case, without `s3:`.
    func applies(to action: String) -> Bool {
        self.actions.isEmpty || self.actions.contains(action)
    }

    /// Converts a value from a policy into the spelling that the request context uses for this key.
    func normalized(_ value: String) -> String {
        switch self.name {
        case Self.copySource: value.hasPrefix("/") ? String(value.dropFirst()) : value
        case Self.keyID: EncryptionHeaders.keyName(in: value)
        default: value
        }
    }

    /// Whether the key describes the access control list of a new object.
    var isOfACL: Bool {
        self.name == "s3:x-amz-acl" || self.name.hasPrefix("s3:x-amz-grant-")
    }

    /// Whether the key describes the encryption of a new object.
    package var isOfEncryption: Bool { self.name.hasPrefix(Self.encryption) }

    /// Lists the valid condition keys with the same service prefix as `name`, for an error message.
    static func valid(like name: String) -> String {
        let prefix = name.lowercased().hasPrefix("s3:") ? "s3:" : "aws:"
        return Self.names.flatMap(\.keys).filter { $0.hasPrefix(prefix) }.sorted().joined(separator: ", ")
    }

    /// Returns the name of a condition key up to and including its first `/`, or the whole name if it has none.
    ///
    /// This removes the name of a tag: `s3:existingobjecttag/color` becomes `s3:existingobjecttag/`.
    private static func family(of name: String) -> String {
        name.firstIndex(of: "/").map { String(name[...$0]) } ?? name
    }

    /// The actions to which each condition key applies, all in lower case.
    ///
    /// An empty set stands for all actions.
    private static let actions: [String: Set<String>] = {
        var actions: [String: Set<String>] = [:]
        for (keys, some) in Self.names {
            for key in keys { actions[key.lowercased()] = Set(some.map { $0.lowercased() }) }
        }
        return actions
    }()

    /// Policies may name these keys, but no request here has a value for them.
    private static let onlyInAWS = [
        "aws:MultiFactorAuthAge", "aws:MultiFactorAuthPresent", "aws:PrincipalOrgID", "aws:PrincipalTag/",
        "aws:SourceAccount", "aws:SourceArn", "aws:SourceOrgID", "aws:SourceVpc", "aws:SourceVpce",
        "aws:VpcSourceIp", "aws:AssumedRoot", "aws:CalledVia", "aws:CalledViaFirst", "aws:CalledViaLast",
        "aws:Ec2InstanceSourcePrivateIPv4", "aws:Ec2InstanceSourceVpc", "aws:PrincipalOrgPaths",
        "aws:PrincipalServiceName", "aws:PrincipalServiceNamesList", "aws:ResourceOrgID",
        "aws:ResourceOrgPaths", "aws:ResourceTag/", "aws:SourceIdentity", "aws:SourceOrgPaths",
        "aws:SourceOwner", "aws:SourceVpcArn", "aws:VpceAccount", "aws:VpceOrgID", "aws:VpceOrgPaths",
        "s3:AccessGrantsInstanceArn", "s3:AccessPointNetworkOrigin", "s3:BucketTag/",
        "s3:DataAccessPointAccount", "s3:DataAccessPointArn",
    ]

    private static let names: [(keys: [String], actions: [String])] = [
        (
            [
                "aws:CurrentTime", "aws:EpochTime", "aws:PrincipalAccount", "aws:PrincipalArn",
                "aws:PrincipalIsAWSService", "aws:PrincipalType", "aws:Referer", "aws:SecureTransport", "aws:SourceIp",
                "aws:UserAgent", "aws:userid", "aws:username", "aws:ViaAWSService", "s3:authType", "s3:signatureAge",
                "s3:signatureversion", "s3:x-amz-content-sha256", "s3:TlsVersion", "aws:RequestedRegion",
                "aws:ResourceAccount", "s3:ResourceAccount", "aws:FederatedProvider", "aws:TokenIssueTime",
            ], []
        ),
        (Self.onlyInAWS, []),
        (["s3:delimiter", "s3:max-keys", "s3:prefix"], ["ListBucket", "ListBucketVersions"]),
        (["s3:LocationConstraint", "s3:x-amz-object-ownership"], ["CreateBucket"]),
        (
            ["s3:VersionId"],
            [
                "DeleteObjectVersion", "DeleteObjectVersionTagging", "GetObjectVersion", "GetObjectVersionAcl",
                "GetObjectVersionAttributes", "GetObjectVersionTagging", "GetObjectVersionTorrent",
                "PutObjectVersionAcl", "PutObjectVersionTagging",
            ]
        ),
        (
            ["s3:ExistingObjectTag/"],
            [
                "DeleteObjectTagging", "DeleteObjectVersionTagging", "GetObject", "GetObjectAcl", "GetObjectAttributes",
                "GetObjectTagging", "GetObjectVersion", "GetObjectVersionAcl", "GetObjectVersionAttributes",
                "GetObjectVersionTagging", "PutObjectAcl", "PutObjectTagging", "PutObjectVersionAcl",
                "PutObjectVersionTagging",
            ]
        ),
        (
            ["s3:RequestObjectTag/", "s3:RequestObjectTagKeys"],
            ["PutObject", "PutObjectTagging", "PutObjectVersionTagging"]
        ),
        (
            [
                "s3:x-amz-acl", "s3:x-amz-grant-full-control", "s3:x-amz-grant-read", "s3:x-amz-grant-read-acp",
                "s3:x-amz-grant-write", "s3:x-amz-grant-write-acp",
            ], ["CreateBucket", "PutBucketAcl", "PutObject", "PutObjectAcl", "PutObjectVersionAcl"]
        ),
        (["s3:x-amz-storage-class"], ["PutObject", "PutObjectAcl", "PutObjectVersionAcl"]),
        (
            [
                "s3:x-amz-copy-source", "s3:x-amz-metadata-directive", "s3:x-amz-server-side-encryption",
                "s3:x-amz-server-side-encryption-aws-kms-key-id", "s3:x-amz-server-side-encryption-customer-algorithm",
                "s3:x-amz-website-redirect-location",
            ], ["PutObject"]
        ),
        (["s3:if-match"], ["DeleteObject", "PutObject"]),
        (["s3:if-none-match", "s3:ObjectCreationOperation"], ["PutObject"]),
        (
            ["s3:object-lock-mode", "s3:object-lock-remaining-retention-days", "s3:object-lock-retain-until-date"],
            ["PutObject", "PutObjectRetention"]
        ),
        (["s3:object-lock-legal-hold"], ["PutObject", "PutObjectLegalHold"]),
    ]
}
