import Synchronization

/// A rate limit for bytes that several tasks transfer (token bucket).
package final class BandwidthLimit: Sendable {
    /// The part of a limit that allows one request, in bytes per second: stores end slower ones.
    private static let requestRateMin: UInt64 = 256 << 10

    private let bytesPerSecond: UInt64
    private let time: any TimeSource
    /// The instant from which the limit allows the bytes that were counted so far.
    private let paidUntil: Mutex<MonotonicInstant>

    /// Nil for a rate of 0, which stands for no limit.
    package init?(bytesPerSecond: UInt64, time: any TimeSource) {
        guard bytesPerSecond > 0 else { return nil }
        self.bytesPerSecond = bytesPerSecond
        self.time = time
        self.paidUntil = Mutex(time.now)
    }

    /// The number of long requests that may share the limit; at least 1.
    package var requestsMax: Int { max(1, Int(self.bytesPerSecond / Self.requestRateMin)) }

    /// Returns when the limit allows these bytes; an idle time saves up those of 100 ms.
    package func pace(bytes: Int) async {
        let now = self.time.now
        let cost = Duration.seconds(Double(bytes) / Double(self.bytesPerSecond))
        let end = self.paidUntil.withLock { paid in
            paid = max(paid, now.advanced(by: .milliseconds(-100))).advanced(by: cost)
            return paid
        }
        if now < end { await self.time.sleep(for: now.duration(to: end)) }
    }
}
