import Runtime
import StoreModel
import Synchronization

/// Registers at which this coordinator has lost attempts to others within the last 2 s, or whose
/// changes it has forwarded: its ballots would only preempt the others'.
final class ContendedKeys: Sendable {
    private let keys = Mutex(
        BoundedCache<RegisterKey, Void>(countMax: 4_096, ageMax: .seconds(2))
    )

    func insert(_ key: RegisterKey, at now: MonotonicInstant) {
        self.keys.withLock { $0.insert((), for: key, at: now) }
    }

    func contains(_ key: RegisterKey, at now: MonotonicInstant) -> Bool {
        self.keys.withLock { $0.value(for: key, at: now) } != nil
    }
}
