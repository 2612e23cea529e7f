import NIOCore
package import Runtime
import Synchronization

/// Timer for hedged requests: calls each closure once after the hedge delay.
///
/// One sleeping task serves all, so a wait that ends early, as nearly all do, costs an entry in a queue and no timer.
/// All waits are equally long, so they are due in the order of their starts; those due soon after one another are
/// called together, up to a third of the delay late.
package final class HedgeTimer: Sendable {
    private struct Wait {
        let due: MonotonicInstant
        let request: RequestContext?
        let action: @Sendable () -> Void
    }

    private struct State {
        var waits = CircularBuffer<Wait>()
        var isAsleep = false
    }

    /// Waits at once, including those that have ended early and are not due yet.
    static let waitsMax = 65_536

    private let hedgeDelay: Duration
    private let environment: Environment
    private let state = Mutex(State())

    package init(after hedgeDelay: Duration, environment: Environment) {
        self.hedgeDelay = hedgeDelay
        self.environment = environment
    }

    /// Calls `action` after the hedge delay, needed or not; at once if there are too many waits.
    ///
    /// `request` is the context of `action`; nil saves time if it logs nothing.
    package func start(for request: RequestContext? = RequestContext.current, _ action: @escaping @Sendable () -> Void)
    {
        let wait = Wait(due: self.environment.time.now.advanced(by: self.hedgeDelay), request: request, action: action)
        let (isAdded, mustSleep) = self.state.withLock { state in
            guard state.waits.count < Self.waitsMax else { return (false, false) }
            state.waits.append(wait)
            defer { state.isAsleep = true }
            return (true, !state.isAsleep)
        }
        if !isAdded { action() }
        guard mustSleep else { return }
        // Serves later requests, too.
        RequestContext.$current.withValue(nil) {
            _ = self.environment.background.run { await self.sleep() }
        }
    }

    private func sleep() async {
        var isFirst = true
        while let due = self.nextDue() {
            let now = self.environment.time.now
            if due > now {
                let left = now.duration(to: due)
                await self.environment.time.sleep(for: isFirst ? left : max(left, self.hedgeDelay / 3))
            }
            isFirst = false
            // A cancelled sleep returns early: the node is shutting down, and all waits end.
            for wait in self.take(until: max(self.environment.time.now, due)) {
                if let request = wait.request {
                    RequestContext.$current.withValue(request) { wait.action() }
                } else {
                    wait.action()
                }
            }
        }
    }

    /// When the next wait is due; nil if there is none, and then the task ends.
    private func nextDue() -> MonotonicInstant? {
        self.state.withLock { state in
            state.isAsleep = !state.waits.isEmpty
            return state.waits.first?.due
        }
    }

    private func take(until now: MonotonicInstant) -> [Wait] {
        self.state.withLock { state in
            var due: [Wait] = []
            while !state.waits.isEmpty, state.waits[state.waits.startIndex].due <= now {
                due.append(state.waits.removeFirst())
            }
            return due
        }
    }
}
