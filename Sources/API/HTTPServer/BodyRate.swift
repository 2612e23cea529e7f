import NIOCore

/// Receive rate of a request body, measured over one ``HTTPLimits/bodyWindow``.
///
/// Only time in which the server waits for the client counts: back-pressure is not the client's fault.
struct BodyRate {
    private var waited: TimeAmount = .zero
    private var bytes = 0
    private var waitStart: NIODeadline?

    /// - Returns: the time left in the window.
    mutating func beginWaiting(at now: NIODeadline, window: Duration) -> Duration {
        self.waitStart = now
        return max(window - .nanoseconds(self.waited.nanoseconds), .zero)
    }

    mutating func endWaiting(at now: NIODeadline, bytes: Int) {
        if let waitStart { self.waited = self.waited + (now - waitStart) }
        self.waitStart = nil
        self.bytes += bytes
    }

    /// Whether enough bytes arrived; evaluated at the end of a window.
    func isSufficient(for limits: HTTPLimits) -> Bool {
        self.bytes >= limits.bodyRate * Int(limits.bodyWindow.components.seconds)
    }
}
