import Coordinator
import ObjectStore
import SimulatedRuntime
import Testing

@testable import ClusterSupport

/// Tasks that writes start on all nodes together; `ReadTests` has those of reads.
struct TaskCostTests {
    @Test("A put and a copy of a short object start few tasks")
    func writes() throws {
        try TestCluster.run(countsRoundTrips: true) { cluster in
            func tasks(_ work: () async throws -> Void) async throws -> UInt64 {
                await cluster.wait()
                let before = cluster.simulator.tasksStarted
                try await work()
                await cluster.wait()
                return cluster.simulator.tasksStarted - before
            }
            try await cluster[0].put(object("first"), content(1_024))
            let put = try await tasks { try await cluster[0].put(object("a"), content(1_024)) }
            let copy = try await tasks {
                _ = try await cluster[0].copy(CopyRequest(source: object("a"), target: object("b")))
            }
            // The schedule decides how many timers and heartbeats start: 10 to 13 tasks in all.
            #expect(put <= 13)
            #expect(copy <= 15)
        }
    }
}
