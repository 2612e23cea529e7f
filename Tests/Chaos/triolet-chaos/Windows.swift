import Synchronization

/// Time windows of the faults, by node.
final class Windows: Sendable {
    struct Window: Hashable, Sendable {
        let start: UInt64
        /// Nil while the fault lasts.
        var end: UInt64?
        /// The node that was paused or stopped; nil for other faults.
        let node: Int?
    }

    /// Recovery time that counts as part of a fault, in nanoseconds.
    static let recovery: UInt64 = 2_000_000_000

    private let state = Mutex<[Window]>([])

    var all: [Window] { self.state.withLock { $0 } }

    /// - Returns: An index for ``close(_:at:)``.
    func open(at now: UInt64, node: Int? = nil) -> Int {
        self.state.withLock { windows in
            windows.append(Window(start: now, end: nil, node: node))
            return windows.count - 1
        }
    }

    func close(_ place: Int, at now: UInt64) {
        self.state.withLock { $0[place].end = now }
    }

    /// Closes all windows of a node.
    func close(node: Int, at now: UInt64) {
        self.state.withLock { windows in
            for place in windows.indices where windows[place].node == node && windows[place].end == nil {
                windows[place].end = now
            }
        }
    }
}

extension [Windows.Window] {
    /// Whether a fault overlaps the time from `start` to `end`, including its recovery time.
    func touch(_ start: UInt64, _ end: UInt64, after: UInt64 = Windows.recovery) -> Bool {
        self.contains { $0.start <= end && start <= ($0.end ?? .max - after) + after }
    }

    /// Whether the node was paused or stopped at any time from `start` to `end`.
    func isAway(_ node: Int, _ start: UInt64, _ end: UInt64) -> Bool {
        self.filter { $0.node == node }.touch(start, end, after: 0)
    }
}
