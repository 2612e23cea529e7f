import ObjectStore
import Runtime
import Synchronization

/// Request coalescing for reads that have to be linearizable: callers share a read only if it begins after their call.
///
/// At most one read of a key is in flight. The callers that arrive meanwhile share the next one, which begins when
/// that one has ended. So a caller waits for two reads at most, and a busy key costs one read for each round trip.
/// Source: the batching of ReadIndex in Ongaro, "Consensus: Bridging Theory and Practice", section 6.4.
final class CoalescedReads<Key: Hashable & Sendable, Value: Sendable>: Sendable {
    private typealias Reply = AsyncPromise<Result<Value, ClusterError>>

    /// A read in flight.
    private struct Flight {
        /// The reply of the next read; nil while no caller waits for one.
        var next: Reply?
    }

    private let background: any Background
    private let read: @Sendable (Key) async throws(ClusterError) -> Value
    /// It has at most one entry for each caller.
    private let flights = Mutex<[Key: Flight]>([:])

    init(background: any Background, read: @escaping @Sendable (Key) async throws(ClusterError) -> Value) {
        self.background = background
        self.read = read
    }

    /// The result of a read that has begun and ended during this call.
    func value(for key: Key) async throws(ClusterError) -> Value {
        let shared: Reply? = self.flights.withLock { flights in
            guard let flight = flights[key] else {
                flights[key] = Flight()
                return nil
            }
            let next = flight.next ?? Reply()
            flights[key]?.next = next
            return next
        }
        if let shared { return try await shared.value.get() }
        defer { self.beginNextRead(of: key) }
        return try await self.read(key)
    }

    /// Ends the flight of a key, and begins the read for which callers wait, if any.
    ///
    /// That read runs in the background, so that the cancellation of one caller does not fail the others.
    private func beginNextRead(of key: Key) {
        let reply: Reply? = self.flights.withLock { flights in
            let next = flights[key]?.next
            flights[key] = next == nil ? nil : Flight()
            return next
        }
        guard let reply else { return }
        RequestContext.$current.withValue(nil) {
            _ = self.background.run {
                let result = await outcome { () throws(ClusterError) in try await self.read(key) }
                self.beginNextRead(of: key)
                reply.fulfil(result)
            }
        }
    }
}
