import Coordinator
import Membership
import ObjectStore
import Placement
import SimulatedRuntime
import StoreModel

/// Enables the code 4+2 as the default of the cluster, and changes the code of the bucket at times.
struct CodeOperator: Sendable {
    let cluster: Cluster
    let history: History

    /// - Returns: false if the code cannot be enabled.
    func enable() async -> Bool {
        for _ in 0..<60 {
            let outcome = await self.cluster.execute("enable the code") { coordinator throws(ClusterError) in
                try await coordinator.membership.changeLayout(.enable(.standard, isDefault: true))
            }
            if case .success? = outcome { return true }
            await self.cluster.simulator.sleep(nanoseconds: 1_000_000_000)
        }
        self.history.report(Violation(.noProgress, "the code cannot be enabled"))
        return false
    }

    /// Mixes coded and replicated content in the bucket until `end`, in virtual nanoseconds.
    func run(until end: UInt64) async {
        let simulator = self.cluster.simulator
        let bucket = self.cluster.bucket
        while simulator.nanoseconds < end {
            await simulator.sleep(nanoseconds: UInt64(simulator.draw { $0.number(in: 200...2_000) }) * 1_000_000)
            let code: BucketCode? = simulator.draw { $0.pick([nil, .coded(.standard), .replicas]) }
            // Either form is correct, so the outcome does not matter.
            _ = await self.cluster.execute("set the code \(code.map { "\($0)" } ?? "of the cluster")") {
                coordinator throws(ClusterError) in
                try await coordinator.set(.document(.code, code?.encoded), of: bucket)
            }
        }
    }
}
