package import AdminAPI
import Coordinator
import Maintenance

extension NodeAdmin {
    package func repairs() async -> RepairReport {
        let (repair, scrub) = (
            self.coordinator.maintenance.repair.status,
            self.coordinator.maintenance.repair.scrubStatus
        )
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
        report.repair.copiesMissing = repair.last.underReplicated
        report.repair.bytesMoved = repair.last.bytes
        report.repair.waiting = repair.waiting
        report.repair.oldestSeconds = repair.oldestSeconds
        report.repair.replaced = repair.repaired
        report.repair.givenUp = repair.givenUp
        report.repair.chunksLost = repair.lost
        report.repair.stripes = StripeReport(repair.last.stripes)
        report.scrub.running = scrub.isForced
        report.scrub.passes = scrub.passes
        report.scrub.lastEnd = seconds(scrub.lastEnd)
        report.scrub.bytesRead = scrub.passBytes
        report.scrub.bytesTotal = scrub.totalBytes
        report.scrub.damaged = scrub.damaged
        return report
    }

    package func start(_ work: RepairWork) async {
        switch work {
        case .repair: _ = self.coordinator.maintenance.repair.startRepair()
        case .scrub: _ = self.coordinator.maintenance.repair.startScrub()
        }
    }
}
