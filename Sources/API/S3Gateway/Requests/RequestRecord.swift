import ObjectStore
package import Runtime
package import S3Protocol
import Synchronization

/// Accumulates what the log and the metrics need to know of one request.
package final class RequestRecord: Sendable {
    package struct Fields {
        /// Nil until it is parsed.
        var operation: S3Operation?
        var accessKey: String?
        var bucket: String?
        var key: String?
        var source: String?
        var bytesIn: UInt64 = 0
        var bytesOut: UInt64 = 0
        var status = 0
        /// The S3 error code.
        package var error: String?
        /// The internal failure behind the error, for operators.
        var cause: String?
        var copyMode: CopyRequest.Mode?
        var chunksPulled: Int?
        var bytesMoved: UInt64?
        /// Bytes copied by reference, without moving them.
        var bytesReferenced: UInt64?
        /// Whether a copy was cancelled because its client disconnected.
        var isCancelled = false
        /// Whether the duration shows if the node keeps up: see ``LoadShedder``.
        var isShort = false
        /// When the operation could begin, apart from its content; nil if that needs the head alone.
        var contentBegin: MonotonicInstant?
        /// When the body was read, and when the response began.
        var bodyEnd: MonotonicInstant?
        var responseBegin: MonotonicInstant?

        /// When the request that began at `start` had arrived; nil if it did not arrive completely.
        func end(from start: MonotonicInstant) -> MonotonicInstant? {
            self.bodyEnd ?? (self.bytesIn == 0 ? self.contentBegin ?? start : nil)
        }
    }

    package let time: any TimeSource
    private let fields = Mutex(Fields())

    init(_ time: any TimeSource) { self.time = time }

    package func update(_ change: (inout Fields) -> Void) { self.fields.withLock { change(&$0) } }

    /// Records that the fields of a form have arrived, or a body that is read before authentication.
    func recordContentBegin() {
        let now = self.time.now
        self.update { $0.contentBegin = now }
    }

    func recordBodyEnd() {
        let now = self.time.now
        self.update { $0.bodyEnd = now }
    }

}

extension TimeSource {
    /// The wall-clock time in seconds, as dates in HTTP and in signatures have it.
    package var calendarTime: CalendarTime {
        CalendarTime(seconds: Int64(self.wallMicroseconds / 1_000_000))
    }
}
