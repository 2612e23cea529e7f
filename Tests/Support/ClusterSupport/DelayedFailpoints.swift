import Runtime
import SimulatedRuntime
import Synchronization

/// Delays a node at failpoints that a test arms.
final class DelayedFailpoints: Sendable {
    private struct State {
        /// Armed failpoints.
        ///
        /// Each with the number of operations that pass before.
        var armed: [Failpoint: Int] = [:]
        /// Failpoints at which an operation waits.
        var delayed: Set<Failpoint> = []
    }

    private let state = Mutex(State())
    private let simulator: Simulator

    /// - Parameters:
    ///   - node: Its index in the cluster.
    ///   - cluster: The node has no other failpoints.
    init(of node: Int, in cluster: TestCluster) {
        self.simulator = cluster.simulator
        cluster.nodes[node].machine.setFailpointHandler { [self] step in
            let isDelayed = self.state.withLock { state in
                guard let passing = state.armed[step] else { return false }
                state.armed[step] = passing > 0 ? passing - 1 : nil
                if passing == 0 { state.delayed.insert(step) }
                return passing == 0
            }
            guard isDelayed else { return }
            while self.isDelayed(step), !self.simulator.isOver { await self.pause() }
        }
    }

    /// Delays the next operation at the failpoint, or the one after so many.
    func arm(_ step: Failpoint, after passing: Int = 0) {
        self.state.withLock { $0.armed[step] = passing }
    }

    /// Waits until an operation is delayed.
    func reached(_ step: Failpoint) async {
        while !self.isDelayed(step) { await self.pause() }
    }

    /// Continues the delayed operation.
    func open(_ step: Failpoint) {
        self.state.withLock { state in _ = state.delayed.remove(step) }
    }

    private func isDelayed(_ step: Failpoint) -> Bool {
        self.state.withLock { $0.delayed.contains(step) }
    }

    private func pause() async {
        await self.simulator.environment().time.sleep(for: .milliseconds(1))
    }
}
