import ObjectStore
import SimulatedRuntime

/// Clients that disconnect before their copy has finished.
extension Client {
    /// Timeout after which the client disconnects from a copy, in nanoseconds; nil for none.
    func copyTimeout() -> UInt64? {
        // The clients that check everything at the end have no timeout.
        guard self.workload.copyTimeoutPermille > 0, self.number <= self.workload.clients else { return nil }
        return self.draw { random in
            guard random.chance(permille: self.workload.copyTimeoutPermille) else { return nil }
            // From before anything is stored until after the copy should have finished.
            let most = random.pick([2_000, 10_000, 40_000, 200_000])
            return UInt64(random.number(in: 0...most)) * 1_000
        }
    }

    /// Runs `work` and cancels it after a timeout, in nanoseconds.
    ///
    /// - Returns: The result of `work`, also after the timeout: the checker uses it.
    static func run<Value: Sendable>(
        within timeout: UInt64?,
        _ simulator: Simulator,
        _ work: @escaping @Sendable () async throws(ClusterError) -> Value
    ) async throws(ClusterError) -> Value {
        guard let timeout else { return try await work() }
        let result = await withTaskGroup(of: Result<Value, ClusterError>?.self) { group in
            group.addTask {
                do throws(ClusterError) {
                    return .success(try await work())
                } catch { return .failure(error) }
            }
            group.addTask {
                await simulator.sleep(nanoseconds: timeout)
                return nil
            }
            var result: Result<Value, ClusterError>?
            for await end in group {
                result = result ?? end
                group.cancelAll()
            }
            return result
        }
        guard let result else { preconditionFailure("The work has a result.") }
        return try result.get()
    }
}
