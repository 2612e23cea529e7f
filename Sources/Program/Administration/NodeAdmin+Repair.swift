package import AdminAPI
import Coordinator
import Maintenance
import ObjectStore
import PeerProtocol
import Placement
import StorageNode
import StoreModel

extension NodeAdmin {
    /// The longest wait of a report for a check; one of a small cluster ends sooner.
    static let checkTimeout = Duration.seconds(3)

    var redundancy: RedundancyMonitor { self.coordinator.maintenance.redundancy }

    /// One page of the lost content in this node's share; `after` is the `next` of the last page.
    func lost(after: String?) async throws(AdminError) -> LostReport {
        let marker = after.flatMap { Hexadecimal.bytes($0) }
        guard after == nil || marker?.count ?? .max <= ScanRequest.longestMarker else {
            throw AdminError(.invalid, "invalid after (expected the value of next)")
        }
        do throws(ClusterError) {
            let page = try await self.coordinator.maintenance.lostContent.page(after: marker)
            let items = page.items.map { lost in
                var item = LostReport.Item(bucket: lost.bucket, key: "\(lost.key)", bytes: lost.bytes)
                item.version = lost.version.map { "\($0)" }
                item.inSnapshots = lost.isInSnapshots
                item.upload = lost.part.map { "\($0.upload)" }
                item.part = lost.part.map { Int($0.number.value) }
                return item
            }
            return LostReport(items: items, next: page.next.map { Hexadecimal.text($0) })
        } catch {
            guard error.isTemporary else { throw AdminError(error) }
            throw AdminError(.unavailable, "\(error.detail) (see triolet disk)")
        }
    }

    package func repairs() async -> RepairReport {
        let deficit = await self.redundancy.check(within: .zero, until: \.isCounted)?.deficit(of: self.node.id)
        let repair = self.coordinator.maintenance.repair.status
        let scrub = self.coordinator.maintenance.repair.scrubStatus
        func seconds(_ microseconds: UInt64) -> Double? {
            microseconds > 0 ? Double(microseconds) / 1e6 : nil
        }
        var report = RepairReport()
        report.repair.running = repair.isRunning
        report.repair.rounds = repair.rounds
        report.repair.lastEnd = seconds(repair.lastEnd)
        report.repair.manifests = repair.last.manifests
        report.repair.copiesChecked = repair.last.copies
        report.repair.copiesRepaired = repair.last.repaired
        report.repair.handoffsReturned = repair.last.handoffsReturned
        report.repair.copiesMissing = deficit?.missingCopies
        report.repair.bytesMoved = repair.last.bytes
        report.repair.waiting = repair.waiting
        report.repair.oldestSeconds = repair.oldestSeconds
        report.repair.replaced = repair.repaired
        report.repair.givenUp = repair.givenUp
        report.repair.chunksLost = repair.lost
        report.repair.stripes = StripeReport(deficit?.stripes ?? [:])
        report.scrub.running = scrub.isForced
        report.scrub.passes = scrub.passes
        report.scrub.lastEnd = seconds(scrub.lastEnd)
        report.scrub.bytesRead = scrub.passBytes
        report.scrub.bytesTotal = scrub.totalBytes
        report.scrub.damaged = scrub.damaged
        let failed = self.disks().filter { $0.state == .failed }.map(\.path)
        report.scrub.failedDisks = failed.isEmpty ? nil : failed
        return report
    }

    package func start(_ work: RepairWork) async {
        switch work {
        case .repair: _ = self.coordinator.maintenance.repair.startRepair()
        case .scrub:
            _ = self.coordinator.maintenance.repair.startScrub()
            await self.coordinator.maintenance.repair.storeScrubRequest()
        }
    }
}
