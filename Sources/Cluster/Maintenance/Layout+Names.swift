package import Placement
package import StoreModel

extension Layout {
    /// Comma-separated names of nodes, in the order of the layout.
    package func names(of nodes: some Collection<NodeID>) -> String {
        self.record.nodes.filter { nodes.contains($0.id) }.map(\.name).joined(separator: ",")
    }
}
