import Runtime
import StoreModel

/// Striped locks: one task at a time reads, decides and writes a row.
///
/// Rows that share a stripe wait for each other's sync, which is rare with 1,024 stripes; all others share one sync in
/// the engine.
final class RowLocks: Sendable {
    static let count = 1_024
    private let locks: [AsyncMutex]

    init() { self.locks = (0..<Self.count).map { _ in AsyncMutex() } }

    func run<Value, Failure: Error>(
        row: [UInt8],
        _ body: () async throws(Failure) -> Value
    ) async throws(Failure) -> Value {
        try await self.locks[Self.stripe(of: row)].run(body)
    }

    /// Runs `body` with the row locked; nil if another caller has the lock.
    func tryRun<Value>(row: [UInt8], _ body: () -> Value?) -> Value? {
        let lock = self.locks[Self.stripe(of: row)]
        guard lock.tryAcquire() else { return nil }
        defer { lock.release() }
        return body()
    }

    /// Runs `body` with several rows locked; in order of stripes, so that there is no deadlock.
    func run<Value, Failure: Error>(
        rows: [[UInt8]],
        _ body: () async throws(Failure) -> Value
    ) async throws(Failure) -> Value {
        let stripes = Set(rows.map(Self.stripe)).sorted()
        for stripe in stripes { await self.locks[stripe].acquire() }
        defer { for stripe in stripes { self.locks[stripe].release() } }
        return try await body()
    }

    private static func stripe(of row: [UInt8]) -> Int {
        var hash = StableHash()
        hash.combine(row)
        return Int(hash.value % UInt64(Self.count))
    }

    /// Waits for all tasks that hold a lock at the time of the call.
    ///
    /// It waits for all at once, since each may wait for a sync.
    func drain() async {
        let held = self.locks.filter { lock in
            guard lock.tryAcquire() else { return true }
            lock.release()
            return false
        }
        await withDiscardingTaskGroup { group in
            for lock in held { group.addTask { await lock.run {} } }
        }
    }
}
