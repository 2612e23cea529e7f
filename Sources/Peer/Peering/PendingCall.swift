import NIOCore
import Runtime
import Synchronization

/// A call on its way to the loop of its link.
///
/// Cancelling may overtake the call's own start, which then finds the mark.
final class PendingCall: Sendable {
    let request: PeerMessage
    /// The S3 request that it belongs to.
    let context = RequestContext.current
    let deadline: NIODeadline
    let begin = NIODeadline.now()
    private let cancelled = Mutex(false)

    init(_ request: PeerMessage, within timeout: Duration) {
        self.request = request
        self.deadline = self.begin + TimeAmount(timeout)
    }

    var isCancelled: Bool { self.cancelled.withLock { $0 } }

    func cancel() { self.cancelled.withLock { $0 = true } }
}
