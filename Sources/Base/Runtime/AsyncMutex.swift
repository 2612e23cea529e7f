import Synchronization

/// Asynchronous mutex: one task at a time, in order of arrival; waiting blocks no thread.
///
/// For critical sections with an `await` in them, across which a `Mutex` must not be locked. Cancellation does not end
/// the wait: critical sections are short and always end.
package final class AsyncMutex: Sendable {
    private struct State {
        var isHeld = false
        var waiting: [Wakeup<Void>] = []
    }

    private let state = Mutex(State())

    package init() {}

    /// Runs `body` under the lock.
    package func run<Value, Failure: Error>(_ body: () async throws(Failure) -> Value) async throws(Failure) -> Value {
        await self.acquire()
        defer { self.release() }
        return try await body()
    }

    /// Waits for the lock and takes it; followed by one ``release()``.
    package func acquire() async {
        await suspended { (wakeup: Wakeup<Void>) in
            let isMine = self.state.withLock { state in
                guard state.isHeld else {
                    state.isHeld = true
                    return true
                }
                state.waiting.append(wakeup)
                return false
            }
            if isMine { wakeup.resume() }
        }
    }

    /// Takes the lock if it is free; if it returns true, followed by one ``release()``.
    package func tryAcquire() -> Bool {
        self.state.withLock { state in
            defer { state.isHeld = true }
            return !state.isHeld
        }
    }

    package func release() {
        let next: Wakeup<Void>? = self.state.withLock { state in
            precondition(state.isHeld, "Released without being acquired.")
            guard !state.waiting.isEmpty else {
                state.isHeld = false
                return nil
            }
            return state.waiting.removeFirst()
        }
        next?.resume()
    }
}
