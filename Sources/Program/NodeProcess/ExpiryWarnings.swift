import FoundationEssentials

/// Warnings before a certificate expires, at most one a day.
struct ExpiryWarnings {
    /// Warnings start 14 days before.
    static let notice: TimeInterval = 14 * 86_400
    private static let interval: TimeInterval = 86_400

    private var last: Date?

    /// The warning to log now, if one is due.
    mutating func next(expires: Date, now: Date) -> String? {
        let remaining = expires.timeIntervalSince(now)
        guard remaining < Self.notice else {
            self.last = nil
            return nil
        }
        if let last, now.timeIntervalSince(last) < Self.interval { return nil }
        self.last = now
        return remaining > 0
            ? "the TLS certificate expires in \(Int(remaining / 86_400)) days: renew it"
            : "the TLS certificate has expired, clients refuse it: renew it"
    }
}
