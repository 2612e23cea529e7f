/// Size limits and timeouts of client connections.
///
/// The defaults suit untrusted clients: a slow one occupies a socket and the bounded memory of one request, for a
/// limited time.
package struct HTTPLimits: Hashable, Sendable {
    /// Largest head: request line, header names and values, in bytes (64 KiB).
    package var headerBytes = 64 << 10
    /// Most header fields of one request.
    package var headerFields = 256
    /// From the first to the last byte of a request's head.
    package var headerTimeout: Duration = .seconds(10)
    /// Between two requests of a connection, and for a client to take ``progressBytes``.
    package var idleTimeout: Duration = .seconds(60)
    /// The part of a response that a slow client has to take in each ``idleTimeout`` (64 KiB).
    ///
    /// The docs demand four times as much, since its kernel reports what it has read in steps.
    package var progressBytes = 64 << 10
    /// Time of waiting for a body over which ``bodyRate`` is measured.
    package var bodyWindow: Duration = .seconds(30)
    /// Lowest rate of a body, in bytes per second; only time spent waiting for the client counts.
    package var bodyRate = 1 << 10
    /// Read-ahead of a body, in bytes (256 KiB, one socket read).
    package var bodyAheadBytes = 256 << 10
    /// Largest rest of a body that is read and discarded to keep the connection, in bytes (256 KiB).
    package var drainBytes = 256 << 10
    /// How long input is discarded before closing, so that the client receives the response.
    package var lingerTimeout: Duration = .seconds(2)
    /// Maximum number of open connections; a further one replaces the one that has been idle longest.
    package var connectionsMax = 1_024
    /// Maximum number of open connections of one client address; nil for three quarters of ``connectionsMax``.
    package var connectionsPerClient: Int?
    /// Until the first byte of a connection opened while three quarters of ``connectionsMax`` are in use.
    package var firstByteTimeout: Duration = .seconds(5)
    /// How long requests in flight may continue during graceful shutdown.
    package var stopTimeout: Duration = .seconds(30)

    package init() {}
}
