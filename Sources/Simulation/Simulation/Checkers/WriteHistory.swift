import StoreModel

/// The writes of some keys with their times, by which a view of the keys is judged.
///
/// A value may be current from the start of its write until a write that has started after it has been acknowledged. A
/// view is a consistent cut if all its values may be current at one instant.
struct WriteHistory: Sendable {
    struct Write: Sendable {
        /// An ETag; nil for a deletion.
        let value: String?
        /// In virtual nanoseconds, like the other times.
        let start: UInt64
        /// Writes that start after this time replace it; never if its outcome is unknown.
        var ordered = UInt64.max
        /// From this time on the writes that were ordered before its start are replaced.
        var done = UInt64.max
        /// A rollback also restores a key that a client has deleted in vain, since it was absent.
        var isRollback = false
        /// Whether it was refused, and so has no effect.
        var isVoid = false
    }

    private var writes: [ObjectKey: [Write]] = [:]

    /// - Returns: the index of the write among those of its key.
    mutating func begin(_ write: Write, of key: ObjectKey) -> Int {
        self.writes[key, default: []].append(write)
        return self.writes[key, default: []].count - 1
    }

    mutating func update(_ index: Int, of key: ObjectKey, _ change: (inout Write) -> Void) {
        change(&self.writes[key, default: []][index])
    }

    func count(of key: ObjectKey) -> Int { self.writes[key]?.count ?? 0 }

    /// Whether the keys may have had these values together, at an instant of the window.
    func allows(_ view: [(key: ObjectKey, value: String?)], during window: ClosedRange<UInt64>) -> Bool {
        let periods = view.map { self.periods(of: $0.value, at: $0.key) }
        let instants = [window.lowerBound] + periods.joined().map(\.lowerBound).filter(window.contains)
        return instants.contains { instant in
            periods.allSatisfy { $0.contains { $0.contains(instant) } }
        }
    }

    private func periods(of value: String?, at key: ObjectKey) -> [ClosedRange<UInt64>] {
        let writes = [Write(value: nil, start: 0, ordered: 0, done: 0)] + self.writes[key, default: []]
        return writes.filter { $0.value == value && !$0.isVoid }.map { write in
            let later = writes.filter {
                $0.start > write.ordered && ($0.value != nil || $0.isRollback || !write.isRollback)
            }
            return write.start...(later.map(\.done).min() ?? .max)
        }
    }
}
