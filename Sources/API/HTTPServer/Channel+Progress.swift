import NIOCore

/// The first 128 bytes of Linux's `struct tcp_info`; glibc's header ends before the last fields.
///
/// Source: `include/uapi/linux/tcp.h`; `tcpi_bytes_acked` exists since Linux 4.1.
private struct TCPInfo: Sendable {
    private let words: SIMD16<UInt64>

    /// `tcpi_bytes_acked`, at offset 120.
    var acknowledgedBytes: UInt64 { self.words[15] }
}

extension Channel {
    /// The bytes that the peer's kernel has acknowledged; nil if this is no open TCP socket.
    ///
    /// - Precondition: the caller runs on the channel's event loop.
    var acknowledgedBytes: UInt64? {
        guard let socket = self as? any SocketOptionProvider else { return nil }
        var bytes: UInt64?
        let info: EventLoopFuture<TCPInfo> = socket.unsafeGetSocketOption(level: .tcp, name: .tcp_info)
        // On the loop the future is complete already, so the callback runs at once.
        info.assumeIsolated().whenSuccess { bytes = $0.acknowledgedBytes }
        return bytes
    }
}
