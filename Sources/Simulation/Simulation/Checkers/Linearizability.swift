/// Linearizability checker for the operations on one key, or on a pair of keys between which objects are renamed.
///
/// The search of Wing and Gong with Lowe's cache: each set of linearized operations together with the state it leads to
/// is explored once. Reads that match the current state are linearized immediately: they never exclude another order.
///
/// Operations of unknown outcome may be omitted, which prunes most of their positions:
/// * one is placed only where the next operation needs it (`isRedundant`);
/// * of several equal ones, the one invoked first goes first;
/// * a configuration that was explored with a subset of them is not explored again.
///
/// Source: Lowe, "Testing for linearizability" (2016).
package struct Linearizability {
    package enum Verdict: Hashable, Sendable {
        case linearizable
        /// No order exists; describes where the longest partial order ends.
        case violation(String)
        /// The search limit was reached.
        case gaveUp
    }

    /// A cache key of the search.
    private struct Configuration: Hashable {
        /// Linearized operations with a known outcome.
        let placed: [UInt64]
        let state: SIMD2<Int>
        let unjustified: Unjustified?
    }

    /// The last linearized operation, if its outcome is unknown: the next one must need it.
    private struct Unjustified: Hashable {
        let index: Int
        /// State of the keys before it.
        let before: SIMD2<Int>
    }

    /// A step of the search: the operation, the state before it, and the alternatives left.
    private struct Frame {
        let index: Int
        let before: SIMD2<Int>
        let unjustified: Unjustified?
        let others: ArraySlice<Int>
    }

    /// Sorted by invocation.
    private let operations: [KeyOperation]
    /// For each tag, the first put with an equal body.
    private let bodies: [Int: Int]
    private let configurationsMax: Int
    /// For each configuration, the sets of operations of unknown outcome it was explored with.
    private var seen: [Configuration: [[UInt64]]] = [:]
    /// Number of sets in `seen`.
    private var explored = 0
    /// Linearized operations, one bit each.
    private var placed: [UInt64]
    /// Operations with a known outcome, one bit each.
    private let certain: [UInt64]
    /// Number of operations with a known outcome that are not linearized yet.
    private var open: Int
    /// Tags of the two keys' current versions.
    private var state = SIMD2(0, 0)
    private var unjustified: Unjustified?
    /// The longest partial order so far, the state it leads to, and the candidates there.
    private var best: (order: [Int], state: SIMD2<Int>, next: [Int]) = ([], SIMD2(0, 0), [])

    private init(_ operations: [KeyOperation], _ bodies: [Int: Int], configurationsMax: Int) {
        self.operations = Self.sorted(operations)
        self.bodies = bodies
        self.configurationsMax = configurationsMax
        let words = (operations.count + 63) / 64
        self.placed = Array(repeating: 0, count: words)
        var certain = Array(repeating: UInt64(0), count: words)
        for (index, operation) in self.operations.enumerated() where operation.responded != nil {
            certain[index / 64] |= 1 << UInt64(index % 64)
        }
        self.certain = certain
        self.open = operations.count { $0.responded != nil }
    }

    /// Searches for a linearization.
    ///
    /// - Parameters:
    ///   - operations: Operations on one key or one pair, in any order.
    ///   - bodies: For each tag, the first put with an equal body.
    ///   - configurationsMax: The search limit.
    /// - Returns: The verdict; a violation describes where the longest partial order ends.
    package static func check(
        _ operations: [KeyOperation],
        bodies: [Int: Int],
        configurationsMax: Int = 300_000
    ) -> Verdict {
        var search = Self(Self.relevant(operations), bodies, configurationsMax: configurationsMax)
        return search.run()
    }

    /// Removes irrelevant operations of unknown outcome: reads, and puts that no read observed on keys without
    /// evaluated conditions.
    private static func relevant(_ operations: [KeyOperation]) -> [KeyOperation] {
        var seen: Set<Int> = []
        var isConditional = false
        for operation in operations {
            switch operation.action {
            case .read(let tag): seen.insert(tag)
            case .refused: isConditional = true
            case .write(_, let condition): if condition != .none { isConditional = true }
            case .deleteIf: isConditional = true
            // The version found may come from a write of unknown outcome.
            case .present, .presentBody, .remove: isConditional = true
            case .rename(let tag, _):
                if let tag { seen.insert(tag) } else { isConditional = true }
            case .delete, .missing: break
            }
        }
        return operations.filter { operation in
            guard operation.responded == nil else { return true }
            switch operation.action {
            case .write(let tag, _): return isConditional || seen.contains(tag)
            case .delete, .deleteIf, .remove, .rename: return true
            case .read, .present, .presentBody, .refused, .missing: return false
            }
        }
    }

    private static func sorted(_ operations: [KeyOperation]) -> [KeyOperation] {
        operations.sorted {
            ($0.invoked, $0.responded ?? .max, $0.number) < ($1.invoked, $1.responded ?? .max, $1.number)
        }
    }

    private func isPlaced(_ index: Int) -> Bool { self.placed[index / 64] >> (index % 64) & 1 == 1 }

    private mutating func flip(_ index: Int) {
        self.placed[index / 64] ^= 1 << UInt64(index % 64)
        guard self.operations[index].responded != nil else { return }
        self.open += self.isPlaced(index) ? -1 : 1
    }

    /// Operations that may come next: they were invoked before any other open one returned.
    private func candidates() -> [Int] {
        var horizon = UInt64.max
        var found: [Int] = []
        for index in self.operations.indices where !self.isPlaced(index) {
            let operation = self.operations[index]
            if operation.invoked > horizon { break }
            found.append(index)
            horizon = min(horizon, operation.responded ?? .max)
        }
        return found.filter { self.operations[$0].invoked <= horizon }
    }

    /// State of both keys after an operation; nil if it does not match the state before it.
    private func next(after state: SIMD2<Int>, _ operation: KeyOperation) -> SIMD2<Int>? {
        let place = operation.place
        var after = state
        if case .rename(let tag, let condition) = operation.action {
            guard state[place] != 0, state[place] == tag ?? state[place],
                self.next(after: state[1 - place], .write(state[place], if: condition)) != nil
            else { return nil }
            after[1 - place] = state[place]
            after[place] = 0
            return after
        }
        guard let held = self.next(after: state[place], operation.action) else { return nil }
        after[place] = held
        return after
    }

    private func next(after state: Int, _ action: KeyOperation.Action) -> Int? {
        switch action {
        case .rename: return nil
        case .read(let tag): return tag == state ? state : nil
        case .write(let tag, let condition):
            switch condition {
            case .none: return tag
            case .absent: return state == 0 ? tag : nil
            case .body(let put): return self.hasBody(state, of: put) ? tag : nil
            }
        case .delete: return 0
        case .deleteIf(.none): return 0
        case .deleteIf(.absent): return state == 0 ? 0 : nil
        case .deleteIf(.body(let put)): return self.hasBody(state, of: put) ? 0 : nil
        case .present: return state != 0 ? state : nil
        case .presentBody(let put): return self.hasBody(state, of: put) ? state : nil
        case .remove: return state != 0 ? 0 : nil
        case .missing: return state == 0 ? 0 : nil
        case .refused(.none): return nil
        case .refused(.absent): return state != 0 ? state : nil
        case .refused(.body(let put)):
            return state != 0 && !self.hasBody(state, of: put) ? state : nil
        }
    }

    private func hasBody(_ state: Int, of put: Int) -> Bool {
        state != 0 && (self.bodies[state] ?? state) == (self.bodies[put] ?? put)
    }

    private var isDone: Bool { self.open == 0 }

    private mutating func run() -> Verdict {
        var frames: [Frame] = []
        var others = self.choices()[...]
        self.best.next = self.candidates()
        while true {
            if self.isDone { return .linearizable }
            if let index = others.popFirst() {
                guard let after = self.next(after: self.state, self.operations[index]), !self.isRedundant(index, after)
                else { continue }
                let frame = Frame(index: index, before: self.state, unjustified: self.unjustified, others: others)
                self.place(index, after)
                guard self.isNew else {
                    self.undo(frame)
                    continue
                }
                guard self.explored <= self.configurationsMax else { return .gaveUp }
                frames.append(frame)
                others = self.choices()[...]
                if frames.count > self.best.order.count { self.setBest(frames.map(\.index)) }
                continue
            }
            guard let frame = frames.popLast() else { return .violation(self.explanation) }
            self.undo(frame)
            others = frame.others
        }
    }

    private mutating func place(_ index: Int, _ after: SIMD2<Int>) {
        self.flip(index)
        let isCertain = self.operations[index].responded != nil
        self.unjustified = isCertain ? nil : Unjustified(index: index, before: self.state)
        self.state = after
    }

    private mutating func undo(_ frame: Frame) {
        self.flip(frame.index)
        self.state = frame.before
        self.unjustified = frame.unjustified
    }

    /// Whether the search can skip orders with this operation next: another explored order is equivalent.
    ///
    /// An operation of unknown outcome can be omitted if it changes nothing, or if the next operation leads to the same
    /// state without it. If the two can be swapped, the one with a known outcome goes first.
    private func isRedundant(_ index: Int, _ after: SIMD2<Int>) -> Bool {
        let operation = self.operations[index]
        if operation.responded == nil, after == self.state { return true }
        guard let unjustified = self.unjustified, let without = self.next(after: unjustified.before, operation) else {
            return false
        }
        if without == after { return true }
        return operation.responded != nil && self.next(after: without, self.operations[unjustified.index]) == after
    }

    /// Whether the current configuration is unexplored with these operations of unknown outcome or a subset of them;
    /// adds it to the cache.
    private var isNew: Bool {
        mutating get {
            let known = zip(self.placed, self.certain).map { $0 & $1 }
            let unknown = zip(self.placed, self.certain).map { $0 & ~$1 }
            let configuration = Configuration(placed: known, state: self.state, unjustified: self.unjustified)
            let isKnown = self.seen[configuration, default: []].contains { subset in
                zip(subset, unknown).allSatisfy { $0 & ~$1 == 0 }
            }
            if isKnown { return false }
            self.seen[configuration, default: []].append(unknown)
            self.explored += 1
            return true
        }
    }

    /// The candidates, those with a known outcome first; a single one if it is a matching read.
    private func choices() -> [Int] {
        let candidates = self.candidates()
        let read = candidates.first { index in
            self.operations[index].responded != nil && !self.operations[index].action.mayChange
                && self.next(after: self.state, self.operations[index]) != nil
        }
        if let read { return [read] }
        return candidates.filter { self.operations[$0].responded != nil } + self.unknown(candidates)
    }

    /// Candidates of unknown outcome; of several equal ones only the first.
    private func unknown(_ candidates: [Int]) -> [Int] {
        var found: [Int] = []
        for index in candidates where self.operations[index].responded == nil {
            let operation = self.operations[index]
            let isDuplicate = found.contains { other in
                self.operations[other].action == operation.action && self.operations[other].place == operation.place
            }
            if !isDuplicate { found.append(index) }
        }
        return found
    }

    private mutating func setBest(_ order: [Int]) {
        self.best = (order, self.state, self.candidates())
    }

    /// Describes where the longest partial order ends.
    private var explanation: String {
        let last = self.best.order.suffix(6).map { self.text(self.operations[$0]) }
        let next = self.best.next.prefix(8).map { self.text(self.operations[$0]) }
        return "after \(last.joined(separator: ", ")) the key has tag \(self.current); " + "none of these can be next: "
            + next.joined(separator: ", ")
    }

    private var current: String {
        let isPair = self.operations.contains { $0.place != 0 }
        let state = self.best.state
        return isPair ? "\(state[0]), the other key \(state[1])" : "\(state[0])"
    }

    private func text(_ operation: KeyOperation) -> String {
        let end = operation.responded.map { "\($0 / 1_000)" } ?? "?"
        let place = operation.place == 0 ? "" : " on the other key"
        let times = "[\(operation.invoked / 1_000)-\(end) us]"
        return "#\(operation.number)\(place) \(operation.action) \(times)"
    }
}
