import Logging
import MetadataClient
import Metrics
import ObjectStore
import PeerProtocol
package import Runtime
import StoreModel
import Synchronization

/// Finds out which of the node's suspect records and damaged rows no quorum can decode.
///
/// Source: docs/protocol/registers.md, "Undecodable records".
package final class RecordCheck: MaintenancePart, Worker {
    /// The same registers are read again after this time; a new one is read at the next step.
    private static let repeatInterval = Duration.seconds(10)

    private struct State {
        var checked: (keys: Set<RegisterKey>, at: MonotonicInstant)?
        /// The name of each register that cannot be decoded.
        var undecodable: [RegisterKey: String] = [:]
    }

    let context: MaintenanceContext
    private let state = Mutex(State())
    private let gauge = Gauge(label: "records_undecodable")

    init(_ context: MaintenanceContext) { self.context = context }

    package var name: String { "check-records" }

    /// The names of the registers that could not be decoded at the last check, in their order.
    package var undecodable: [String] {
        self.state.withLock { $0.undecodable }.sorted { $0.key < $1.key }.map(\.value)
    }

    package func step() async -> NextStep {
        let scan = ScanRequest(.damaged(all: false), after: nil, limit: SuspectRecords.countMax)
        let damaged = Set(await self.ownRows(scan)?.rows.map(\.key) ?? [])
        let keys = damaged.union(self.local.suspects.keys)
        let now = self.environment.time.now
        let last = self.state.withLock { $0.checked }
        if last.map({ $0.keys != keys || now.elapsed(since: $0.at) >= Self.repeatInterval }) ?? true {
            await self.check(keys.sorted(), damaged: damaged)
            self.state.withLock { $0.checked = (keys, now) }
        }
        return .after(.seconds(1))
    }

    private func check(_ keys: [RegisterKey], damaged: Set<RegisterKey>) async {
        let before = self.state.withLock { $0.undecodable }
        var found: [RegisterKey: String] = [:]
        let outcomes = await self.metadata.inParallel(keys) {
            await self.metadata.records.isDecodable($0)
        }
        for (key, isDecodable) in outcomes {
            if isDecodable == true {
                self.local.suspects.remove(key)
            } else if let name = before[key] {
                found[key] = name
            } else if isDecodable == false || damaged.contains(key) {
                found[key] = await self.report(key)
            }
        }
        self.state.withLock { [found] in $0.undecodable = found }
        self.gauge.record(found.count)
    }

    /// Logs a register that was not known before, and returns its name.
    private func report(_ key: RegisterKey) async -> String {
        // This caches the name of the bucket; if it fails, the id stands for it.
        if let id = key.bucket { _ = try? await self.metadata.bucket(withID: id, atLeast: 0) }
        let name = self.metadata.records.name(of: key)
        self.logger.warning(
            "no quorum can decode a record: its content is kept, and requests for it fail",
            metadata: ["register": "\(name)"]
        )
        return name
    }
}
