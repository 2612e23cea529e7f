import Logging
import Synchronization

/// Logs the beginning and the end of an overload: once each, not for every refused request.
final class OverloadLog: Sendable {
    private let requestsMax: Int
    private let logger: Logger
    private let isFull = Atomic(false)
    private let isSlow = Atomic(false)

    /// `requestsMax` is ``S3Settings/requestsMax``.
    init(requestsMax: Int, logger: Logger) {
        self.requestsMax = requestsMax
        self.logger = logger
    }

    /// Updates the number of requests in progress.
    ///
    /// Hysteresis: the overload ends at half of the limit.
    func update(inFlight: Int) {
        let wasFull = self.isFull.load(ordering: .relaxed)
        let isFull = inFlight > (wasFull ? self.requestsMax / 2 : self.requestsMax)
        guard isFull != wasFull, Self.set(self.isFull, value: isFull) else { return }
        if isFull {
            self.logger.warning(
                "request limit reached: refusing further requests with 503 SlowDown",
                metadata: ["limit": "\(self.requestsMax)"]
            )
        } else {
            self.logger.info("request limit no longer reached")
        }
    }

    /// Updates whether ``LoadShedder`` limits each user.
    func update(isSlow: Bool) {
        guard self.isSlow.load(ordering: .relaxed) != isSlow, Self.set(self.isSlow, value: isSlow) else { return }
        if isSlow {
            self.logger.warning(
                "overloaded: no request is answered in time, limiting the requests of each user",
                metadata: ["limit": "\(LoadShedder.requestsMax)"]
            )
        } else {
            self.logger.info("no longer overloaded: requests are answered in time")
        }
    }

    /// - Returns: false if another thread has made the change.
    private static func set(_ flag: borrowing Atomic<Bool>, value: Bool) -> Bool {
        flag.compareExchange(expected: !value, desired: value, ordering: .relaxed).exchanged
    }
}
