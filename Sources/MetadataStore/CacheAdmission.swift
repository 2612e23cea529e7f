import Synchronization

/// Admission policy of the block cache: which lookups may add the blocks that they read.
///
/// All of them until the cache is full, then one in ``interval``. Replacing a block costs more than
/// reading it from the page cache again, and in a large store most blocks are never read twice.
/// A block that is read often is admitted soon. Source: Einziger et al., "TinyLFU: A Highly
/// Efficient Cache Admission Policy", 2017, on admission by frequency.
struct CacheAdmission: ~Copyable, Sendable {
    static let interval: UInt64 = 16
    /// Lookups between two checks whether the cache is full, which lock all its shards.
    static let checkInterval: UInt64 = 1_024

    private let lookups = Atomic<UInt64>(0)
    private let wasFull = Atomic(false)

    /// Whether the blocks of the next lookup are cached.
    func admits(isFull: () -> Bool) -> Bool {
        let number = self.lookups.wrappingAdd(1, ordering: .relaxed).oldValue
        if number.isMultiple(of: Self.checkInterval) {
            self.wasFull.store(isFull(), ordering: .relaxed)
        }
        guard self.wasFull.load(ordering: .relaxed) else { return true }
        // Multiples of the golden ratio: unlike every 16th lookup they have no period, in which a
        // key could always miss its turn.
        return number &* 0x9E37_79B9_7F4A_7C15 < .max / Self.interval
    }
}
