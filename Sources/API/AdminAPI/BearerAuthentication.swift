import NIOHTTP1

/// Bearer token authentication (RFC 6750).
///
/// Clients of this machine need no token for the reads of some routes. All other requests need it.
struct BearerAuthentication: Sendable {
    let token: AdminToken
    /// Whether the token is also required for reads from this machine.
    var guardsReads = false

    func check(_ request: AdminRequest) throws(AdminError) {
        if request.isLocal, !self.guardsReads, !request.method.isChange { return }
        guard self.accepts(request.headers) else {
            throw AdminError(
                .unauthorized,
                "missing or wrong admin token (send the header Authorization: Bearer TOKEN)"
            )
        }
    }

    func accepts(_ headers: HTTPHeaders) -> Bool {
        let given = headers["authorization"]
        return given.count == 1 && !self.token.text.isEmpty && Self.equal(given[0], "Bearer " + self.token.text)
    }

    /// Constant-time comparison: the duration depends on the lengths only.
    static func equal(_ left: String, _ right: String) -> Bool {
        let left = Array(left.utf8)
        let right = Array(right.utf8)
        guard left.count == right.count else { return false }
        return zip(left, right).reduce(UInt8(0)) { $0 | ($1.0 ^ $1.1) } == 0
    }
}
