import NIOCore
import Runtime
import S3Protocol
import Synchronization

/// Load shedding: limits the requests of each user while no response is on time.
///
/// An overloaded node that accepts every request is late with each: clients time out and retry, and the node does the
/// work of both. As in CoDel the fastest response counts: a single prompt one shows that the node keeps up, however
/// long contended keys take. Each user keeps a few requests in progress, since some responses are needed to measure.
/// Source: Nichols and Jacobson, "Controlling queue delay", 2012.
final class LoadShedder: Sendable {
    /// Delay from which a response is late.
    static let delayMax = Duration.seconds(2)
    /// Time for which all responses must be late before requests are refused.
    static let lateMin = Duration.seconds(2)
    /// Age at which an observation expires.
    static let memory = Duration.seconds(5)
    /// Maximum number of requests in progress of one user during overload: four per core, and at least 8.
    static let requestsMax = max(8, 4 * System.coreCount)

    /// Late responses without a prompt one in between.
    private struct Row {
        var first: MonotonicInstant
        var last: MonotonicInstant
    }

    private let row = Mutex<Row?>(nil)

    /// Records the response to a request that began at `start`, if it shows how fast the node is.
    ///
    /// A prompt error shows nothing unless it comes from the store: an overloaded node quickly finds an invalid header.
    func record(_ fields: RequestRecord.Fields, from start: MonotonicInstant) {
        guard fields.isShort, let begin = fields.responseBegin, let end = fields.end(from: start) else { return }
        let delay = begin.elapsed(since: end)
        guard delay >= Self.delayMax || fields.isFromStore else { return }
        self.record(delay: delay, at: begin)
    }

    /// Records the delay of a response.
    ///
    /// - Parameters:
    ///   - delay: From the end of the request to the beginning of the response: the time in which the client sends its
    ///     body does not count.
    ///   - begin: When the response began, which may be long ago if much was read.
    func record(delay: Duration, at begin: MonotonicInstant) {
        self.row.withLock { row in
            let known = row.flatMap { begin.elapsed(since: $0.last) <= Self.memory ? $0 : nil }
            if delay >= Self.delayMax {
                row = Row(first: known?.first ?? begin, last: max(begin, known?.last ?? .zero))
            } else if begin >= known?.last ?? .zero {
                row = nil
            }
        }
    }

    /// Maximum number of requests that one user may have in progress now.
    func share(at now: MonotonicInstant) -> Int {
        self.isOverloaded(at: now) ? Self.requestsMax : .max
    }

    private func isOverloaded(at now: MonotonicInstant) -> Bool {
        self.row.withLock { row in
            guard let row, now.elapsed(since: row.last) <= Self.memory else { return false }
            return row.last.elapsed(since: row.first) >= Self.lateMin
        }
    }
}

extension RequestRecord.Fields {
    /// Whether the result comes from the store: a success, or an error that only the store can find.
    fileprivate var isFromStore: Bool {
        guard self.status >= 400 else { return true }
        switch self.error.flatMap(S3Error.Code.init(rawValue:)) {
        case .invalidRange, .methodNotAllowed, .noSuchKey, .noSuchUpload, .noSuchVersion, .preconditionFailed:
            return true
        default: return false
        }
    }
}
