import AccessPolicy
import Testing

@testable import S3Gateway

struct PolicyBudgetTests {
    private static func text(_ text: String, _ count: Int) -> String {
        String(repeating: text, count: count)
    }

    /// Conditions that cost their length times that of the request's value, none of which holds.
    static let costly = [
        #"{"StringLike": {"aws:Referer": "*\#(text("a", 3_700))b"}}"#,
        #"{"ArnLike": {"aws:Referer": "arn:a:a:a:a:*\#(text("a", 3_700))b"}}"#,
        #"{"StringEquals": {"aws:Referer": "\#(text("${aws:Referer}", 1_000))"}}"#,
        #"{"StringEqualsIgnoreCase": {"aws:Referer": "\#(text("${aws:Referer}", 10))"}}"#,
    ]

    private func decide(
        _ effect: String,
        _ condition: String,
        referer: String
    ) throws -> (BucketPolicy.Decision, PolicyBudget) {
        let document = """
            {"Version": "2012-10-17", "Statement": {"Effect": "\(effect)", "Principal": "*",
            "Action": "s3:*", "Resource": "*", "Condition": \(condition)}}
            """
        var context = PolicyContext()
        context["aws:Referer"] = [referer]
        let request = BucketPolicy.DecisionRequest(
            principal: nil,
            action: "s3:GetObject",
            resource: "arn:aws:s3:::photos/a",
            context: context
        )
        var budget = PolicyBudget()
        let decision = try BucketPolicy(parsing: Array(document.utf8), bucket: "photos").decision(on: request, &budget)
        return (decision, budget)
    }

    @Test("A decision that exceeds its budget denies", arguments: costly.indices, ["Allow", "Deny"])
    func exceeded(index: Int, effect: String) throws {
        let long = "arn:a:a:a:a:" + Self.text("a", 7_400)
        let (decision, budget) = try self.decide(effect, Self.costly[index], referer: long)
        #expect(decision == .denied && budget.isExceeded)
    }

    @Test("The same policies decide about short values", arguments: costly.indices)
    func within(index: Int) throws {
        let (decision, budget) = try self.decide("Deny", Self.costly[index], referer: "short")
        #expect(decision == .silent && !budget.isExceeded)
    }
}
