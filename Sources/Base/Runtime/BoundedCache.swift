/// LRU cache with a maximum count and, optionally, a maximum cost and a maximum age.
///
/// At a limit the entries that were used least recently are evicted. An entry's age counts from its insertion. Nothing
/// depends on the order of a dictionary, so simulated runs repeat. A struct without a lock: callers keep it in a
/// `Mutex`.
///
/// - Complexity: O(1) amortized for all functions but ``removeAll(where:)``.
package struct BoundedCache<Key: Hashable & Sendable, Value: Sendable>: Sendable {
    /// A place for an entry, linked with its neighbours in the order of use.
    ///
    /// Key and value have arrays of their own: reading a part of a generic struct copies all of it.
    private struct Slot {
        var cost = 0
        var inserted: MonotonicInstant?
        var older: Int?
        var newer: Int?
    }

    package let countMax: Int
    /// In the unit of the costs that callers give: usually bytes.
    package let costMax: Int
    package let ageMax: Duration?
    /// Sum over all entries.
    package private(set) var cost = 0

    private var indices: [Key: Int] = [:]
    private var slots: [Slot] = []
    /// By the index of the slot; nil if it is free.
    private var keys: [Key?] = []
    private var values: [Value?] = []
    private var free: [Int] = []
    private var oldest: Int?
    private var newest: Int?

    /// Entries older than `ageMax` are not returned; nil if they may have any age.
    package init(countMax: Int, costMax: Int = .max, ageMax: Duration? = nil) {
        precondition(countMax > 0 && costMax >= 0)
        self.countMax = countMax
        self.costMax = costMax
        self.ageMax = ageMax
    }

    package var count: Int { self.indices.count }

    /// The key of the entry that was used least recently; nil if the cache is empty.
    package var leastRecentlyUsedKey: Key? { self.oldest.flatMap { self.keys[$0] } }

    /// Replaces the key's entry, and evicts others until this one fits.
    ///
    /// An entry that alone costs more than ``costMax`` is not kept. A cache with a maximum age needs the time.
    package mutating func insert(_ value: Value, for key: Key, cost: Int = 0, at now: MonotonicInstant? = nil) {
        precondition(cost >= 0)
        precondition(self.ageMax == nil || now != nil, "A cache with a maximum age needs the time.")
        self.remove(key)
        guard cost <= self.costMax else { return }
        while let oldest = self.oldest, self.count >= self.countMax || self.cost > self.costMax - cost {
            self.removeSlot(oldest)
        }
        let index = self.free.popLast() ?? self.slots.count
        if index == self.slots.count {
            self.slots.append(Slot())
            self.keys.append(nil)
            self.values.append(nil)
        }
        self.slots[index] = Slot(cost: cost, inserted: now)
        self.keys[index] = key
        self.values[index] = value
        self.indices[key] = index
        self.cost += cost
        self.link(index)
    }

    /// The key's value, which counts as used now.
    ///
    /// - Returns: nil if there is none, or if it is too old; then it is removed.
    package mutating func value(for key: Key, at now: MonotonicInstant? = nil) -> Value? {
        guard let index = self.indices[key] else { return nil }
        guard self.isFresh(index, at: now) else {
            self.removeSlot(index)
            return nil
        }
        if index != self.newest {
            self.unlink(index)
            self.link(index)
        }
        return self.values[index]
    }

    /// Removes the key's entry and returns its value, for values that are used once.
    ///
    /// - Returns: nil if there is none, or if it is too old.
    package mutating func take(_ key: Key, at now: MonotonicInstant? = nil) -> Value? {
        guard let index = self.indices[key] else { return nil }
        let isFresh = self.isFresh(index, at: now)
        let value = self.removeSlot(index)
        return isFresh ? value : nil
    }

    package mutating func remove(_ key: Key) {
        if let index = self.indices[key] { self.removeSlot(index) }
    }

    package mutating func removeAll() {
        self = BoundedCache(countMax: self.countMax, costMax: self.costMax, ageMax: self.ageMax)
    }

    /// Removes the entries for which `isStale` returns true, from the least recently used one on.
    ///
    /// - Complexity: O(count).
    package mutating func removeAll(where isStale: (Key, Value) -> Bool) {
        var next = self.oldest
        while let index = next, let key = self.keys[index], let value = self.values[index] {
            next = self.slots[index].newer
            if isStale(key, value) { self.removeSlot(index) }
        }
    }

    private func isFresh(_ index: Int, at now: MonotonicInstant?) -> Bool {
        guard let ageMax = self.ageMax else { return true }
        guard let now, let inserted = self.slots[index].inserted else {
            preconditionFailure("A cache with a maximum age needs the time.")
        }
        return now.elapsed(since: inserted) <= ageMax
    }

    @discardableResult
    private mutating func removeSlot(_ index: Int) -> Value {
        guard let key = self.keys[index].take(), let value = self.values[index].take() else {
            preconditionFailure("Slot \(index) is free.")
        }
        self.unlink(index)
        self.free.append(index)
        self.indices[key] = nil
        self.cost -= self.slots[index].cost
        return value
    }

    /// Makes a slot the newest.
    private mutating func link(_ index: Int) {
        self.slots[index].older = self.newest
        self.slots[index].newer = nil
        if let newest = self.newest {
            self.slots[newest].newer = index
        } else {
            self.oldest = index
        }
        self.newest = index
    }

    private mutating func unlink(_ index: Int) {
        let older = self.slots[index].older
        let newer = self.slots[index].newer
        if let older { self.slots[older].newer = newer } else { self.oldest = newer }
        if let newer { self.slots[newer].older = older } else { self.newest = older }
    }
}
