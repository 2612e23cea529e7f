import NIOHTTP1

/// Bearer token authentication (RFC 6750).
///
/// Clients of this machine need the token for changes only, and none if none is configured. Clients of other machines
/// need it for every request.
struct BearerAuthentication: Sendable {
    /// Nil: clients of other machines are refused.
    let token: AdminToken?
    /// Whether a configured token is also required for reads from this machine.
    var guardsReads = false

    func check(_ request: AdminRequest) throws(AdminError) {
        let needsToken = self.hasToken && (self.guardsReads || request.method.isChange)
        guard Self.isAuthorized(request.headers, isLocal: request.isLocal && !needsToken, token: self.token?.text)
        else {
            throw AdminError(
                .unauthorized,
                self.hasToken
                    ? "missing or wrong admin token (send the header Authorization: Bearer TOKEN)"
                    : "no admin token is configured, so only clients of this machine have access"
                        + " (set admin.token_file for others)"
            )
        }
    }

    private var hasToken: Bool { self.token?.text.isEmpty == false }

    static func isAuthorized(_ headers: HTTPHeaders, isLocal: Bool, token: String?) -> Bool {
        if isLocal { return true }
        let given = headers["authorization"]
        guard let token, !token.isEmpty, given.count == 1 else { return false }
        return self.equal(given[0], "Bearer " + token)
    }

    /// Constant-time comparison: the duration depends on the lengths only.
    static func equal(_ left: String, _ right: String) -> Bool {
        let left = Array(left.utf8)
        let right = Array(right.utf8)
        guard left.count == right.count else { return false }
        return zip(left, right).reduce(UInt8(0)) { $0 | ($1.0 ^ $1.1) } == 0
    }
}
