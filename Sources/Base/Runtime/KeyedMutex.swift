import Synchronization

/// One ``AsyncMutex`` for each key, such as a user, so that a queue holds up only its own key.
///
/// A key takes memory only while a task holds its lock or waits for it.
package final class KeyedMutex<Key: Hashable & Sendable>: Sendable {
    private let locks = Mutex<[Key: (mutex: AsyncMutex, tasks: Int)]>([:])

    package init() {}

    /// Runs `body` under the lock of a key.
    package func run<Value, Failure: Error>(
        for key: Key,
        _ body: () async throws(Failure) -> Value
    ) async throws(Failure) -> Value {
        let mutex = self.locks.withLock { locks in
            var lock = locks[key] ?? (AsyncMutex(), 0)
            lock.tasks += 1
            locks[key] = lock
            return lock.mutex
        }
        defer {
            self.locks.withLock { locks in
                locks[key]?.tasks -= 1
                if locks[key]?.tasks == 0 { locks[key] = nil }
            }
        }
        return try await mutex.run(body)
    }
}
