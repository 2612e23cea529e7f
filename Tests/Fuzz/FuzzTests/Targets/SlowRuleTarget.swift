import AccessPolicy
import S3Protocol
import StoreModel

@testable import S3Gateway

/// Searches for rules and requests that take long: the fuzzer's time limit is the property.
///
/// An input is a line with a value of the request, and then a document. Slow inputs are large and repetitive, which a
/// fuzzer does not find; so `«text»N` stands for the text repeated 2^N times, with N a hexadecimal digit, and `#` in it
/// for the number of the repetition.
enum SlowRuleTarget {
    static func checkPolicy(_ bytes: [UInt8]) throws {
        let (value, document) = Self.expand(bytes, documentBytes: BucketPolicy.bytesMax)
        guard let policy = try? BucketPolicy(parsing: document, bucket: "photos") else { return }
        var context = PolicyContext()
        for key in ["aws:Referer", "aws:UserAgent", "s3:x-amz-acl"] { context[key] = [value] }
        let request = BucketPolicy.DecisionRequest(
            principal: nil,
            action: "s3:PutObject",
            resource: "arn:aws:s3:::photos/\(value.prefix(Limit.keyBytes))",
            context: context
        )
        var budget = PolicyBudget()
        let decision = policy.decision(on: request, &budget)
        try require(!budget.isExceeded || decision == .denied, "an unfinished decision allows")
    }

    static func checkCORS(_ bytes: [UInt8]) throws {
        let (value, document) = Self.expand(bytes, documentBytes: 64 << 10)
        let headers = value.split(separator: ",").map(String.init)
        _ = try? CORSRules(parsing: document).responseHeaders(origin: value, method: "GET", headers: headers)
    }

    static func checkLifecycle(_ bytes: [UInt8]) throws {
        let (_, document) = Self.expand(bytes, documentBytes: 1 << 20)
        guard let rules = try? LifecycleDocument.read(document, []) else { return }
        _ = try LifecycleRules(decoding: rules.encoded)
    }

    private static func expand(_ bytes: [UInt8], documentBytes: Int) -> (String, [UInt8]) {
        var input = FuzzInput(bytes)
        let value = Self.expand(input.line(), upTo: 64 << 10)
        return (String(decoding: value, as: UTF8.self), Self.expand(input.text, upTo: documentBytes))
    }

    static func expand(_ text: String, upTo bytesMax: Int) -> [UInt8] {
        var bytes: [UInt8] = []
        for piece in text.split(separator: "«") {
            let sides = piece.split(separator: "»", maxSplits: 1)
            guard sides.count == 2, let power = sides[1].first?.hexDigitValue else {
                bytes += piece.utf8
                continue
            }
            let parts = sides[0].split(separator: "#", omittingEmptySubsequences: false)
            for number in 0..<(1 << power) where bytes.count < bytesMax {
                bytes += parts.joined(separator: String(number)).utf8
            }
            bytes += sides[1].dropFirst().utf8
        }
        return Array(bytes.prefix(bytesMax))
    }
}
