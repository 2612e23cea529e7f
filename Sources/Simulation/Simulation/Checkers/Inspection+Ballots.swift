import MetadataStore
import Placement
import Register
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Wire

/// Checks of writes that only a minority of the replicas has accepted.
extension Inspection {
    /// The intact rows on the disks of all members, by register; reading them takes no time.
    func storedRows() -> [RegisterKey: [(member: Member, row: AcceptorRow)]] {
        var rows: [RegisterKey: [(member: Member, row: AcceptorRow)]] = [:]
        for member in self.cluster.members {
            guard let layout = member.node?.layouts.layout, let id = member.id else { continue }
            let engine = member.machine.engine
            for (name, value) in [engine.rows(of: .rows), engine.rows(of: .deleted)].joined() {
                guard let key = try? RegisterKey(row: name), layout.replicaSet(of: key.partition).contains(id),
                    let row = try? AcceptorRow(sealed: value, under: name), row.value != nil
                else { continue }
                rows[key, default: []].append((member, row))
            }
        }
        return rows
    }

    /// The ballot that each replica of a register has accepted, for the text of a violation.
    func ballots(of key: RegisterKey) -> String {
        self.storedRows()[key, default: []].map { "\($0.member.name): \($0.row.accepted)" }.joined(separator: ", ")
    }

    /// Checks that the highest ballot of each register is on a majority of its replicas.
    ///
    /// Otherwise a later read may still choose that value. Background work goes on changing registers, so only a ballot
    /// that stays undecided for 15 s counts.
    ///
    /// - Precondition: Faults have ended, and all nodes are up.
    func checkDecided() async {
        var undecided = self.undecided()
        for _ in 0..<15 where !undecided.isEmpty {
            await self.cluster.simulator.sleep(nanoseconds: 1_000_000_000)
            undecided = self.undecided().filter { undecided[$0.key] == $0.value }
        }
        for key in undecided.keys.sorted() {
            self.history.report(Violation(.undecided, "\(key) has \(self.ballots(of: key))"))
        }
    }

    private func undecided() -> [RegisterKey: Ballot] {
        guard let layout = self.cluster.newestLayout else { return [:] }
        var undecided: [RegisterKey: Ballot] = [:]
        for (key, rows) in self.storedRows() {
            // A tombstone that only some replicas have erased hides nothing.
            guard let highest = rows.map(\.row.accepted).max(),
                rows.contains(where: { $0.row.value?.isTombstone == false })
            else { continue }
            let replicas = layout.replicaSet(of: key.partition).count
            if rows.count(where: { $0.row.accepted == highest }) <= replicas / 2 {
                undecided[key] = highest
            }
        }
        return undecided
    }
}
