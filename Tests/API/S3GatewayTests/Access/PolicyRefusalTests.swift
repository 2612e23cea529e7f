import AccessPolicy
import S3Protocol
import Testing

@testable import S3Gateway

/// Invalid policies: rejected when written, and evaluated safely if they are stored nevertheless.
struct PolicyRefusalTests {
    private static let valid = """
        {"Version": "2012-10-17", "Id": "a", "Statement": [{"Sid": "b", "Effect": "Allow", \
        "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::photos/*", \
        "Condition": {"StringEquals": {"aws:Referer": "x"}}}]}
        """

    /// An element of the valid policy, its replacement, and the error's element and valid values.
    @Test(
        "The error for an invalid policy has the element and its valid values",
        arguments: [
            ("{\"Version", "[\"Version", "byte 10, where"), ("}]}", "}]", "byte"),
            (#""Id": "a""#, #""Id": 1"#, "for Id (valid: a string)"),
            ("2012-10-17", "2012-10-18", "(valid: 2012-10-17, 2008-10-17)"),
            (#""Id""#, #""id""#, "Unknown field id (valid: Version, Id, ID, Statement)"),
            (#""Statement": ["#, #""Statement": [], "Id": ["#, "Id occurs more than once"),
            (#""Sid": "b""#, #""Comment": "b""#, "Statement 1: Unknown field Comment (valid: Sid,"),
            (#""Sid": "b""#, #""Effect": "Deny""#, "The field Effect occurs more than once"),
            (#""Effect": "Allow", "#, "", "Missing required field Effect"),
            (#""Allow""#, #""allow""#, "Invalid effect: allow (valid: Allow, Deny)"),
            (#""Principal": "*", "#, "", "Missing required field Principal"),
            (#""Principal""#, #""NotPrincipal""#, "NotPrincipal is valid with Effect Deny only"),
            (#""Sid": "b""#, #""NotPrincipal": "*""#, "Principal and NotPrincipal are mutually"),
            (#"Principal": "*""#, #"Principal": "alice""#, #"in policy: "alice" (valid: "*", or"#),
            (#"Principal": "*""#, #"Principal": {}"#, "Invalid principal in policy: {}"),
            (#"Principal": "*""#, #"Principal": {"AWS": []}"#, "Invalid principal in policy"),
            (#"Principal": "*""#, #"Principal": {"AWS": "alice"}"#, "Invalid principal in policy"),
            (#"Principal": "*""#, #"Principal": {"User": "alice"}"#, "Invalid principal in policy"),
            (
                #"Principal": "*""#, #"Principal": {"AWS": "arn:aws:iam::111111111111:user/*"}"#,
                "Invalid principal in policy"
            ),
            (#"Principal": "*""#, #"Principal": {"CanonicalUser": "*"}"#, "Invalid principal"),
            (#""Action": "s3:GetObject", "#, "", "Missing required field Action"),
            (#""s3:GetObject""#, "[]", "for Action (valid: a string, or a list"),
            (#""s3:GetObject""#, #"["s3:GetObject", 1]"#, "for Action (valid:"),
            ("s3:GetObject", "ec2:Run", #"invalid action: "ec2:Run" (valid: *, s3:*"#),
            ("s3:GetObject", "s3:GetObjects", "matches no action of S3"),
            ("s3:GetObject", "s3:ListBucket", #""s3:listbucket" is for the bucket"#),
            (#""Resource""#, #""Resources""#, "Unknown field Resources"),
            ("photos/*", "others/*", "(valid: arn:aws:s3:::photos, arn:aws:s3:::photos/KEY"),
            ("photos/*", "photos", #""s3:getobject" is for objects"#),
            ("photos/*", "photos/${aws:user}", #"invalid variable "${aws:user}" (valid: ${aws:u"#),
            ("photos/*", "photos/${aws:userid", #"invalid variable "${aws:userid""#),
            ("photos/*", "photos/${s3:prefix}", #"invalid variable "${s3:prefix}""#),
            ("StringEquals", "StringMaybe", "Invalid Condition type : StringMaybe (valid: ArnEquals"),
            ("StringEquals", "BinaryEquals", "Invalid Condition type : BinaryEquals"),
            ("StringEquals", "NullIfExists", "Invalid Condition type : NullIfExists"),
            ("StringEquals", "ForAnyValue:Null", "Invalid Condition type : ForAnyValue:Null"),
            ("aws:Referer", "aws:RequestedZone", "invalid condition key: \"aws:RequestedZone\""),
            ("aws:Referer", "s3:nothing", "(valid: s3:AccessGrantsInstanceArn, s3:Access"),
            ("aws:Referer", "s3:prefix", #"requests for "s3:getobject" have no s3:prefix"#),
            (#"{"aws:Referer": "x"}"#, "{}", "at least one condition key"),
            (#": "x"}"#, #": "x", "AWS:referer": "y"}"#, "and each key only once"),
            (#": "x"}"#, #": "x", "aws:Referer": "y"}"#, "invalid value (several values)"),
            (#": "x"}"#, ": []}", "invalid value [] for aws:Referer (valid: a string"),
            ("StringEquals", "NumericEquals", #""x" for NumericEquals (valid: a decimal number)"#),
            ("StringEquals", "DateLessThan", #""x" for DateLessThan (valid: a date such as"#),
            ("StringEquals", "Bool", #""x" for Bool (valid: true, false)"#),
            ("StringEquals", "Null", #""x" for Null (valid: true, false)"#),
            ("StringEquals", "IpAddress", #""x" for IpAddress (valid: an address or a range"#),
            ("StringEquals", "ArnLike", #""x" for ArnLike (valid: an ARN of six parts"#),
        ]
    )
    func refused(part: String, wrong: String, message: String) throws {
        _ = try BucketPolicy(parsing: Array(Self.valid.utf8), bucket: "photos")
        let text = Self.valid.replacing(part, with: wrong, maxReplacements: 1)
        #expect(text != Self.valid)
        let error = #expect(throws: S3Error.self) {
            try BucketPolicy(parsing: Array(text.utf8), bucket: "photos")
        }
        #expect(error?.code == .malformedPolicy)
        #expect(error?.message.contains(message) == true, "\(error?.message ?? "")")
    }

    @Test("A multivalued key requires a set operator, and a Sid is unique")
    func further() {
        let keys = """
            {"Statement": {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", \
            "Resource": "*", "Condition": {"StringEquals": {"s3:RequestObjectTagKeys": "a"}}}}
            """
        let statement = """
            {"Sid": "a", "Effect": "Deny", "Principal": "*", "Action": "*", "Resource": "*"}
            """
        for (text, message) in [
            (keys, "add ForAllValues: or ForAnyValue: before the operator"),
            ("{\"Statement\": [\(statement), \(statement)]}", "must be unique"),
            ("{\"Statement\": []}", "Missing required field Statement"),
        ] {
            let error = #expect(throws: S3Error.self) {
                try BucketPolicy(parsing: Array(text.utf8), bucket: "photos")
            }
            #expect(error?.message.contains(message) == true, "\(error?.message ?? "")")
        }
    }

    /// A policy may be invalid if it was imported, or if a later release is stricter.
    @Test(
        "An invalid stored policy denies everything",
        arguments: [
            (#""Effect": "Allow", "Principal": "*""#, "", "allowed silent"),
            (#""Effect": "Allow", "NotPrincipal": {"AWS": "222222222222"}"#, "", "denied denied"),
            (#""Effect": "Allow", "Principal": {"AWS": "alice-id"}"#, "", "denied denied"),
            (#""Effect": "Deny", "Principal": "*", "Conditions": {}"#, "", "denied denied"),
            (#""Effect": "Allow", "Principal": "*""#, #", "Comment": "x""#, "denied denied"),
            (#""Effect": "Deny", "Principal": "*""#, "no JSON", "denied denied"),
        ]
    )
    func stored(elements: String, more: String, decisions: String) {
        let text = """
            {"Statement": {\(elements), "Action": "s3:GetObject", \
            "Resource": "arn:aws:s3:::photos/*"}\(more)}
            """
        let policy = BucketPolicy(stored: Array(text.utf8), bucket: "photos")
        let found = ["s3:GetObject", "s3:PutObject"].map { action in
            let request = BucketPolicy.DecisionRequest(
                principal: .init(canonicalID: "alice-id", name: "alice", account: "111111111111"),
                action: action,
                resource: "arn:aws:s3:::photos/cat.jpg",
                context: PolicyContext()
            )
            return "\(policy.decision(on: request))"
        }
        #expect(found.joined(separator: " ") == decisions)
        #expect(policy.isPublic == (decisions == "allowed silent"))
    }

}
