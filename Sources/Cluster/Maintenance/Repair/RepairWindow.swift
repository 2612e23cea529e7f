import Runtime
import StoreModel
import Synchronization

/// Congestion control for repair: bounds the copies that one node has others make at the same time.
///
/// All disks are busy only with many requests in flight, but a request that waits too long times out and is wasted. So
/// the window grows with each quick reply, and shrinks with each slow one. Its unit is the cost of a copy to a disk, in
/// bytes. Source: docs/protocol/background-work.md.
final class RepairWindow: Sendable {
    /// A request that takes longer has met a queue; it is a tenth of the timeout.
    private static let slowTime = Duration.seconds(1)
    private static let costMax = 128 << 20
    private static let requestsMax = 128

    private let environment: Environment
    private let range: ClosedRange<Int>
    private let cost: Mutex<Int>

    /// The window always has room for `chunks` of the largest size.
    init(chunks: Int, environment: Environment) {
        let least = chunks * (Limit.chunkBytes + Limit.seekBytes)
        self.environment = environment
        self.range = least...max(least, Self.costMax)
        self.cost = Mutex(least)
    }

    /// Begins with the smallest window again, since the load may have changed during a pause.
    func reset() { self.cost.withLock { $0 = self.range.lowerBound } }

    /// Runs `work` for each item, and begins the next one as soon as the window has room.
    ///
    /// - Returns: the results in the order of the items; nil for those that a cancelled task has not begun.
    func map<Item: Sendable, Value: Sendable>(
        _ items: [Item],
        cost: (Item) -> Int,
        _ work: @escaping @Sendable (Item) async -> Value
    ) async -> [Value?] {
        await withTaskGroup(of: (index: Int, value: Value).self) { group in
            var values = [Value?](repeating: nil, count: items.count)
            var running: [Int: Int] = [:]
            for (index, item) in items.enumerated() {
                while running.count >= Self.requestsMax || running.values.reduce(0, +) >= self.cost.withLock({ $0 }),
                    let ended = await group.next()
                {
                    values[ended.index] = ended.value
                    running[ended.index] = nil
                }
                guard !Task.isCancelled else { break }
                let cost = cost(item)
                running[index] = cost
                group.addTask { (index, await self.measure(cost: cost) { await work(item) }) }
            }
            for await ended in group { values[ended.index] = ended.value }
            return values
        }
    }

    private func measure<Value>(cost: Int, _ work: () async -> Value) async -> Value {
        let start = self.environment.time.now
        let value = await work()
        let isSlow = self.environment.time.now.elapsed(since: start) > Self.slowTime
        self.cost.withLock { window in
            window += isSlow ? -cost : cost / 2
            window = min(max(window, self.range.lowerBound), self.range.upperBound)
        }
        return value
    }
}
