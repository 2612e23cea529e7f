import Runtime

extension Scenario {
    /// Maximum number of writes are sent several times, through any nodes.
    package mutating func retryWrites() {
        self.workload.retryPermille = 800
        self.workload.conditionPermille = max(300, self.workload.conditionPermille)
        self.erasesEarly = false
        self.workload.weights.removeAll { $0.kind == .deleteBucket }
    }

    /// Whether clients retry: not where keys forget requests early, with their rows or buckets.
    var hasRetries: Bool {
        self.workload.retryPermille > 0 && !self.erasesEarly && !self.workload.deletesBuckets
    }

    #if INJECTED_BUGS
    mutating func exposeRetryBug(_ bug: InjectedBug) -> Bool {
        switch bug {
        case .idempotencyKeyWithoutUser, .idempotencyKeyPerNode, .firstTryCountsAsRetry:
            self.contendForKeys(under: [.lateness])
        case .refusalIgnoresFirstTry: self.rename()
        default: return false
        }
        self.retryWrites()
        return true
    }
    #endif
}
