import SimulatedRuntime
import StorageNode
import Synchronization

/// Collects all nodes that a test starts, and frees them at its end.
///
/// A suspended task keeps its node in memory, and so do the reference cycles through the network. Each node holds the
/// content of its simulated disks.
final class Teardown: Sendable {
    private struct Node {
        let storage: StorageNode
        let machine: SimulatedMachine
        let network: SimulatedNetwork
    }

    private struct Disk {
        let machine: String
        weak var disk: SimulatedDisk?
    }

    private let nodes = Mutex<[Node]>([])

    func add(_ storage: StorageNode, of machine: SimulatedMachine, on network: SimulatedNetwork) {
        self.nodes.withLock {
            $0.append(Node(storage: storage, machine: machine, network: network))
        }
    }

    /// Ends all tasks of a finished run, and breaks the cycles.
    ///
    /// - Returns: the names of the machines whose disks are still in memory.
    func end(_ simulator: Simulator) -> [String] {
        self.release(simulator).filter { $0.disk != nil }.map(\.machine)
    }

    private func release(_ simulator: Simulator) -> [Disk] {
        for node in self.nodes.withLock({ $0 }) {
            node.machine.setFailpointHandler(nil)
            node.storage.detach()
        }
        // A task that never ends shows as a leak.
        _ = simulator.unwind(steps: 100_000)
        let nodes = self.nodes.withLock { exchange(&$0, with: []) }
        for node in nodes { node.network.drop() }
        return nodes.map { Disk(machine: $0.machine.name, disk: $0.machine.disk) }
    }
}
