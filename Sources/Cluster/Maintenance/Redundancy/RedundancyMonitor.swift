import ChunkClient
import Manifests
import MetadataClient
package import PeerProtocol
package import Placement
import Runtime
package import StoreModel
import Synchronization

/// Collects the reports from which ``Redundancy`` answers what may fail, and gives this node's.
///
/// Each request also tells its receiver of the lost disks that the sender knows, so one exchange starts the repair
/// rounds of all members. Source: docs/protocol/redundancy.md.
package final class RedundancyMonitor: MaintenancePart {
    /// Exchanges of one check; another one is needed if a reply names a new loss.
    private static let exchangesMax = 3
    /// The pause between two checks while an operator waits.
    private static let waitPause = Duration.milliseconds(250)

    private struct State {
        /// The last loss of a disk that this node has heard of, for each member that has had one.
        var diskLosses: [NodeID: UInt64] = [:]
        /// The result of the last check, and the losses that it has told the members of.
        var last: (redundancy: Redundancy, told: [NodeID: UInt64])?
        var lastSurvey: Survey?
    }

    let context: MaintenanceContext
    private let repairState: RepairState
    private let state = Mutex(State())

    init(_ context: MaintenanceContext, repairState: RepairState) {
        self.context = context
        self.repairState = repairState
    }

    /// Tells the members at once if a local disk has failed.
    var worker: any Worker {
        PeriodicWorker("announce-losses", every: self.settings.pollInterval) {
            let told = self.state.withLock { $0.last?.told[self.local.id] } ?? 0
            if self.local.condition.events.diskLoss > told { _ = await self.check() }
        }
    }

    // MARK: - This node

    /// The node's report; the request may make it start a round.
    package func answer(_ request: RedundancyRequest) -> RedundancyReport {
        self.learn(request.diskLosses)
        if request.isUrgent { self.repairState.update { $0.isSurveyAwaited = true } }
        let condition = self.local.condition
        let writes = self.manifests.chunks.repairs.incompleteWrites
        var report = RedundancyReport(condition.events)
        report.events.incompleteWrite = writes.last
        report.events.droppedWrite = writes.lastDropped
        report.isFull = condition.isFull
        report.isScanning = condition.isScanning
        report.isStalled = condition.isStalled
        report.takesNoChunks = condition.takesNoChunks
        report.lacksRows = self.repairState.lacksRows(condition)
        report.damagedPartitions = condition.damagedPartitions
        report.writes = writes.copysets
        report.overdueCopies = UInt32(self.manifests.chunks.repairs.overdueCopies)
        report.lastSurvey = self.lastSurvey
        report.fullSurvey = self.local.repairRow.record.fullSurvey
        #if INJECTED_BUGS
        if self.settings.injects(.fullNodeKeepsShare) { report.lacksRows = false }
        if self.settings.injects(.stalledDiskCounted) { report.isStalled = false }
        if self.settings.injects(.unscannedReportedLost) { report.isScanning = false }
        if self.settings.injects(.lossNotReported) { report.events.diskLoss = 0 }
        #endif
        return report
    }

    /// Records losses of disks; a new one concerns the writes in flight and the repair round.
    private func learn(_ diskLosses: [NodeID: UInt64]) {
        let layout = self.metadata.layouts.layout
        let isNews = self.state.withLock { state in
            let news = diskLosses.filter { node, number in
                number > state.diskLosses[node] ?? 0 && layout?.index(of: node) != nil
            }
            state.diskLosses.merge(news, uniquingKeysWith: max)
            // No other exchange may see the loss before the writes in flight do.
            if !news.isEmpty { self.manifests.chunks.recordLostDisk() }
            return !news.isEmpty
        }
        if isNews { self.repairState.update { $0.isProbeRequested = true } }
    }

    var lastSurvey: Survey? { self.state.withLock { $0.lastSurvey } }

    /// Puts a survey in force; one to which all members have responded is made durable.
    func publish(_ survey: Survey, by layout: Layout) async {
        self.state.withLock { $0.lastSurvey = survey }
        guard survey.nodes.count == layout.members.count else { return }
        await self.local.repairRow.change { record in
            record.fullSurvey = survey
            record.count = nil
        }
    }

    // MARK: - The cluster

    /// The result of the last ``check(isUrgent:)``; nil before the first.
    package var last: Redundancy? { self.state.withLock { $0.last?.redundancy } }

    /// Requests the reports of all members; nil without a layout.
    ///
    /// On return each responding member knows of all losses in the reports, unless disks keep failing. With `isUrgent`
    /// the members renew surveys that are out of date at once.
    package func check(isUrgent: Bool = false) async -> Redundancy? {
        for exchange in 1...Self.exchangesMax {
            guard let layout = self.metadata.layouts.layout else { return nil }
            self.learn([self.local.id: self.local.condition.events.diskLoss])
            let told = self.state.withLock { $0.diskLosses }
            let reports = await self.reports(
                of: layout.members,
                to: RedundancyRequest(diskLosses: told, isUrgent: isUrgent)
            )
            self.learn(reports.mapValues(\.events.diskLoss))
            let isTold = self.state.withLock { $0.diskLosses == told }
            guard isTold || exchange == Self.exchangesMax else { continue }

            let redundancy = Redundancy(layout, reports: reports)
            self.state.withLock { $0.last = (redundancy, told) }
            self.manifests.chunks.repairs.forgetDroppedWrites(
                upTo: redundancy.isCurrent ? redundancy.surveyedWrites(of: self.local.id) : 0
            )
            return redundancy
        }
        preconditionFailure("The last exchange returns.")
    }

    /// Repeats the check until its result is `enough`, for at most `limit`; nil without a layout.
    ///
    /// The members renew their surveys meanwhile, which takes a moment in a small cluster. The wait ends at once while
    /// a disk is being scanned, which takes hours.
    package func check(within limit: Duration, until enough: (Redundancy) -> Bool) async -> Redundancy? {
        let deadline = self.environment.time.now.advanced(by: limit)
        func isLast(_ redundancy: Redundancy) -> Bool {
            redundancy.isScanning || enough(redundancy)
        }
        var redundancy = await self.check()
        guard redundancy.map(isLast) == false else { return redundancy }
        repeat {
            redundancy = await self.check(isUrgent: true)
            guard redundancy.map(isLast) == false, self.environment.time.now < deadline else { break }
            await self.environment.time.sleep(for: Self.waitPause)
        } while !Task.isCancelled
        return redundancy
    }

    private func reports(of members: [NodeID], to request: RedundancyRequest) async -> [NodeID: RedundancyReport] {
        let replies = await gather(
            from: members,
            background: self.environment.background,
            request: { node -> RedundancyReport? in
                do throws(PeerCallError) {
                    return try await self.metadata.caller.redundancy(
                        request,
                        of: node,
                        within: self.metadata.settings.registerTimeout
                    )
                } catch {
                    guard case .failure(let failure) = error else { return nil }
                    return failure.code == .badRequest ? .ofOlderRelease : nil
                }
            },
            enough: { _ in false }
        )
        var reports: [NodeID: RedundancyReport] = [:]
        for (node, report) in replies { reports[node] = report }
        return reports
    }

    /// Whether chunks of these manifests may be lost, by what this node knows; sends no message.
    package func mayHaveLost(_ manifests: some Sequence<ManifestID>) -> Bool {
        let (last, diskLosses) = self.state.withLock { ($0.last, $0.diskLosses) }
        guard let (redundancy, told) = last else {
            return !diskLosses.isEmpty || self.local.condition.events.diskLoss > 0
        }
        // The absence of a node alone costs no part, since each write survives that.
        let hasOnlyAbsence =
            redundancy.up.count < redundancy.layout.members.count && diskLosses.isEmpty && redundancy.followsLosses(nil)
        return told != diskLosses || !redundancy.isKnown && !hasOnlyAbsence
            || manifests.contains(where: redundancy.deficit.mayHaveLost)
    }
}
