import Synchronization

/// Timer: an action that runs once, at its time or earlier.
final class Alarm: Sendable {
    private enum State {
        case unarmed
        case armed(@Sendable () -> Void)
        case spent
    }

    private let state = Mutex(State.unarmed)

    init() {}

    init(_ action: @escaping @Sendable () -> Void) {
        self.state.withLock { $0 = .armed(action) }
    }

    /// Whether it has fired or was disarmed.
    var isSpent: Bool {
        self.state.withLock { state in
            if case .spent = state { return true }
            return false
        }
    }

    /// Sets the action; runs it at once if the alarm has fired before.
    func arm(_ action: @escaping @Sendable () -> Void) {
        let isLate = self.state.withLock { state in
            if case .spent = state { return true }
            state = .armed(action)
            return false
        }
        if isLate { action() }
    }

    /// Runs the action now, unless it has run.
    func fire() {
        let action: (@Sendable () -> Void)? = self.state.withLock { state in
            defer { state = .spent }
            if case .armed(let action) = state { return action }
            return nil
        }
        action?()
    }

    /// Prevents the action.
    func disarm() { self.state.withLock { $0 = .spent } }
}
