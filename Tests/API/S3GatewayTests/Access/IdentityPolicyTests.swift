import S3Protocol
import StoreModel
import Testing

@testable import AccessPolicy

/// The language of identity policies: docs/operate/policies.md and docs/reference/mc-admin.md.
struct IdentityPolicyTests {
    private static let user = BucketPolicy.Principal(canonicalID: "ann", name: "ann", account: "111111111111")
    private static let all = #""Effect": "Allow", "Action": "s3:*", "Resource": "*""#

    private static func stored(_ statements: [String], isOfMinIO: Bool = false) -> StoredPolicy {
        let list = statements.map { "{\($0)}" }.joined(separator: ",")
        return StoredPolicy(#"{"Version": "2012-10-17", "Statement": [\#(list)]}"#, isOfMinIO: isOfMinIO)
    }

    private static func allows(
        _ action: String = "GetObject",
        on path: String = "photos/a",
        by statements: String...,
        isOfMinIO: Bool = false,
        user: String = "ann"
    ) throws -> Bool {
        let policy = Self.stored(statements, isOfMinIO: isOfMinIO)
        try policy.check()
        let context = PolicyContext().with("aws:username", user)
        var budget = PolicyBudget()
        return IdentityRules(policies: [IdentityPolicy(policy, origin: "")]).decision(
            on: .init(principal: Self.user, action: "s3:" + action, resource: "arn:aws:s3:::" + path, context: context),
            &budget
        ) == .allowed
    }

    @Test(
        "A statement that names nothing of Triolet is valid, and neither allows nor denies",
        arguments: [
            #""Action": "ec2:CreateSnapshot", "Resource": "*""#,
            #""Action": "kms:Decrypt", "Resource": "*", "Condition": {"StringLike": {"kms:ViaService": "s3.*"}}"#,
            #""Action": "glue:*", "Resource": "x", "Condition": {"Odd": {"aws:RequestTag/a": "${odd}"}}"#,
            #""Action": ["s3express:CreateSession", "s3-object-lambda:*"], "Resource": "*""#,
            #""Action": ["s3:CreateJob", "s3:GetAccessPoint", "s3:ListStorageLensConfigurations"], "Resource": "*""#,
            #""Action": "s3:*", "Resource": "arn:aws:s3:us-east-1:123456789012:accesspoint/photos/*""#,
            #""Action": "s3:*", "Resource": "arn:aws:s3:*:*:accesspoint/*""#,
            #""Action": "*", "Resource": ["arn:aws:iam::*:policy/*", "arn:aws:iam::*:user/${aws:username}"]"#,
        ],
        [false, true]
    )
    func foreign(statement: String, isOfMinIO: Bool) throws {
        let denial = IdentityPolicy(Self.stored([#""Effect": "Deny", "# + statement], isOfMinIO: isOfMinIO), origin: "")
        #expect(
            !IdentityRules(policies: [denial]).hasDenial(
                of: .init(principal: Self.user, action: "sts:AssumeRole", resource: "*", context: PolicyContext())
            )
        )
        for path in ["photos/a", "photos/a:accesspoint/b"] {
            #expect(try !Self.allows(on: path, by: #""Effect": "Allow", "# + statement, isOfMinIO: isOfMinIO))
            #expect(try Self.allows(on: path, by: Self.all, #""Effect": "Deny", "# + statement, isOfMinIO: isOfMinIO))
        }
    }

    @Test(
        "A Deny that can reach Triolet binds, whatever else it names",
        arguments: [
            #""NotAction": "ec2:*", "Resource": "*""#,
            #""Action": ["ec2:*", "s3:Get*"], "Resource": ["arn:aws:ec2:*:*:*", "arn:aws:s3:::photos/*"]"#,
            #""Action": "*", "NotResource": "arn:aws:kms:*:*:key/*""#,
            #""Action": "s*:Get*", "Resource": "arn:*:s3:*:*:photos/*""#,
            #""Action": "*:*", "Resource": "arn:aws:s3:*""#,
            #""Action": "*", "Resource": "arn:aws:*:*:*:*""#,
            #""Action": "*", "Resource": "*", "Condition": {"StringNotEquals": {"ec2:Region": "a"}}"#,
            #""Action": ["kms:*", "s3:*"], "Resource": "*", "Condition": {"Null": {"kms:ViaService": "true"}}"#,
        ],
        [false, true]
    )
    func reaching(statement: String, isOfMinIO: Bool) throws {
        #expect(try !Self.allows(by: Self.all, #""Effect": "Deny", "# + statement, isOfMinIO: isOfMinIO))
    }

    @Test(
        "A Deny that may be misspelled is refused, and not skipped",
        arguments: [
            #""Action": "s3:GetObjekt", "Resource": "*""#,
            #""Action": "GetObject", "Resource": "*""#,
            #""Action": "s3:*", "Resource": "arn:aws:s3::photos/*""#,
            #""Action": "s3:*", "Resource": "arn:aws:S3:::photos/*""#,
            #""Action": "s3:*", "Resource": "photos/*""#,
            #""Action": "s3:*", "Resource": "arn:aws-cn:s3:::photos/*""#,
            #""Action": "s3:*", "Resource": "arn:aws:s3:us-east-1:123456789012:photos/*""#,
            #""Action": "s3:*", "Resource": "*", "Condition": {"IpAddress": {"awz:SourceIp": "::/0"}}"#,
            #""Action": "*", "Resource": "*", "Condition": {"IpAddress": {"asw:SourceIp": "::/0"}}"#,
            #""Action": "*", "Resource": "*", "Condition": {"IpAddress": {"kms": "::/0"}}"#,
            #""Action": "sts:*", "Resource": "*", "Condition": {"StringLike": {"sts:RoleSessionName": "*"}}"#,
        ]
    )
    func misspelled(statement: String) {
        #expect(throws: S3Error.self) { try Self.stored([#""Effect": "Deny", "# + statement]).check() }
    }

    @Test(
        "Only a policy for MinIO has MinIO's meaning",
        arguments: [
            ("ListBucket", "photos/", "ListBucket", "photos", true, false),
            ("ListBucket", "photos/*", "ListBucketVersions", "photos", true, false),
            ("ListBucket", "*os", "ListBucket", "photos", false, true),
            ("GetObject", "photos/*", "GetObjectVersion", "photos/a", true, false),
            ("GetObjectVersion", "photos/*", "GetObject", "photos/a", true, false),
            ("GetObject", "photos/a", "GetObject", "photos/a/", true, false),
            ("GetObject", "photos/", "GetObject", "photos//", false, false),
            ("DeleteObjectVersion", "photos/*", "DeleteObjectVersion", "photos/a", false, true),
            ("GetObjectAttributes", "photos/*", "GetObjectAttributes", "photos/a", false, true),
            ("GetBucketPolicy", "photos", "GetObjectAcl", "photos/a", true, false),
            ("*", "photos/a*", "PutObjectAcl", "photos/a", false, true),
            ("PutObjectAcl", "photos/a*", "PutObjectAcl", "photos/a", true, true),
            ("PutBucketPublic*", "photos", "PutBucketPublicAccessBlock", "photos", false, true),
        ]
    )
    func meaning(allowed: String, resource: String, action: String, path: String, inMinIO: Bool, inS3: Bool) throws {
        let statement = #""Effect": "Allow", "Action": "s3:\#(allowed)", "Resource": "arn:aws:s3:::\#(resource)""#
        #expect(try Self.allows(action, on: path, by: statement, isOfMinIO: true) == inMinIO)
        #expect(try Self.allows(action, on: path, by: statement) == inS3)
    }

    @Test("Only a policy for MinIO may repeat a Sid, spell elements in any case, and have unknown variables")
    func textOfMinIO() throws {
        let texts = [
            [#""Sid": "A", "# + Self.all, #""Sid": "A", "# + Self.all],
            [Self.all.lowercased().replacing("allow", with: "Allow")],
            [#""Effect": "Allow", "Action": "s3:*", "Resource": "arn:aws:s3:::${odd}/${""#],
        ]
        for statements in texts {
            try Self.stored(statements, isOfMinIO: true).check()
            #expect(throws: S3Error.self) { try Self.stored(statements).check() }
        }
        #expect(throws: S3Error.self) { try Self.stored([Self.all + #", "effect": "Deny""#], isOfMinIO: true).check() }
    }

    @Test("A name with a slash fills a variable only where that refuses", arguments: [false, true])
    func slash(isOfMinIO: Bool) throws {
        func allows(_ effect: String, _ element: String, on path: String) throws -> Bool {
            let statement =
                #""Effect": "\#(effect)", "Action": "s3:*", "\#(element)": "arn:aws:s3:::home/${aws:username}/*""#
            let other = effect == "Deny" ? Self.all : statement
            return try Self.allows(on: path, by: statement, other, isOfMinIO: isOfMinIO, user: "ann/private")
        }
        for (effect, element) in [
            ("Allow", "Resource"), ("Allow", "NotResource"), ("Deny", "Resource"), ("Deny", "NotResource"),
        ] {
            #expect(try !allows(effect, element, on: "home/ann/private/a"))
        }
        #expect(try allows("Deny", "Resource", on: "home/bob/a"))
    }

    @Test(
        "A Deny of AssumeRole binds whichever role it names, and its actions of S3 keep their resources",
        arguments: [#"["sts:AssumeRole", "s3:GetObject"]"#, #""*""#],
        [#""arn:aws:iam::1:role/a""#, #"["arn:aws:iam::1:role/a", "arn:aws:s3:::other/*"]"#]
    )
    func roles(actions: String, resources: String) throws {
        let denial = #""Effect": "Deny", "Action": \#(actions), "Resource": \#(resources)"#
        #expect(try Self.allows(by: Self.all, denial))
        let rules = IdentityRules(policies: [IdentityPolicy(Self.stored([denial]), origin: "")])
        #expect(
            rules.hasDenial(
                of: .init(principal: Self.user, action: "sts:AssumeRole", resource: "*", context: PolicyContext())
            )
        )
    }

    @Test("The policies of identities and of buckets have dates with offsets")
    func offsets() throws {
        let statement = Self.all + #", "Condition": {"DateLessThan": {"aws:CurrentTime": "2030-01-01T02:00:00+02:00"}}"#
        let date = try #require(CalendarTime(iso8601: "2030-01-01T00:00:00Z"))
        let values = IdentityPolicy(Self.stored([statement]), origin: "").parsed.statements[0].conditions.map(\.values)
        #expect(values == [[.date(date)]])
        let text = Self.stored([statement + #", "Principal": "*""#]).text
        let ofBucket = try BucketPolicy(parsing: Array(text.utf8), bucket: "photos")
        #expect(ofBucket.statements[0].conditions.map(\.values) == values)
    }

    @Test("A statement that an import from MinIO has marked judges only requests without a key, and as MinIO does")
    func ofBucket() throws {
        func decisions(_ id: String) throws -> [BucketPolicy.Decision] {
            let denial = #""Effect": "Deny", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::photos/a""#
            let statements = [Self.all, denial].enumerated().map { #""Sid": "\#(id)\#($0)", "Principal": "*", \#($1)"# }
            let policy = try BucketPolicy(parsing: Array(Self.stored(statements).text.utf8), bucket: "photos")
            #expect(policy.isPublic)
            return [nil, Self.user].map { sender in
                var budget = PolicyBudget()
                return policy.decision(
                    on: .init(
                        principal: sender,
                        action: "s3:GetObjectVersion",
                        resource: "arn:aws:s3:::photos/a",
                        context: PolicyContext()
                    ),
                    &budget
                )
            }
        }
        #expect(try decisions(BucketPolicy.idPrefixOfMinIO) == [.denied, .silent])
        #expect(try decisions("Own") == [.allowed, .allowed])
    }
}
