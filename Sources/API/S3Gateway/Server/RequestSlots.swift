import Synchronization

/// Request slots: bounds the requests in progress, and shares them fairly between users.
///
/// A dynamic threshold: a user has at most three times as many slots as are free. One user alone gets three quarters of
/// all, two get three sevenths each, and the next one always finds some. Source: Choudhury and Hahne, "Dynamic queue
/// length thresholds for shared-memory packet switches", 1998.
package final class RequestSlots: Sendable {
    private struct Slots {
        var free: Int
        /// Slots in use, by user; never 0.
        var used: [String: Int] = [:]
    }

    private let slots: Mutex<Slots>

    package init(count: Int) { self.slots = Mutex(Slots(free: count)) }

    /// Acquires a slot, to be returned by ``release(for:)``.
    ///
    /// - Returns: false if the user has its share, or `share` slots, or no slot is free.
    package func take(for user: String, atMost share: Int = .max) -> Bool {
        self.slots.withLock { slots in
            let used = slots.used[user, default: 0] + 1
            let free = slots.free - 1
            guard free >= 0, used <= share, used == 1 || used <= 3 * free else { return false }
            slots.free = free
            slots.used[user] = used
            return true
        }
    }

    package func release(for user: String) {
        self.slots.withLock { slots in
            guard let index = slots.used.index(forKey: user) else {
                preconditionFailure("\(user) has no slot.")
            }
            slots.free += 1
            slots.used.values[index] -= 1
            if slots.used.values[index] == 0 { slots.used.remove(at: index) }
        }
    }
}
