import AccessPolicy
import HTTPServer
import ObjectStore
import Runtime
import S3Gateway
import S3Protocol
package import StoreModel

/// A web identity whose token a role has accepted.
struct AcceptedIdentity: Sendable {
    let identity: WebIdentity
    let role: RoleRecord
    let credential: Credential
}

extension SecurityTokenService {
    /// Verifies a token, and finds the one role that accepts the token.
    ///
    /// If the request names no role, every role is considered. If it names an unknown role, every role that takes its
    /// policies from a claim is considered: boto3 requires a role ARN, so clients that were written for MinIO send a
    /// made-up one. The checks that need no key of the issuer come first, so that most invalid tokens cause no request
    /// to an issuer.
    func accept(_ token: WebToken, as name: String?, event: inout AuditEvent) async throws(STSError) -> AcceptedIdentity
    {
        try token.checkValidity(at: self.keys.environment.time.calendarTime)
        let index = try await self.index()
        let identities = index.record.identities
        guard
            let (issuerName, issuer) = identities.issuers.first(where: {
                $0.value.url.hasSameBytes(as: token.issuer)
            })
        else { throw .token("is from an issuer that no administrator has named") }
        let isKnown = name.flatMap { identities.roles[$0] } != nil
        let named = identities.roles.filter { other, role in
            role.trust.issuer == issuerName && !role.isDisabled
                && (isKnown ? other == name : name == nil || !role.trust.policyClaim.isEmpty)
        }
        event.target = isKnown ? name ?? "" : ""
        guard !named.isEmpty else {
            throw .denied("The role does not exist, is disabled, or has another issuer.")
        }
        let audiences = Set(token.values(of: "aud").map(ExactText.init))
        let roles = named.filter { audiences.contains(ExactText($0.value.trust.audience)) }
        guard !roles.isEmpty else { throw .token("is for another audience than the role") }

        try await self.issuers.verify(token, by: issuer)
        event.actor = "\(issuerName):\(token.subject)"
        var (identity, role) = try Self.match(token, among: roles)
        event.target = identity.role
        identity.claims = role.trust.passedClaims.map { token.values(of: $0).filter { !$0.isEmpty } }
        // A value that is left out could be one that a policy denies.
        if let claim = role.trust.passedClaims.first(where: token.omits) {
            throw .denied("The issuer has left the claim \(claim) out of the token, and the role's policies need it.")
        }
        guard identity.fitsInToken else {
            throw .denied(
                "The claims that the role passes to its policies have more than \(WebIdentity.selectionBytesMax) bytes."
            )
        }
        guard let credential = index.credential(of: identity) else {
            throw .denied("A local user has the name of this identity.")
        }
        return AcceptedIdentity(identity: identity, role: role, credential: credential)
    }

    private static func match(
        _ token: WebToken,
        among roles: [String: RoleRecord]
    ) throws(STSError) -> (WebIdentity, RoleRecord) {
        var matches: [(WebIdentity, RoleRecord)] = []
        var unmatched = ""
        var budget = PolicyBudget()
        for (name, role) in roles.sortedByName where !budget.isExceeded {
            var identity = WebIdentity(role: name, subject: token.subject)
            let claim = role.trust.policyClaim
            if !claim.isEmpty {
                let claimed = token.values(of: claim).flatMap { $0.split(separator: ",") }.map {
                    ExactText(String($0.drop { $0 == " " }))
                }
                identity.policies = role.policies.filter { claimed.contains(ExactText($0)) }
            }
            if let claim = token.unmatchedClaim(of: role.trust, &budget) ?? (identity.policies == [] ? claim : nil) {
                unmatched = claim
            } else {
                matches.append((identity, role))
            }
        }
        guard let match = matches.first, !budget.isExceeded else {
            throw .denied("The role does not accept the token's claim \(unmatched).")
        }
        guard matches.count == 1 else {
            throw .invalid("Several roles accept the token: name one in RoleArn.")
        }
        return match
    }

    /// Issues a key, unless a policy for MinIO denies the sign-in; in S3 only the role's trust decides that.
    func issue(
        to accepted: AcceptedIdentity,
        seconds: Int64,
        policy: String?,
        from client: (address: ClientAddress, isSecure: Bool)?
    ) throws(STSError) -> TemporaryKey {
        let user = accepted.credential.owner
        let seconds = accepted.role.shortened(seconds)
        var context = PolicyContext(of: user, at: self.keys.environment.time.calendarTime)
        context["sts:DurationSeconds"] = [String(seconds)]
        if let client { context.set(client.address, isSecure: client.isSecure) }
        let request = user.request("sts:AssumeRoleWithWebIdentity", on: "*", context: context)
        guard !user.rules.hasDenial(of: request, among: \.isOfMinIO) else {
            throw .denied("A policy denies sts:AssumeRoleWithWebIdentity.")
        }
        return self.keys.issue(to: .web(accepted.identity), as: accepted.credential, seconds: seconds, policy: policy)
    }

    func index() async throws(STSError) -> IdentityIndex {
        do throws(ClusterError) { return try await self.keys.index() } catch {
            throw STSError(error)
        }
    }

    /// Fetches the keys of an issuer now, and returns how many there are.
    package func check(_ issuer: IssuerRecord) async throws(STSError) -> Int {
        let count = try await self.issuers.discover(issuer).keys.count
        guard count > 0 else { throw .issuer("it has no key for signatures") }
        return count
    }
}

extension RoleRecord {
    /// The duration of a session, in seconds: the requested `seconds`, shortened to what the role allows.
    func shortened(_ seconds: Int64) -> Int64 {
        min(seconds, max(1, Int64(self.sessionSecondsMax)))
    }
}
