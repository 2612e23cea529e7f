import S3Gateway
import S3Protocol
import StoreModel
import Testing

@testable import EventsAPI

struct NotificationDocumentTests {
    private static func rule(
        arn: String = "arn:aws:sqs:::app",
        event: String = "s3:ObjectCreated:*",
        more: String = ""
    ) -> String {
        "<QueueConfiguration><Queue>\(arn)</Queue><Event>\(event)</Event>" + more + "</QueueConfiguration>"
    }

    private static func filter(_ names: String...) -> String {
        let rules = names.map { "<FilterRule><Name>\($0)</Name><Value>a</Value></FilterRule>" }
        return Self.rule(more: "<Filter><S3Key>\(rules.joined())</S3Key></Filter>")
    }

    private static func parse(_ rules: String, ofMinIO: Set<String> = []) throws(S3Error) -> NotificationRules {
        let text = "<NotificationConfiguration>\(rules)</NotificationConfiguration>"
        return try NotificationRules(document: Array(text.utf8), ofMinIO: ofMinIO)
    }

    @Test(
        "The ARNs of Amazon and of MinIO name a webhook",
        arguments: [
            "arn:aws:sqs:us-east-1:111122223333:app", "arn:aws:lambda:::function:app", "arn:minio:sqs::app:webhook",
        ]
    )
    func arns(arn: String) throws {
        #expect(try Self.parse(Self.rule(arn: arn)).webhooks == ["app"])
    }

    @Test("A rule that would not do what it says is refused")
    func refusals() {
        let invalid = [
            Self.rule(arn: "arn:minio:sqs::app:kafka"), Self.rule(arn: "arn:aws:sqs:::"),
            Self.rule(event: "s3:ObjectAccessed:*"), Self.rule(event: "s3:ObjectRestore:*"),
            Self.filter("prefix", "Prefix"), Self.filter("infix"),
            Self.rule(more: "<Id>1</Id>") + Self.rule(event: "s3:ObjectRemoved:*", more: "<Id>1</Id>"),
            (0...Limit.subscribers).map { Self.rule(arn: "arn:aws:sqs:::w\($0)") }.joined(),
            (0...Limit.notificationRules).map { Self.rule(more: "<Id>\($0)</Id>") }.joined(),
        ]
        let malformed = ["<Prefix>a</Prefix>", "<Queue>b</Queue>", "<Filter><Tag/></Filter>"].map {
            Self.rule(more: $0)
        }
        for (code, documents) in [(S3Error.Code.invalidArgument, invalid), (.malformedXML, malformed)] {
            for rules in documents {
                let error = #expect(throws: S3Error.self) { try Self.parse(rules) }
                #expect(error?.code == code, "\(rules)")
            }
        }
    }

    @Test("Equal rules count once, also if only the stored one has an id")
    func equalRules() throws {
        #expect(try Self.parse(Self.rule() + Self.rule()).rules.count == 1)
        #expect(try Self.parse(Self.rule(more: "<Id>1</Id>") + Self.rule()).rules.map(\.id) == ["1"])
        #expect(try Self.parse(Self.rule() + Self.filter("prefix")).rules.count == 2)
    }

    private static func filter(prefix: String, suffix: String = "") -> String {
        let rules = [("prefix", prefix), ("suffix", suffix)].map {
            "<FilterRule><Name>\($0)</Name><Value>\($1)</Value></FilterRule>"
        }
        return Self.rule(more: "<Filter><S3Key>\(rules.joined())</S3Key></Filter>")
    }

    @Test(
        "Only in MinIO's format a filter has wildcards, and its prefix and suffix do not overlap",
        arguments: [
            ("users/*/photos/", "", "users/ann/photos/1", true, false),
            ("users/*/photos/", "", "users/photos/1", false, false),
            ("a*", "", "a*b", true, true), ("", "*.jp?", "x.jpg", true, false), ("", ".jp?", "x.jp", false, false),
            ("ab", "bc", "abc", false, true), ("ab", "bc", "abbc", true, true), ("?", "x", "x", false, false),
        ]
    )
    func wildcards(prefix: String, suffix: String, key: String, inMinIO: Bool, inS3: Bool) throws {
        let key = try #require(ObjectKey(key))
        let text = Self.filter(prefix: prefix, suffix: suffix)
        #expect(try Self.parse(text, ofMinIO: ["app"]).rules[0].covers(key) == inMinIO)
        #expect(try Self.parse(text).rules[0].covers(key) == inS3)
    }

    @Test("The filters with wildcards of one bucket are bounded, since each write evaluates them")
    func boundedWildcards() throws {
        let text = ["a", "b"].map { Self.filter(prefix: String(repeating: "*" + $0, count: 70)) }.joined()
        #expect(try Self.parse(text).rules.count == 2)
        #expect(throws: S3Error.self) { try Self.parse(text, ofMinIO: ["app"]) }
    }

    @Test("In MinIO's format deletions include expiries, and creations include changes of tags")
    func namesOfMinIO() throws {
        func types(_ event: String, ofMinIO: Set<String>) throws -> [EventType] {
            try EventType.allCases.filter(Self.parse(Self.rule(event: event), ofMinIO: ofMinIO).rules[0].types.includes)
        }
        #expect(
            try types("s3:ObjectRemoved:*", ofMinIO: ["app"]) == [.deletion, .deleteMarker, .expiry, .expiryMarker]
        )
        #expect(try types("s3:ObjectRemoved:*", ofMinIO: ["other"]) == [.deletion, .deleteMarker])
        #expect(try types("s3:ObjectCreated:PutTagging", ofMinIO: ["app"]) == [.tagging])
        #expect(try types("s3:ObjectTransition:*", ofMinIO: ["app"]) == [])
        for event in ["s3:ObjectAccessed:*", "s3:Replication:*", "s3:ObjectCreated:PutRetention"] {
            #expect(throws: S3Error.self) { try types(event, ofMinIO: ["app"]) }
        }
    }
}
