package import S3Protocol
package import StoreModel

/// The JSON of a policy, split into its statements, so that some of them can be changed and the rest stays as it is.
package struct PolicyText: Equatable, Sendable {
    /// The `Sid` of the statement that makes a web site public.
    package static let idOfWebsite = "TrioletWebsite"

    package var statements: [JSONValue] = []
    /// The policy without its statements.
    private var frame: [String: JSONValue] = ["Version": .text("2012-10-17")]

    /// Splits a policy; an absent one has no statements.
    ///
    /// - Returns: nil if the bytes are no JSON object with statements.
    package init?(_ policy: [UInt8]?) {
        guard let policy else { return }
        guard case .object(var frame)? = JSONValue(object: policy), let found = frame.removeValue(forKey: "Statement")
        else { return nil }
        self.frame = frame
        switch found {
        case .list(let statements): self.statements = statements
        case .object: self.statements = [found]
        default: return nil
        }
    }

    /// The whole policy; nil if it has no statements.
    package var encoded: [UInt8]? {
        guard !self.statements.isEmpty else { return nil }
        return JSONValue.object(self.frame.merging(["Statement": .list(self.statements)]) { $1 }).encoded ?? []
    }

    /// The statements that are no Allow.
    package var denials: [JSONValue] { self.statements.filter { $0["Effect"]?.text != "Allow" } }

    /// The policy of a fork: the denials of its source's policy, for the fork's own objects.
    ///
    /// A policy that cannot be read denies everything, and so is passed on as it is.
    package static func denials(forFork fork: BucketName, of source: BucketSettings) -> [UInt8]? {
        guard var text = PolicyText(source[.policy]) else { return source[.policy] }
        text.statements = text.denials.map { statement in
            guard case .object(var elements) = statement else { return statement }
            for name in ["Resource", "NotResource"] {
                guard let resources = elements[name]?.texts else { continue }
                elements[name] = .list(
                    resources.map { .text(Self.resource($0, in: fork, isExempt: name != "Resource")) }
                )
            }
            return .object(elements)
        }
        return text.encoded
    }

    /// Puts a bucket in the place of the name in a resource of a bucket's policy.
    ///
    /// A `*` in that name also matches folders. Where no exact translation exists, the result denies more.
    private static func resource(_ text: String, in bucket: BucketName, isExempt: Bool) -> String {
        let name = text.prefix { $0 != "/" }
        let hasWildcard = isExempt ? name.hasSuffix("*") : name.contains("*")
        return "arn:aws:s3:::\(bucket)\(hasWildcard ? "*" : "")\(text.dropFirst(name.count))"
    }
}
