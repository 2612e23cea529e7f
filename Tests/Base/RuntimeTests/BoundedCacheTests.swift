import Runtime
import Testing

struct BoundedCacheTests {
    private static func time(_ seconds: UInt64) -> MonotonicInstant {
        MonotonicInstant(nanoseconds: seconds * 1_000_000_000)
    }

    @Test("A full cache evicts the entry that was used least recently")
    func count() {
        var cache = BoundedCache<String, Int>(countMax: 3)
        #expect(cache.leastRecentlyUsedKey == nil)
        for (value, key) in ["a", "b", "c"].enumerated() { cache.insert(value, for: key) }
        #expect(cache.leastRecentlyUsedKey == "a")
        #expect(cache.value(for: "a") == 0)
        #expect(cache.leastRecentlyUsedKey == "b")
        cache.insert(3, for: "d")
        #expect(cache.value(for: "b") == nil)
        #expect(["a", "c", "d"].map { cache.value(for: $0) } == [0, 2, 3])
        #expect(cache.count == 3)
    }

    @Test("Entries are evicted until a new one fits the maximum cost")
    func cost() {
        var cache = BoundedCache<Int, String>(countMax: 100, costMax: 10)
        for key in 1...3 { cache.insert("small", for: key, cost: 3) }
        cache.insert("large", for: 4, cost: 6)
        #expect((1...4).map { cache.value(for: $0) } == [nil, nil, "small", "large"])
        #expect(cache.cost == 9)
    }

    @Test("An entry that costs more than the maximum is not kept, and evicts only its predecessor")
    func tooLarge() {
        var cache = BoundedCache<Int, String>(countMax: 100, costMax: 10)
        cache.insert("other", for: 1, cost: 4)
        cache.insert("old", for: 2, cost: 4)
        cache.insert("new", for: 2, cost: 11)
        #expect(cache.value(for: 2) == nil)
        #expect(cache.value(for: 1) == "other")
        #expect(cache.cost == 4)
    }

    @Test("Entries beyond the maximum age are not returned, however often they are used")
    func age() {
        var cache = BoundedCache<Int, String>(countMax: 100, ageMax: .seconds(2))
        cache.insert("first", for: 1, at: Self.time(10))
        cache.insert("second", for: 2, at: Self.time(11))
        #expect(cache.value(for: 1, at: Self.time(12)) == "first")
        #expect(cache.value(for: 1, at: Self.time(13)) == nil)
        #expect(cache.count == 1)
        #expect(cache.take(2, at: Self.time(14)) == nil)
        #expect(cache.count == 0)
    }

    @Test("A value is taken once")
    func take() {
        var cache = BoundedCache<Int, String>(countMax: 2)
        cache.insert("value", for: 1, cost: 5)
        #expect(cache.take(1) == "value")
        #expect(cache.take(1) == nil)
        #expect(cache.cost == 0)
    }

    @Test("Stale entries are removed in the order of their use")
    func removeWhere() {
        var cache = BoundedCache<Int, Int>(countMax: 10)
        for key in 0..<6 { cache.insert(key, for: key) }
        #expect(cache.value(for: 0) == 0)
        var order: [Int] = []
        cache.removeAll { key, value in
            order.append(key)
            return value.isMultiple(of: 2)
        }
        #expect(order == [1, 2, 3, 4, 5, 0])
        #expect((0..<6).compactMap { cache.value(for: $0) } == [1, 3, 5])
    }

    /// A plain list, the entry used last at its end.
    @Test("The cache does as a list does that is searched from its end", arguments: UInt64(1)...20)
    func model(seed: UInt64) {
        var cache = BoundedCache<Int, Int>(countMax: 5, costMax: 12)
        var model: [(key: Int, value: Int, cost: Int)] = []
        var state = seed
        for step in 0..<500 {
            // Constants of Knuth's MMIX generator.
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            let (key, cost) = (Int(state >> 33) % 9, Int(state >> 40) % 7)
            let found = model.firstIndex { $0.key == key }
            switch (state >> 50) % 4 {
            case 0, 1:
                if let found { model.remove(at: found) }
                model.append((key, step, cost))
                while model.count > 5 || model.map(\.cost).reduce(0, +) > 12 { model.removeFirst() }
                cache.insert(step, for: key, cost: cost)
            case 2:
                #expect(cache.take(key) == found.map { model.remove(at: $0).value })
            default:
                #expect(cache.value(for: key) == found.map { model[$0].value })
                if let found { model.append(model.remove(at: found)) }
            }
            #expect(cache.count == model.count)
            #expect(cache.cost == model.map(\.cost).reduce(0, +))
        }
    }
}
