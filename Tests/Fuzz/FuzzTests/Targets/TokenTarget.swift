import AccessPolicy
import OutgoingHTTP
import S3Protocol
import StoreModel

@testable import IdentityAPI
@testable import S3Gateway

/// Session tokens, the tokens and keys of issuers, and requests to STS.
enum TokenTarget {
    /// A token has one spelling, and none is valid without the secrets.
    static func checkSessionToken(_ bytes: [UInt8]) throws {
        let signer = SecurityToken.Signer(cluster: SecretKey("cluster"), parent: SecretKey("parent"), generation: [1])
        for text in [String(decoding: bytes, as: UTF8.self), Base64.urlText(bytes)] {
            guard let token = SecurityToken(parsing: text) else { continue }
            try require(token.text == text, "a token has a second spelling")
            try require(!token.isSigned(by: signer), "a token is forged")
            let issued = SecurityToken(parsing: SecurityToken(token.claims, signedBy: signer).text)
            try require(issued?.isSigned(by: signer) == true, "an issued token is refused")
        }
    }

    /// The lines are a key set, a header, claims and a signature; only the seeds' claims verify.
    static func checkWebToken(_ bytes: [UInt8]) throws {
        var input = FuzzInput(bytes)
        if let url = ServerURL(input.text) {
            try require(
                url.isSecure || url.host == "localhost" || url.host.allSatisfy { "0123456789.:".contains($0) },
                "plain HTTP to \(url.host)"
            )
        }
        let keys = JSONValue(object: Array(input.line().utf8)).flatMap(WebKeySet.init)
        let parts = [input.line(), input.line()].map { Base64.urlText(Array($0.utf8)) }
        guard let token = try? WebToken(parsing: (parts + [input.text]).joined(separator: ".")) else { return }
        try? token.checkValidity(at: CalendarTime(seconds: 1_800_000_000))
        var budget = PolicyBudget()
        let trust = RoleTrust(issuer: "", audience: "", conditions: ["k/ns=x", "sub=a*b"])
        let isAccepted = token.unmatchedClaim(of: trust, &budget) == nil
        try require(keys?.verifies(token) != true || isAccepted, "changed claims have a valid signature")
    }

    /// Packing keeps the meaning of a session policy, and the check of forks never errs unsafely.
    static func checkRequest(_ bytes: [UInt8]) throws {
        guard let call = try? STSRequest(query: [], form: bytes) else { return }
        _ = (call.role, call.sessionName, try? call.seconds(), try? WebToken(parsing: call["WebIdentityToken"] ?? ""))
        guard let packed = try? call.policy(), let sent = call["Policy"] else { return }
        let user = S3User(id: "id", displayName: "u")
        let context = PolicyContext(of: user, at: CalendarTime(seconds: 0))
        let all = user.request("s3:GetObject", on: "arn:aws:s3:::b", context: context)
        let policies = [StoredPolicy(sent), StoredPolicy(packed), StoredPolicy(sent, isOfMinIO: true)].map {
            IdentityPolicy($0, origin: "").parsed
        }
        for key in ["x", "u/x", "*"] {
            let one = user.request("s3:GetObject", on: "arn:aws:s3:::b/\(key)", context: context)
            var budget = PolicyBudget(steps: PolicyBudget.requestSteps)
            try require(Set(policies.map { $0.decision(on: one, &budget) }).count == 1, "the meaning has changed")
            for statement in policies[0].statements {
                let isConsistent =
                    BucketPolicy.decision(of: [statement], on: one, &budget) == .silent
                    ? !statement.matchesAllObjects(all, &budget) : statement.mayMatchAnObject(all, &budget)
                try require(isConsistent, "a fork is judged otherwise than the key \(key)")
            }
        }
    }
}
