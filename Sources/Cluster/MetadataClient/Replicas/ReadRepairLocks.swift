import Runtime
import StoreModel
import Synchronization

/// Read repair locks: one read of this coordinator at a time recommits a register.
///
/// Concurrent recommits would preempt each other, and the changes of the register too.
final class ReadRepairLocks: Sendable {
    /// Maximum number of reads that wait for one lock; further ones return without waiting.
    static let waitingMax = 1_000

    /// Locked registers, each with the reads that wait for its release.
    private let locks = Mutex<[RegisterKey: [Wakeup<Void>]]>([:])

    /// - Returns: true if the caller has the lock and must call ``release(_:)``; false once another read has released
    ///   it, or if too many wait.
    func acquire(_ key: RegisterKey) async -> Bool {
        let isFree = self.locks.withLock { locks in
            guard locks[key] == nil else { return false }
            locks[key] = []
            return true
        }
        if isFree { return true }
        await suspended { (wakeup: Wakeup<Void>) in
            let isWaiting = self.locks.withLock { locks in
                guard let waiting = locks[key], waiting.count < Self.waitingMax else { return false }
                locks[key, default: []].append(wakeup)
                return true
            }
            if !isWaiting { wakeup.resume() }
        }
        return false
    }

    func release(_ key: RegisterKey) {
        let waiting = self.locks.withLock { $0.removeValue(forKey: key) } ?? []
        for waiter in waiting { waiter.resume() }
    }
}
