import Simulation
import Synchronization

/// Kinds of client operations.
enum OperationKind: String, Hashable, Sendable, CaseIterable {
    case put
    case get
    case head
    case copy
    case delete
    case list
    case parts
}

/// One operation with its attempts.
struct Sample: Sendable {
    struct Attempt: Hashable, Sendable {
        let node: Int
        let start: UInt64
        let end: UInt64
        let isAnswered: Bool
        /// Description with its number.
        let what: String
    }

    let kind: OperationKind
    let attempts: [Attempt]

    var start: UInt64 { self.attempts.first?.start ?? 0 }
    var end: UInt64 { self.attempts.last?.end ?? 0 }
    var isFailed: Bool { self.attempts.last?.isAnswered != true }
    var nanoseconds: UInt64 { self.end - self.start }
}

/// Records operations of all clients in real time, and the bodies they know.
final class Recorder: Sendable {
    private struct State {
        var samples: [Sample] = []
        /// Last observed body of each key.
        var known: [Int: History.Body] = [:]
        var byETag: [String: History.Body] = [:]
        /// Copies whose content is unknown until a client reads them, by tag.
        var copies: [Int: Copy] = [:]
        var errors: [String: Int] = [:]
    }

    private struct Copy {
        let source: Int
        let target: Int
        let start: UInt64
    }

    let history: History
    let oracle: BodyOracle
    /// Number of keys in a generation.
    let keys: Int
    let generations: Int
    private let begin = ContinuousClock.now
    private let state = Mutex(State())

    init(seed: UInt64, keys: Int, generations: Int) {
        self.history = History(keys: keys * generations)
        self.oracle = BodyOracle(seed: seed)
        self.keys = keys
        self.generations = generations
    }

    /// Time since the start, in nanoseconds.
    var now: UInt64 { Self.nanoseconds(ContinuousClock.now - self.begin) }

    static func nanoseconds(_ time: Duration) -> UInt64 {
        UInt64(max(0, time / .nanoseconds(1)))
    }

    func name(_ key: Int) -> String { "g\(key / self.keys)/k\(key % self.keys)" }

    func add(_ sample: Sample) { self.state.withLock { $0.samples.append(sample) } }

    var samples: [Sample] { self.state.withLock { $0.samples } }

    func countError(_ text: String) { self.state.withLock { $0.errors[text, default: 0] += 1 } }

    /// Failed attempts by error.
    var errors: [String: Int] { self.state.withLock { $0.errors } }

    // MARK: Bodies

    /// Registers the body of a put.
    func register(_ body: History.Body) {
        self.history.setBody(body, of: body.put)
        self.state.withLock { $0.byETag[body.etag] = body }
    }

    func body(etag: String) -> History.Body? { self.state.withLock { $0.byETag[etag] } }

    func known(_ key: Int) -> History.Body? { self.state.withLock { $0.known[key] } }

    func saw(_ body: History.Body?, in key: Int) { self.state.withLock { $0.known[key] = body } }

    /// Registers a copy of a source with unknown content.
    func expectCopy(_ tag: Int, of source: Int, to target: Int, from start: UInt64) {
        self.state.withLock {
            $0.copies[tag] = Copy(source: source, target: target, start: start)
        }
    }

    /// Removes a copy that was not executed.
    func dismissCopy(_ tag: Int) { self.state.withLock { $0.copies[tag] = nil } }

    /// The observation of a body in a key without its tag.
    ///
    /// Only "present" if a copy of unknown outcome may have written the key.
    func observation(of body: History.Body, in key: Int) -> KeyOperation.Action {
        let isUncertain = self.state.withLock { state in
            state.copies.values.contains { $0.target == key }
        }
        return isUncertain ? .present : .presentBody(of: body.put)
    }

    /// The body of a version that a client reads now; nil if no such version can exist.
    ///
    /// The first read of a copy reveals the content of its source.
    func body(of tag: Int, etag: String) -> History.Body? {
        if let body = self.history.body(of: tag, etag: etag) { return body }
        guard let copy = self.state.withLock({ $0.copies[tag] }), let body = self.body(etag: etag) else { return nil }
        self.history.setBody(body, of: tag)
        self.dismissCopy(tag)
        self.history.add(
            KeyOperation(
                number: tag,
                self.observation(of: body, in: copy.source),
                invoked: copy.start,
                responded: self.now
            ),
            key: copy.source
        )
        return body
    }
}
