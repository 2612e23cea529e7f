import Synchronization

/// Memory limiter: a counting semaphore over bytes.
///
/// Tasks that want more than is left wait in order of arrival, so that small requests do not starve a large one.
package final class MemoryLimiter: Sendable {
    private struct Waiter {
        let number: UInt64
        let bytes: Int
        /// Resumed with true once the bytes are taken, with false if the wait timed out.
        let wakeup: Wakeup<Bool>
    }

    private struct State {
        var left: Int
        var waiters: [Waiter] = []
        /// That of the last waiter.
        var number: UInt64 = 0

        /// Takes bytes for the waiters at the front, as far as they suffice.
        ///
        /// - Returns: these waiters.
        mutating func grant() -> [Waiter] {
            var ready: [Waiter] = []
            while let first = self.waiters.first, first.bytes <= self.left {
                self.left -= first.bytes
                ready.append(self.waiters.removeFirst())
            }
            return ready
        }
    }

    package let total: Int
    private let state: Mutex<State>

    package init(bytes total: Int) {
        precondition(total > 0)
        self.total = total
        self.state = Mutex(State(left: total))
    }

    /// Bytes not taken.
    ///
    /// For tests and metrics.
    package var left: Int { self.state.withLock { $0.left } }

    /// Waits for `bytes` and takes them; followed by one ``release(_:)`` of as many.
    ///
    /// - Precondition: `bytes` is at most ``total``.
    package func take(_ bytes: Int) async { _ = await self.take(bytes) { _ in } }

    /// Takes `bytes` if they are free within a time.
    ///
    /// - Returns: false if they are not; then nothing was taken.
    /// - Precondition: `bytes` is at most ``total``.
    package func take(_ bytes: Int, within timeout: Duration, _ environment: Environment) async -> Bool {
        var alarm: Task<Void, Never>?
        let isTaken = await self.take(bytes) { number in
            alarm = environment.background.run {
                await environment.time.sleep(for: timeout)
                self.giveUp(number)
            }
        }
        alarm?.cancel()
        return isTaken
    }

    /// Takes `bytes` if that needs no wait, and if at least `spare` bytes are free afterwards.
    ///
    /// - Returns: false if nothing was taken.
    package func tryTake(_ bytes: Int, leaving spare: Int = 0) -> Bool {
        self.state.withLock { state in
            guard state.waiters.isEmpty, state.left - bytes >= spare else { return false }
            state.left -= bytes
            return true
        }
    }

    /// Calls `wait` with the waiter's number if it has to wait.
    private func take(_ bytes: Int, wait: (UInt64) -> Void) async -> Bool {
        precondition((0...self.total).contains(bytes), "Never free: \(bytes) of \(self.total).")
        return await suspended { (wakeup: Wakeup<Bool>) in
            let number: UInt64? = self.state.withLock { state in
                guard state.waiters.isEmpty, state.left >= bytes else {
                    state.number += 1
                    let waiter = Waiter(number: state.number, bytes: bytes, wakeup: wakeup)
                    state.waiters.append(waiter)
                    return waiter.number
                }
                state.left -= bytes
                return nil
            }
            if let number { wait(number) } else { wakeup.resume(returning: true) }
        }
    }

    private func giveUp(_ number: UInt64) {
        let (late, ready): (Waiter?, [Waiter]) = self.state.withLock { state in
            guard let index = state.waiters.firstIndex(where: { $0.number == number }) else { return (nil, []) }
            let late = state.waiters.remove(at: index)
            // The waiters behind it may need less.
            return (late, state.grant())
        }
        late?.wakeup.resume(returning: false)
        for waiter in ready { waiter.wakeup.resume(returning: true) }
    }

    package func release(_ bytes: Int) {
        let ready = self.state.withLock { state in
            state.left += bytes
            precondition(state.left <= self.total, "Released more than was taken.")
            return state.grant()
        }
        for waiter in ready { waiter.wakeup.resume(returning: true) }
    }
}
