import AccessPolicy
import NIOHTTP1
import S3Gateway
import S3Protocol
import StoreModel

/// The parameters of a request to STS, from its query and its form.
///
/// Source: docs/reference/sts.md.
struct STSRequest: Sendable {
    enum Action: String, Sendable, CaseIterable {
        case assumeRole = "AssumeRole"
        case assumeRoleWithWebIdentity = "AssumeRoleWithWebIdentity"
        case getCallerIdentity = "GetCallerIdentity"
    }

    /// The longest form in the body of a request, in bytes.
    static let bytesMax = 32 << 10

    /// The `RoleArn` with which clients of MinIO name no role; boto3 demands one of 20 characters.
    static let placeholder = "arn:xxx:xxx:xxx:xxxx"

    let action: Action
    /// See ``S3Settings/hasTLS``.
    private let hasTLS: Bool
    private var values: [ExactText: String] = [:]

    /// Whether a request is meant for the Security Token Service (STS) instead of S3.
    ///
    /// Such a request is a GET or POST to the path `/`. It either has the query parameter `Action`, or is a POST with a
    /// URL-encoded form as its body and no query.
    static func isMeant(by method: HTTPMethod, target: RequestTarget, headers: [HeaderField]) -> Bool {
        guard target.path.count == 1, method == .POST || method == .GET else { return false }
        return target.contains("Action")
            || method == .POST && target.query.isEmpty
                && headers.first("content-type")?.utf8.starts(with: "application/x-www-form-urlencoded".utf8) == true
    }

    init(query: [RequestTarget.Item], form: [UInt8], hasTLS: Bool = false) throws(STSError) {
        self.hasTLS = hasTLS
        guard let items = try? RequestTarget.items(ofQuery: form[...]) else {
            throw .invalid("The body is no URL-encoded form.")
        }
        var budget = TextBudget(of: "the parameters", bytesMax: SessionClaims.policyBytesMax)
        for item in query + items {
            do throws(TextBudget.Exceeded) {
                try budget.charge(item.value, named: "a parameter", upTo: .max)
            } catch { throw .invalid("\(error)") }
            guard self.values.updateValue(item.value, forKey: ExactText(item.name)) == nil else {
                throw .invalid("A parameter occurs twice.")
            }
            // Managed session policies are refused: ignoring them would give the session more permissions than its
            // client expects.
            guard !item.name.utf8.starts(with: "PolicyArns.".utf8) else {
                throw .invalid("PolicyArns is not implemented: pass the document as Policy.")
            }
        }
        guard let action = self.values[ExactText("Action")].flatMap(Action.init) else {
            let valid = Action.allCases.map(\.rawValue).joined(separator: ", ")
            throw STSError(code: "InvalidAction", message: "Action must be one of \(valid).")
        }
        self.action = action
    }

    subscript(name: String) -> String? { self.values[ExactText(name)] }

    /// The name of the role, which is the last segment of `RoleArn`; partition, account and path are ignored.
    var role: String? {
        self["RoleArn"]?.utf8.split(separator: UInt8(ascii: "/")).last.map {
            String(decoding: $0.prefix(2 * Limit.userNameBytes), as: UTF8.self)
        }
    }

    /// Whether a `RoleArn` that names no existing role is a mistake, and no placeholder.
    ///
    /// With a `Policy` the client has said what the session may do, and may have made up any ARN. Even then one of this
    /// cluster's account is a mistake if the cluster has roles.
    func isMeantForRole(besides hasRoles: Bool) -> Bool {
        let arn = self["RoleArn"] ?? ""
        guard self["Policy"] == nil else { return hasRoles && arn.hasPrefix(AssumedRole.arn(of: "")) }
        let fields = arn.lowercased().split(separator: ":", omittingEmptySubsequences: false)
        return fields.count < 3 || fields[0] != "arn" || ["iam", "sts"].contains(fields[2]) || arn.contains("role/")
    }

    /// The name that the client gives its session; it appears only in the response and in the audit log.
    var sessionName: String {
        XMLWriter.printable(String(decoding: (self["RoleSessionName"] ?? "session").utf8.prefix(64), as: UTF8.self))
    }

    /// The requested duration of the session, in seconds; one hour by default.
    func seconds() throws(STSError) -> Int64 {
        guard let seconds = Int64(self["DurationSeconds"] ?? "3600"), seconds > 0 else {
            throw .invalid("DurationSeconds must be a positive number.")
        }
        return seconds
    }

    /// The validated session policy, without whitespace; nil if the request has none.
    func policy(isOfMinIO: Bool = false) throws(STSError) -> String? {
        guard let text = self["Policy"] else { return nil }
        let policy = StoredPolicy(text, isOfMinIO: isOfMinIO)
        do throws(S3Error) {
            try policy.check()
            if let reason = policy.voidRestriction(hasTLS: self.hasTLS) { throw S3Error(.malformedPolicy, reason) }
        } catch { throw STSError(error) }
        guard let packed = try? JSONReader.value(of: Array(text.utf8)).encoded,
            packed.count <= SessionClaims.policyBytesMax
        else {
            throw STSError(
                code: "PackedPolicyTooLarge",
                message: "A session policy has at most \(SessionClaims.policyBytesMax) bytes."
            )
        }
        return String(decoding: packed, as: UTF8.self)
    }
}
