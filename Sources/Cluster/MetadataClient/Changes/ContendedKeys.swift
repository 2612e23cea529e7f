import Runtime
import StoreModel
import Synchronization

/// Registers for which this coordinator lost to other proposers, or forwarded a change, within the last 2 s.
///
/// Preparing a ballot for such a register would only preempt the other coordinators.
final class ContendedKeys: Sendable {
    private let keys = Mutex(BoundedCache<RegisterKey, Void>(countMax: 4_096, ageMax: .seconds(2)))

    func insert(_ key: RegisterKey, at now: MonotonicInstant) {
        self.keys.withLock { $0.insert((), for: key, at: now) }
    }

    func contains(_ key: RegisterKey, at now: MonotonicInstant) -> Bool {
        self.keys.withLock { $0.value(for: key, at: now) } != nil
    }
}
