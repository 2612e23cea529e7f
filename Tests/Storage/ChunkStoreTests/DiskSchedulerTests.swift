import Runtime
import SimulatedRuntime
import StoreModel
import Synchronization
import Testing

@testable import ChunkStore

/// How clients, repair and upkeep share a disk that serves one request of 10 ms at a time.
struct DiskSchedulerTests {
    private final class Found: Sendable {
        let state = Mutex<(of: [IOPriority: Double], longestWait: Duration)>(([:], .zero))
    }

    /// The part of 20 s that each priority gets with so many tasks, and a client's longest wait.
    private static func shares(_ tasks: [IOPriority: Int]) throws -> (of: [IOPriority: Double], longestWait: Duration) {
        try Simulator.run(seed: 1, steps: 10_000_000) { simulator in
            let time = simulator.machine("a").environment.time
            let (scheduler, arm) = (DiskScheduler(time: time), AsyncMutex())
            let end = time.now.advanced(by: .seconds(20))
            let found = Found()
            await withTaskGroup(of: Void.self) { group in
                for priority in IOPriority.allCases {
                    for _ in 0..<(tasks[priority] ?? 0) {
                        group.addTask {
                            while time.now < end {
                                let start = time.now
                                await scheduler.run(priority, cost: Limit.seekBytes) {
                                    await arm.run { await time.sleep(for: .milliseconds(10)) }
                                }
                                guard time.now < end else { return }
                                found.state.withLock { found in
                                    found.of[priority, default: 0] += 0.01 / 20
                                    guard priority == .client else { return }
                                    let wait = time.now.elapsed(since: start)
                                    found.longestWait = max(found.longestWait, wait)
                                }
                            }
                        }
                    }
                }
            }
            return found.state.withLock { $0 }
        }
    }

    @Test(
        "Clients get most of a busy disk, repair a fifth at least, and upkeep does not starve",
        arguments: [1, 8, 100]
    )
    func busy(clients: Int) throws {
        let shares = try Self.shares([.client: clients, .repair: 100, .upkeep: 100]).of
        #expect(shares[.client] ?? 0 > 0.5)
        #expect(shares[.repair] ?? 0 >= 0.2)
        #expect(shares[.upkeep] ?? 0 > 0.05)
    }

    @Test("Without others a background priority gets the whole disk")
    func idle() throws {
        for priority in [IOPriority.repair, .upkeep] {
            #expect(try Self.shares([priority: 1]).of[priority] ?? 0 > 0.99)
        }
    }

    @Test("Repair goes before upkeep")
    func repairFirst() throws {
        #expect(try Self.shares([.repair: 100, .upkeep: 100]).of[.repair] ?? 0 > 0.85)
    }

    @Test("A client waits for one window of repair, however much of it is queued")
    func window() throws {
        #expect(try Self.shares([.client: 1, .repair: 500]).longestWait < .milliseconds(51))
    }
}
