import Runtime
import StoreModel

/// Counts handshakes that failed for the same reason, so that the log repeats them rarely.
struct DialFailures: Sendable {
    private struct Target: Hashable, Sendable {
        let address: PeerAddress
        let expected: NodeID?
    }

    private struct Failure: Sendable {
        let reason: String
        var times = 0
    }

    /// More than the nodes of any cluster.
    static let targetsMax = 1_024

    private var failures = BoundedCache<Target, Failure>(countMax: Self.targetsMax)

    /// Whether the log has a warning: the first time, the second, the fourth, the eighth, ...
    static func isLogged(_ times: Int) -> Bool { times.nonzeroBitCount == 1 }

    /// Counts one more failure.
    ///
    /// - Returns: how many of that reason there were in a row, this one included.
    mutating func count(_ address: PeerAddress, _ expected: NodeID?, _ reason: String) -> Int {
        let target = Target(address: address, expected: expected)
        var failure = self.failures.take(target) ?? Failure(reason: reason)
        if failure.reason != reason { failure = Failure(reason: reason) }
        failure.times += 1
        self.failures.insert(failure, for: target)
        return failure.times
    }

    /// A handshake has succeeded: the count begins anew.
    mutating func reset(_ address: PeerAddress, expected: NodeID?) {
        self.failures.remove(Target(address: address, expected: expected))
    }
}
