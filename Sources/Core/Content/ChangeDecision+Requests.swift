import Register
package import StoreModel

/// Deduplication of requests inside a change: it searches its first try before it evaluates a condition, and records
/// itself with its effect.
///
/// Source: docs/protocol/idempotency.md.
extension RegisterValue? {
    /// The earlier try that has changed the key; nil if there is none, or `request` is no retry.
    package func firstTry(
        of request: RequestTry?,
        etag: String? = nil,
        at now: HybridTime
    ) throws(RecordError) -> RecentRequest? {
        guard let key = request?.retriedKey, let value = self else { return nil }
        return try value.recentRequests.find(key, etag: etag, at: now)
    }
}

extension ChangeDecision {
    /// Returns this decision; a write also records `request`, if any, and removes expired requests.
    func recording(_ request: RecentRequest?, after value: RegisterValue?, at now: HybridTime) -> ChangeDecision {
        guard case .write(let body, let hasGarbage, let nextAbove, _, let outcome) = self else { return self }
        let requests = (value?.recentRequests ?? RecentRequests()).adding(request, at: now)
        assert(
            request.map { (try? requests.find($0.key, etag: $0.etag, at: now)) == $0 } ?? true,
            "A second try finds the request."
        )
        return .write(body: body, hasGarbage: hasGarbage, nextAbove: nextAbove, requests: requests, outcome)
    }
}
