import StoreModel
import Synchronization

/// Operations of all clients and what they observed.
package final class History: Sendable {
    /// Expected content of a version or a part.
    package struct Body: Hashable, Sendable {
        /// A range of the bytes that a put wrote.
        package struct Piece: Hashable, Sendable {
            package let put: Int
            /// Total length of the put's body.
            package let bytes: Int
            package let range: Range<Int>
        }

        /// The operation that wrote or assembled the body.
        package let put: Int
        package let bytes: Int
        package let etag: String
        package let pieces: [Piece]

        package init(put: Int, bytes: Int, etag: String) {
            self.put = put
            self.bytes = bytes
            self.etag = etag
            self.pieces = bytes > 0 ? [Piece(put: put, bytes: bytes, range: 0..<bytes)] : []
        }

        package init(pieces: [Piece], etag: String, put: Int) {
            self.put = put
            self.bytes = pieces.reduce(0) { $0 + $1.range.count }
            self.etag = etag
            self.pieces = pieces
        }

        /// Whether this is the body of a single put.
        ///
        /// Never a list of parts, not even of empty ones: a completion may use another list.
        var isPlain: Bool {
            self == Body(put: self.put, bytes: self.bytes, etag: self.etag) && !self.etag.contains("-")
        }

        /// A range of the body, without an ETag.
        package func slice(_ range: Range<Int>, of put: Int) -> Body {
            var start = 0
            var pieces: [Piece] = []
            for piece in self.pieces {
                let from = max(range.lowerBound, start)
                let to = min(range.upperBound, start + piece.range.count)
                if from < to {
                    let base = piece.range.lowerBound - start
                    pieces.append(Piece(put: piece.put, bytes: piece.bytes, range: base + from..<base + to))
                }
                start += piece.range.count
            }
            return Body(pieces: pieces, etag: "", put: put)
        }
    }

    /// An observation that at least one of several keys existed.
    package struct Sighting: Sendable {
        let keys: [Int]
        let operation: KeyOperation
    }

    package struct Counts: Hashable, Sendable {
        package var succeeded = 0
        /// Correctly refused: a condition was false, or the object did not exist.
        package var refused = 0
        /// Known not to have been executed.
        package var failed = 0
        package var unknown = 0
        /// Successful copies of objects and parts, included in `succeeded`.
        package var copies = 0

        package var total: Int { self.succeeded + self.refused + self.failed + self.unknown }
    }

    private struct State {
        /// By key, in the order of their completion.
        var operations: [[KeyOperation]]
        /// Operations on the bucket; its state is the number of the operation that created it.
        var bucket: [KeyOperation] = []
        var sightings: [Sighting] = []
        /// By tag; several if an upload may have been completed with different lists of parts.
        var bodies: [Int: [Body]] = [:]
        var counts = Counts()
        var number = 0
        var pending: [Int: String] = [:]
        var violations: [Violation] = []
        var deleted: Set<ManifestID> = []
    }

    private let state: Mutex<State>

    package init(keys: Int) {
        self.state = Mutex(State(operations: Array(repeating: [], count: keys)))
    }

    /// Begins an operation.
    ///
    /// - Returns: Its number, from 1.
    package func begin(_ what: String) -> Int {
        self.state.withLock { state in
            state.number += 1
            state.pending[state.number] = what
            return state.number
        }
    }

    package func end(_ number: Int, _ count: WritableKeyPath<Counts, Int>) {
        self.state.withLock { state in
            state.pending[number] = nil
            state.counts[keyPath: count] += 1
        }
    }

    /// Counts a successful copy.
    package func countCopy() { self.state.withLock { $0.counts.copies += 1 } }

    package func add(_ operation: KeyOperation, key: Int) {
        self.state.withLock { $0.operations[key].append(operation) }
    }

    func addToBucket(_ operation: KeyOperation) {
        self.state.withLock { $0.bucket.append(operation) }
    }

    func addSighting(_ sight: Sighting) { self.state.withLock { $0.sightings.append(sight) } }

    var bucketOperations: [KeyOperation] { self.state.withLock { $0.bucket } }

    var sightings: [Sighting] { self.state.withLock { $0.sightings } }

    package func setBody(_ body: Body, of tag: Int) {
        self.state.withLock { $0.bodies[tag] = [body] }
    }

    /// Adds another possible body of a version, identified by its ETag.
    package func addBody(_ body: Body, of tag: Int) {
        self.state.withLock { state in
            if state.bodies[tag, default: []].contains(where: { $0.etag == body.etag }) { return }
            state.bodies[tag, default: []].append(body)
        }
    }

    /// The body of a version; nil if it is unknown or ambiguous.
    package func body(of tag: Int) -> Body? {
        self.state.withLock { $0.bodies[tag].flatMap { $0.count == 1 ? $0.first : nil } }
    }

    package func body(of tag: Int, etag: String) -> Body? {
        self.state.withLock { $0.bodies[tag]?.first { $0.etag == etag } }
    }

    package func report(_ violation: Violation) {
        self.state.withLock { state in
            // The first violations matter; thousands would hide them.
            if state.violations.count < 20 { state.violations.append(violation) }
        }
    }

    /// Records whether the chosen state of a manifest is "deleted".
    ///
    /// - Returns: Whether it was deleted before.
    func record(_ manifest: ManifestID, isDeleted: Bool) -> Bool {
        self.state.withLock { state in
            isDeleted ? !state.deleted.insert(manifest).inserted : state.deleted.contains(manifest)
        }
    }

    package var counts: Counts { self.state.withLock { $0.counts } }

    package var violations: [Violation] { self.state.withLock { $0.violations } }

    /// Operations in flight, in the order in which they began.
    package var pending: [String] {
        self.state.withLock { state in
            state.pending.sorted { $0.key < $1.key }.map { "#\($0.key) \($0.value)" }
        }
    }

    package var operations: [[KeyOperation]] { self.state.withLock { $0.operations } }

    /// For each tag, the first put with an equal body: short bodies are often equal.
    package var bodies: [Int: Int] {
        self.state.withLock { state in
            var first: [String: Int] = [:]
            for (tag, bodies) in state.bodies.sorted(by: { $0.key < $1.key }) {
                guard let body = bodies.first, bodies.count == 1, first[body.etag] == nil else { continue }
                first[body.etag] = tag
            }
            return state.bodies.compactMapValues { bodies in
                guard let body = bodies.first else { return nil }
                return bodies.count == 1 ? first[body.etag] ?? body.put : body.put
            }
        }
    }
}

/// Counts clients that have finished.
final class CompletionCount: Sendable {
    private let left: Mutex<Int>

    init(_ count: Int) { self.left = Mutex(count) }

    func add() { self.left.withLock { $0 -= 1 } }

    var isComplete: Bool { self.left.withLock { $0 <= 0 } }
}
