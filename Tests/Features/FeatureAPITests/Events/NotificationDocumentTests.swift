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

    private static func parse(_ rules: String) throws(S3Error) -> NotificationRules {
        let text = "<NotificationConfiguration>\(rules)</NotificationConfiguration>"
        return try NotificationRules(document: Array(text.utf8))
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
            Self.filter("prefix", "Prefix"), Self.filter("infix"), Self.rule() + Self.rule(),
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
}
