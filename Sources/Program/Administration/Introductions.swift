import Synchronization

/// Peer addresses of nodes that wait to be added and are in no member's seeds.
final class Introductions: Sendable {
    private static let countMax = 64
    /// A waiting node repeats its introduction every second.
    private static let lifetime = Duration.seconds(15)

    private let times = Mutex<[String: ContinuousClock.Instant]>([:])

    var addresses: [String] {
        self.times.withLock { $0.filter { .now - $0.value < Self.lifetime }.map(\.key) }
    }

    func add(_ address: String) {
        self.times.withLock { times in
            times = times.filter { .now - $0.value < Self.lifetime }
            if times.count < Self.countMax || times[address] != nil { times[address] = .now }
        }
    }
}
