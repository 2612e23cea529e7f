import Synchronization

/// Single flight: one task at a time does the work of a key, and others wait for its end.
package final class SingleFlight<Key: Hashable & Sendable>: Sendable {
    private let flights = Mutex<[Key: AsyncPromise<Void>]>([:])

    package init() {}

    /// Keys with work in flight.
    package var count: Int { self.flights.withLock { $0.count } }

    package func isInFlight(_ key: Key) -> Bool { self.flights.withLock { $0[key] != nil } }

    /// Runs `work`; if other work of the key is in flight, waits for that instead.
    package func run(_ key: Key, _ work: () async -> Void) async {
        let done = AsyncPromise<Void>()
        let other = self.flights.withLock { flights in
            defer { flights[key] = flights[key] ?? done }
            return flights[key]
        }
        if let other { return await other.value }
        await work()
        self.flights.withLock { $0[key] = nil }
        done.fulfil(())
    }
}
