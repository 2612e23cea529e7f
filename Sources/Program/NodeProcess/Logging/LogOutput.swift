import Glibc
import NIOPosix
import Synchronization

/// Buffered output of log lines, in order and never interleaved.
///
/// Saves one system call per request: lines are buffered for ``flushDelay``, up to ``bufferBytesMax``. Urgent lines and
/// a full buffer are written by the calling thread.
package final class LogOutput: Sendable {
    /// Longest time for which a line is buffered.
    static let flushDelay = Duration.milliseconds(20)
    /// Size of the buffer; it can exceed this by one line.
    static let bufferBytesMax = 256 << 10

    private struct Buffer {
        var bytes: [UInt8] = []
        /// Whether ``flusher`` is going to write them.
        var isScheduled = false
    }

    private let buffer = Mutex(Buffer())
    /// Serializes writes, so that lines stay in order; reuses the capacity of written buffers.
    private let writing = Mutex<[UInt8]>([])
    private let pause: @Sendable () -> Void
    private let write: @Sendable ([UInt8]) -> Void
    private let flusher: NIOThreadPool

    /// `pause` blocks its thread for ``flushDelay``.
    init(
        pause: @escaping @Sendable () -> Void = { usleep(UInt32(flushDelay / .microseconds(1))) },
        write: @escaping @Sendable ([UInt8]) -> Void
    ) {
        self.pause = pause
        self.write = write
        self.flusher = NIOThreadPool(numberOfThreads: 1)
        self.flusher.start()
    }

    deinit { self.flusher.shutdownGracefully { _ in } }

    package static let standardError = LogOutput(write: { bytes in
        unsafe bytes.withUnsafeBytes { unsafe LogOutput.writeToStandardError($0) }
    })

    private static func writeToStandardError(_ bytes: UnsafeRawBufferPointer) {
        guard let start = bytes.baseAddress else { return }
        var written = 0
        while written < bytes.count {
            let count = unsafe Glibc.write(STDERR_FILENO, start + written, bytes.count - written)
            if count < 0, errno == EINTR { continue }
            // The node continues without logs if standard error is closed.
            guard count > 0 else { return }
            written += count
        }
    }

    /// Adds a line, with its line break; an urgent one is written before this returns.
    package func add(_ line: [UInt8], isUrgent: Bool) {
        let (mustFlush, mustSchedule) = self.buffer.withLock { buffer in
            buffer.bytes += line
            if isUrgent || buffer.bytes.count >= Self.bufferBytesMax { return (true, false) }
            defer { buffer.isScheduled = true }
            return (false, !buffer.isScheduled)
        }
        if mustFlush { self.flush() }
        guard mustSchedule else { return }
        self.flusher.submit { state in
            if state == .active { self.pause() }
            self.buffer.withLock { $0.isScheduled = false }
            self.flush()
        }
    }

    /// Writes all buffered lines.
    package func flush() {
        self.writing.withLock { bytes in
            self.buffer.withLock { swap(&$0.bytes, &bytes) }
            guard !bytes.isEmpty else { return }
            self.write(bytes)
            bytes.removeAll(keepingCapacity: bytes.capacity <= 2 * Self.bufferBytesMax)
        }
    }
}
