import Coordinator
import ObjectStore
import SimulatedRuntime

extension Drill {
    /// Attempts of one step, 200 ms apart.
    static let attemptsMax = 200

    /// Repeats a step through some nodes until it succeeds.
    ///
    /// - Returns: nil after the `accepted` error.
    @discardableResult
    func perform<Value: Sendable>(
        _ label: String,
        through members: [Member],
        accepting accepted: ClusterError.Code? = nil,
        _ step: @escaping @Sendable (Coordinator) async throws -> Value
    ) async throws(Violation) -> Value? {
        var failure: any Error = ClusterError(.notReady)
        for attempt in 0..<Self.attemptsMax {
            if attempt > 0 { await self.sleep(milliseconds: 200) }
            let member = self.cluster.simulator.draw { $0.pick(members) }
            guard let coordinator = member.coordinator else { continue }
            self.cluster.log.record("\(label) at \(member.name)")
            let result = await member.machine.perform { () -> Result<Value, any Error> in
                do { return .success(try await step(coordinator)) } catch { return .failure(error) }
            }
            switch result {
            case .success(let value)?: return value
            case .failure(let error as ClusterError)? where error.code == accepted: return nil
            case .failure(let error)?: failure = error
            case nil: continue
            }
        }
        throw Violation(.noProgress, "\(label): \(failure)")
    }
}
