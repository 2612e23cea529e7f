import Testing

@testable import AccessPolicy
@testable import S3Gateway

/// Policy decisions: elements of a policy, a request, and the decision of S3.
///
/// Source: IAM User Guide, "IAM JSON policy elements reference".
struct PolicyDecisionTests {
    private static let users: [(name: String, principal: BucketPolicy.Principal?)] = [
        ("alice", .init(canonicalID: "alice-id", name: "alice", account: "111111111111")),
        ("bob", .init(canonicalID: "bob-id", name: "bob", account: "111111111111")),
        ("carol", .init(canonicalID: "carol-id", name: "carol", account: "222222222222")), ("unsigned", nil),
    ]

    private static func policy(
        _ effect: String,
        principal: String = #""Principal": "*""#,
        action: String = #""Action": "s3:*""#,
        resource: String = #""Resource": ["arn:aws:s3:::photos", "arn:aws:s3:::photos/*"]"#,
        condition: String = "{}",
        version: String = "2012-10-17"
    ) throws -> BucketPolicy {
        let text = """
            {"Version": "\(version)", "Statement": {"Effect": "\(effect)", \(principal), \
            \(action), \(resource), "Condition": \(condition)}}
            """
        return try BucketPolicy(parsing: Array(text.utf8), bucket: "photos")
    }

    private static func request(
        _ user: String = "alice",
        _ action: String = "GetObject",
        key: String? = "cat.jpg",
        with context: [String: [String]] = [:]
    ) -> BucketPolicy.DecisionRequest {
        var request = BucketPolicy.DecisionRequest(
            principal: self.users.first { $0.name == user }?.principal,
            action: "s3:\(action)",
            resource: "arn:aws:s3:::photos" + (key.map { "/\($0)" } ?? ""),
            context: PolicyContext()
        )
        for (key, values) in context { request.context[key] = values }
        return request
    }

    @Test(
        "A condition names an encryption key by its name, its alias or an ARN",
        arguments: [
            ("StringEquals", "billing", true), ("StringEquals", "alias/billing", true),
            ("StringEquals", "arn:aws:kms:billing", true),
            ("StringEquals", "arn:aws:kms:us-east-1:111122223333:key/billing", true),
            ("StringEquals", "arn:aws:kms:us-east-1:111122223333:key/bill", false),
            ("StringEquals", "arn:aws:kms:us-east-1:111122223333:*", false),
            ("StringEquals", "alias/${aws:username}", true), ("StringLike", "arn:aws:kms:us-*", true),
            ("StringLike", "*/other", false), ("ArnEquals", "arn:aws:kms:eu-west-1:111122223333:alias/billing", true),
            ("ArnLike", "arn:aws:kms:*:*:key/b*", true), ("ArnLike", "arn:aws:kms:*:*:key/x*", false),
            ("ArnNotEqualsIfExists", "arn:aws:kms:us-east-1:111122223333:key/billing", false),
        ]
    )
    func keyID(comparison: String, value: String, holds: Bool) throws {
        let condition = #"{"\#(comparison)": {"\#(PolicyConditionKey.keyID)": "\#(value)"}}"#
        let policy = try Self.policy("Allow", condition: condition)
        var request = Self.request("alice", "PutObject", with: ["aws:username": ["billing"]])
        request.context.set(PolicyEncryption.named("billing"))
        #expect(policy.decision(on: request) == (holds ? .allowed : .silent))
        #expect(policy.isPublic, "Every client can name every key.")
    }

    private static let everyone = "alice bob carol unsigned"

    @Test(
        "A statement applies to the principals that it names",
        arguments: [
            (#""*""#, everyone), (#"{"AWS": "*"}"#, everyone), (#"{"AWS": "111111111111"}"#, "alice bob"),
            (#"{"AWS": "arn:aws:iam::111111111111:root"}"#, "alice bob"),
            (#"{"AWS": "arn:aws:iam::111111111111:user/alice"}"#, "alice"),
            (#"{"AWS": "arn:aws:iam::222222222222:user/alice"}"#, ""),
            (#"{"AWS": "arn:aws:iam::111111111111:user/Alice"}"#, ""),
            (#"{"AWS": "arn:aws:iam:::user/alice"}"#, "alice"),
            (#"{"AWS": ["arn:aws:iam::111111111111:user/bob", "222222222222"]}"#, "bob carol"),
            (#"{"CanonicalUser": "alice-id", "AWS": "222222222222"}"#, "alice carol"),
            (#"{"CanonicalUser": "111111111111"}"#, ""), (#"{"AWS": "arn:aws:iam::111111111111:role/alice"}"#, ""),
            (#"{"AWS": "arn:aws:sts::111111111111:assumed-role/alice/bob"}"#, ""),
            (#"{"AWS": "arn:aws:iam::cloudfront:user/CloudFront Origin Access Identity E1"}"#, ""),
            (#"{"Service": "s3.amazonaws.com"}"#, ""), (#"{"Federated": "accounts.google.com"}"#, ""),
        ]
    )
    func principals(element: String, named: String) throws {
        for effect in ["Allow", "Deny"] {
            let policy = try Self.policy(effect, principal: #""Principal": \#(element)"#)
            let matched = Self.users.map(\.name).filter { policy.decision(on: Self.request($0)) != .silent }
            #expect(matched.joined(separator: " ") == named)
        }
    }

    @Test(
        "NotPrincipal denies all requests except those of the users that it names",
        arguments: [
            (#"["arn:aws:iam::111111111111:user/alice", "arn:aws:iam::111111111111:root"]"#, "bob carol unsigned"),
            (#""arn:aws:iam::111111111111:user/alice""#, "bob carol unsigned"),
            (#""111111111111""#, everyone),
            (#""arn:aws:iam::111111111111:role/admin""#, everyone), (#""*""#, ""),
        ]
    )
    func exceptions(names: String, denied: String) throws {
        let policy = try Self.policy("Deny", principal: #""NotPrincipal": {"AWS": \#(names)}"#)
        let matched = Self.users.map(\.name).filter { policy.decision(on: Self.request($0)) == .denied }
        #expect(matched.joined(separator: " ") == denied)
    }

    @Test(
        "Actions match regardless of case, with wildcards, and negated",
        arguments: [
            (#""Action": "*""#, "GetObject PutObject ListBucket"), (#""Action": "s3:Get*""#, "GetObject"),
            (#""Action": "S3:getobject""#, "GetObject"),
            (#""Action": ["s3:?utObject", "s3:ListBucket"]"#, "PutObject ListBucket"),
            (#""Action": "s3:RestoreObject""#, ""), (#""NotAction": ["s3:Put*", "s3:List*"]"#, "GetObject"),
        ]
    )
    func actions(element: String, matched: String) throws {
        let policy = try Self.policy("Allow", action: element)
        let found = ["GetObject", "PutObject", "ListBucket"].filter {
            policy.decision(on: Self.request("alice", $0)) == .allowed
        }
        #expect(found.joined(separator: " ") == matched)
    }

    @Test(
        "Resources match with wildcards and variables, and negated",
        arguments: [
            (#""Resource": "*""#, "a/b alice/b photos Ünal"),
            (#""Resource": "arn:aws:s3:::photos/*""#, "a/b alice/b Ünal"),
            (#""Resource": "arn:aws:s3:::photos""#, "photos"), (#""Resource": "arn:aws:s3:::ph?tos/?nal""#, "Ünal"),
            (#""Resource": "arn:aws:s3:::ph*""#, "a/b alice/b photos Ünal"),
            (#""Resource": "arn:aws:s3:::photos/A/*""#, ""),
            (#""Resource": "arn:aws:s3:::photos/${aws:username}/*""#, "alice/b"),
            (#""Resource": "arn:aws:s3:::photos/${AWS:UserName}/?""#, "alice/b"),
            (#""Resource": "arn:aws:s3:::photos/${aws:userid, 'a'}/*""#, "a/b"),
            (#""Resource": "arn:aws:s3:::photos/${aws:userid}/*""#, ""),
            (#""Resource": "arn:aws:s3:::photos/a${*}""#, ""),
            (#""NotResource": "arn:aws:s3:::photos/a*""#, "photos Ünal"),
            // The variable has no value, so nothing is allowed.
            (#""NotResource": "arn:aws:s3:::photos/${aws:userid}/*""#, ""),
        ]
    )
    func resources(element: String, matched: String) throws {
        let policy = try Self.policy("Allow", action: #""Action": "*""#, resource: element)
        let found = ["a/b", "alice/b", "photos", "Ünal"].filter { key in
            let context = ["aws:username": ["alice"]]
            let key = key == "photos" ? nil : key
            return policy.decision(on: Self.request(key: key, with: context)) == .allowed
        }
        #expect(found.joined(separator: " ") == matched)
    }

    @Test("Principals have no wildcards, and version 2008-10-17 has no variables")
    func variables() throws {
        let resource = #""Resource": "arn:aws:s3:::photos/${aws:username}/*""#
        for (version, name, key, decision) in [
            ("2012-10-17", "*", "alice/b", .silent), ("2012-10-17", "*", "*/b", .allowed),
            ("2008-10-17", "alice", "alice/b", .silent), ("2008-10-17", "alice", "${aws:username}/b", .allowed),
        ] as [(String, String, String, BucketPolicy.Decision)] {
            let policy = try Self.policy("Allow", resource: resource, version: version)
            let request = Self.request(key: key, with: ["aws:username": [name]])
            #expect(policy.decision(on: request) == decision, "\(version), \(name), \(key)")
        }
        let negated = try Self.policy("Deny", resource: #""NotResource": "arn:aws:s3:::photos/${aws:username}/*""#)
        #expect(negated.decision(on: Self.request("unsigned", key: "alice/b")) == .denied)
    }

    @Test("An explicit denial takes precedence, in any order of statements")
    func order() throws {
        let allow = #"{"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": "*"}"#
        let deny = """
            {"Effect": "Deny", "Principal": {"AWS": "111111111111"}, "Action": "s3:GetObject", \
            "Resource": "*"}
            """
        for statements in ["\(allow), \(deny)", "\(deny), \(allow)"] {
            let policy = try BucketPolicy(parsing: Array(#"{"Statement": [\#(statements)]}"#.utf8), bucket: "photos")
            #expect(policy.decision(on: Self.request("alice")) == .denied)
            #expect(policy.decision(on: Self.request("carol")) == .allowed)
            #expect(policy.decision(on: Self.request("alice", "PutObject")) == .allowed)
        }
    }

    @Test("A request is denied for any action that it includes")
    func furtherActions() throws {
        let policy = try Self.policy("Deny", action: #""Action": "s3:PutObjectAcl""#)
        var request = Self.request("alice", "PutObject")
        #expect(policy.decision(on: request) == .silent)
        request.furtherActions = ["s3:PutObjectAcl"]
        #expect(policy.decision(on: request) == .denied)
        let allowing = try Self.policy("Allow", action: #""Action": "s3:PutObjectAcl""#)
        #expect(allowing.decision(on: request) == .silent)
    }

    /// `nil` is a request without the key.
    @Test(
        "Operators decide as in S3",
        arguments: [
            (#""StringEquals": {"aws:referer": ["a", "b"]}"#, ["b"], true),
            (#""StringEquals": {"aws:referer": "b"}"#, ["B"], false),
            (#""StringEquals": {"aws:referer": "*"}"#, ["b"], false),
            (#""StringEquals": {"aws:referer": "b"}"#, nil, false),
            // Two encodings of é, which Swift treats as one character.
            (#""StringEquals": {"aws:referer": "\u00e9"}"#, ["e\u{301}"], false),
            (#""StringEqualsIfExists": {"aws:referer": "b"}"#, nil, true),
            (#""StringEqualsIgnoreCase": {"aws:referer": "aÜ"}"#, ["Aü"], true),
            (#""StringNotEquals": {"aws:referer": ["a", "b"]}"#, ["b"], false),
            (#""StringNotEquals": {"aws:referer": ["a", "b"]}"#, ["c"], true),
            (#""StringNotEquals": {"aws:referer": "b"}"#, nil, true),
            (#""StringNotEqualsIgnoreCase": {"aws:referer": "b"}"#, ["B"], false),
            (#""StringLike": {"AWS:Referer": "http://*.example.com/?"}"#, ["http://a.example.com/b"], true),
            (#""StringLike": {"aws:referer": "${*}"}"#, ["a"], false),
            (#""StringNotLike": {"aws:referer": "a*"}"#, ["ab"], false),
            (#""NumericLessThan": {"aws:referer": 10}"#, ["9.5"], true),
            (#""NumericLessThanEquals": {"aws:referer": "10"}"#, ["10.0"], true),
            (#""NumericGreaterThan": {"aws:referer": "10"}"#, ["10"], false),
            (#""NumericGreaterThanEquals": {"aws:referer": "10"}"#, ["x"], false),
            (#""NumericEquals": {"aws:referer": "16"}"#, ["0x10"], false),
            (#""NumericNotEquals": {"aws:referer": "1"}"#, ["x"], true),
            (#""DateLessThan": {"aws:CurrentTime": "2026-01-01T00:00:00Z"}"#, ["2025-12-31T23:59:59.000Z"], true),
            (#""DateGreaterThanEquals": {"aws:CurrentTime": "1767225600"}"#, ["2026-01-01"], true),
            (#""DateNotEquals": {"aws:CurrentTime": "2026-01-01"}"#, ["1767225600"], false),
            (#""Bool": {"aws:SecureTransport": false}"#, ["false"], true),
            (#""Bool": {"aws:SecureTransport": "TRUE"}"#, ["false"], false),
            (#""BoolIfExists": {"aws:MultiFactorAuthPresent": "false"}"#, nil, true),
            (#""IpAddress": {"aws:SourceIp": ["10.0.0.0/8", "2001:db8::/32"]}"#, ["2001:db8::7"], true),
            (#""IpAddress": {"aws:SourceIp": "192.0.2.0/24"}"#, ["::ffff:192.0.2.7"], true),
            (#""NotIpAddress": {"aws:SourceIp": "192.0.2.0/24"}"#, ["192.0.2.7"], false),
            (#""ArnLike": {"aws:PrincipalArn": "arn:aws:iam::*:user/a*"}"#, ["arn:aws:iam::1:user/ab"], true),
            (#""ArnEquals": {"aws:PrincipalArn": "arn:aws:iam::*:user/ab"}"#, ["arn:aws:iam::1:user/ab"], true),
            (#""ArnLike": {"aws:PrincipalArn": "arn:*:x::1:user/ab"}"#, ["arn:aws:iam:x::1:user/ab"], false),
            (#""ArnNotLike": {"aws:PrincipalArn": "arn:aws:iam::1:user/a*"}"#, ["arn:aws:iam::1:user/b"], true),
            (#""Null": {"aws:referer": "true"}"#, nil, true),
            (#""Null": {"aws:referer": [false]}"#, ["a"], true),
            (#""Null": {"aws:referer": "true"}"#, ["a"], false),
        ] as [(String, [String]?, Bool)]
    )
    func operators(condition: String, values: [String]?, holds: Bool) throws {
        let key = try #require(condition.split(separator: "\"").dropFirst(2).first.map(String.init))
        for (effect, decision) in [("Allow", BucketPolicy.Decision.allowed), ("Deny", .denied)] {
            let policy = try Self.policy(effect, condition: "{\(condition)}")
            let request = Self.request(with: values.map { [key: $0] } ?? [:])
            #expect(policy.decision(on: request) == (holds ? decision : .silent))
        }
    }

    @Test(
        "Set operators compare all values of a request, or any",
        arguments: [
            ("ForAllValues:StringEquals", ["a", "b"], true),
            ("ForAllValues:StringEquals", ["a", "c"], false),
            ("ForAllValues:StringEquals", [], true),
            ("ForAllValues:StringEquals", [""], true),
            ("ForAnyValue:StringEquals", ["c", "a"], true),
            ("ForAnyValue:StringEquals", ["c"], false), ("ForAnyValue:StringEquals", [], false),
            ("ForAnyValue:StringEqualsIfExists", [], true),
            ("ForAllValues:StringNotEquals", ["c", "d"], true),
            ("ForAllValues:StringNotEquals", ["a", "c"], false),
            ("ForAnyValue:StringNotEquals", ["a", "c"], true),
            ("ForAnyValue:StringNotEquals", ["a"], false),
            ("ForAnyValue:StringNotEquals", [], false),
        ]
    )
    func sets(name: String, keys: [String], holds: Bool) throws {
        let policy = try Self.policy(
            "Allow",
            action: #""Action": "s3:PutObject""#,
            condition: #"{"\#(name)": {"s3:RequestObjectTagKeys": ["a", "b"]}}"#
        )
        let context = keys.isEmpty ? [:] : ["s3:RequestObjectTagKeys": keys]
        let decision = policy.decision(on: Self.request("alice", "PutObject", with: context))
        #expect((decision == .allowed) == holds)
    }

    @Test("All conditions must hold, and a key applies to its actions in S3 only")
    func combinations() throws {
        let both = try Self.policy(
            "Allow",
            condition: """
                {"StringEquals": {"aws:referer": "a", "aws:UserAgent": "b"}, \
                "Bool": {"aws:SecureTransport": "true"}}
                """
        )
        var context = ["aws:referer": ["a"], "aws:UserAgent": ["b"], "aws:SecureTransport": ["true"]]
        #expect(both.decision(on: Self.request(with: context)) == .allowed)
        context["aws:UserAgent"] = ["c"]
        #expect(both.decision(on: Self.request(with: context)) == .silent)
        let prefix = try Self.policy("Allow", condition: #"{"StringLike": {"s3:prefix": "a*"}}"#)
        let listed = ["s3:prefix": ["ab"]]
        #expect(prefix.decision(on: Self.request("alice", "ListBucket", with: listed)) == .allowed)
        #expect(prefix.decision(on: Self.request("alice", "GetObject", with: listed)) == .silent)
    }

    @Test("Tags whose keys differ only in case are denied if one is, and allowed if both are")
    func ambiguousTags() throws {
        let condition = #"{"StringEquals": {"s3:ExistingObjectTag/open": "yes"}}"#
        let context = ["s3:ExistingObjectTag/Open": ["yes", "no"]]
        let allowing = try Self.policy("Allow", action: #""Action": "s3:GetObject""#, condition: condition)
        #expect(allowing.decision(on: Self.request(with: context)) == .silent)
        let denying = try Self.policy("Deny", action: #""Action": "s3:GetObject""#, condition: condition)
        #expect(denying.decision(on: Self.request(with: context)) == .denied)
    }

    @Test(
        "A policy is public unless it has principals or fixed values that identify the sender",
        arguments: [
            (#""*""#, "", true), (#"{"AWS": "*"}"#, "", true), (#"{"AWS": "111111111111"}"#, "", false),
            (#"{"Service": "s3.amazonaws.com"}"#, "", false), (#"{"Federated": "graph.facebook.com"}"#, "", true),
            (#""*""#, #""IpAddress": {"aws:SourceIp": "10.0.0.0/8"}"#, false),
            (#""*""#, #""IpAddress": {"aws:SourceIp": ["10.0.0.0/8", "0.0.0.0/1"]}"#, true),
            (#""*""#, #""IpAddress": {"aws:SourceIp": "2001::/16"}"#, true),
            (#""*""#, #""NotIpAddress": {"aws:SourceIp": "10.0.0.0/8"}"#, true),
            (#""*""#, #""StringEquals": {"aws:SourceVpc": "vpc-91237329"}"#, false),
            (#""*""#, #""StringLike": {"aws:SourceVpc": "vpc-*"}"#, true),
            (#""*""#, #""StringEquals": {"aws:PrincipalArn": "${aws:PrincipalArn}"}"#, true),
            (#""*""#, #""StringEqualsIfExists": {"aws:PrincipalOrgID": "o-1"}"#, true),
            (#""*""#, #""ForAllValues:StringEquals": {"aws:PrincipalOrgID": "o-1"}"#, true),
            (#""*""#, #""StringEquals": {"aws:username": "alice"}"#, true),
            (#""*""#, #""StringEquals": {"aws:userid": "alice-id"}"#, false),
            (#""*""#, #""Bool": {"aws:SecureTransport": "true"}"#, true),
        ]
    )
    func publicPolicies(principal: String, condition: String, isPublic: Bool) throws {
        let element = #""Principal": \#(principal)"#
        let policy = try Self.policy("Allow", principal: element, condition: "{\(condition)}")
        #expect(policy.isPublic == isPublic)
        let denying = try Self.policy("Deny", principal: element, condition: "{\(condition)}")
        #expect(!denying.isPublic)
    }
}
