import AdminAPI
import Placement
import StoreModel

extension StatusReport {
    /// Adds the cluster keys: the active ones, and the `own` ones of the node that reports.
    mutating func addKeys(_ record: ClusterKeysRecord, own: [KeyVersion], _ layout: Layout) {
        func names(_ nodes: [NodeID]) -> [String] {
            layout.record.nodes.filter { nodes.contains($0.id) }.map(\.name).sorted()
        }
        let rotation = record.rotation(under: layout.epoch)
        let finished = Set(record.reports.filter { $0.finished == rotation }.map(\.node))
        let keys = (record.active + own.filter { !record.active.contains($0) }).map { key in
            let current = record.current(named: key.name)
            let (state, nodes): (EncryptionKeyReport.State, [NodeID]) =
                if key == current {
                    (.current, [])
                } else if record.active.contains(key) {
                    (.old, layout.members.filter { !finished.contains($0) })
                } else if key.number < current?.number ?? 0 {
                    (.retired, [])
                } else {
                    (.waiting, record.members(layout.members, lacking: key))
                }
            return EncryptionKeyReport(name: key.name, version: Int(key.number), state: state, waitsFor: names(nodes))
        }
        guard !keys.isEmpty else { return }
        self.encryptionKeys = keys.sorted { ($0.name, $0.version) < ($1.name, $1.version) }
        for key in keys where key.state == .waiting && !key.waitsFor.isEmpty {
            self.warnings.append(
                StatusWarning(
                    "the encryption key \(key.name) \(key.version) is missing or differs on "
                        + key.waitsFor.joined(separator: ", "),
                    cure: "give all nodes the same encryption.key_file"
                )
            )
            if self.health == .ok { self.health = .degraded }
        }
    }
}
