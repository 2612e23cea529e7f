import Platform
import Runtime
import Synchronization

/// Whether the client of a connection still waits for its responses; any thread may ask.
final class ClientPresence: Sendable {
    private let opened = SystemTime().now
    private let isClosed = Atomic(false)

    func didClose() { self.isClosed.store(true, ordering: .relaxed) }

    /// Whether the connection is older than the end of a suspension.
    ///
    /// Any request on it may then have been sent long ago, since TCP repeats it with growing pauses.
    var wasSuspended: Bool { SystemTime().wasSuspended(since: self.opened) }

    /// Whether the client has closed or half-closed the connection, or may have given up behind a proxy.
    var isInDoubt: Bool { self.isClosed.load(ordering: .relaxed) || self.wasSuspended }
}
