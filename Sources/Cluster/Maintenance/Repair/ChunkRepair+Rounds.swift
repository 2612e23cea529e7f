import ChunkClient
import Content
import Logging
import Manifests
import MetadataClient
import ObjectStore
import PeerProtocol
import Placement
import Register
import Runtime
import StoreModel

/// The passes of a repair round over the parts and manifests of this node's share.
///
///     count ──────────────────────► survey
///        └─► backlog ─► repair: without a spare first ─────► last pass ─► survey
///
/// A round that finds nothing to repair ends with its count.
/// Source: docs/protocol/background-work.md.
extension ChunkRepair {
    /// What the passes of one round share.
    struct Round: Sendable {
        let redundancy: Redundancy
        /// The ``ChunkReplicas/placementEpoch`` of the round; a later one ends it.
        let epoch: UInt64
        let share: Set<PartitionID>
        /// Whether the node has fetched the rows that it lacked.
        let hasRows: Bool
        /// Whether a node has lost chunks since the last survey.
        let isAfterLoss: Bool
        let backlog = RepairBacklog()

        var wholeShare: RepairBacklog.Scope { .init(hasParts: true, partitions: self.share) }
    }

    /// One pass in progress.
    struct Pass {
        enum Purpose { case count, repair, last }

        let round: Round
        let purpose: Purpose
        /// The rows that it has yet to check, with those of the batch.
        var scope: RepairBacklog.Scope
        var survey: Survey
        var summary: RepairSummary
        var batch: RepairBatch
        /// The rows that list the chunks of the batch, each with its own runs.
        var rows: [ManifestID: [(key: RegisterKey, runs: [SegmentRun])]] = [:]
        /// The storage class of the last upload, since the parts of an upload follow each other.
        var upload: (manifest: ManifestID, storageClass: StorageClass?)?
        /// Whether it has checked every row so far, so that its survey may be published.
        var isWhole: Bool
        /// When the pass began, or last stored its position.
        var lastStore: MonotonicInstant

        var redundancy: Redundancy { self.round.redundancy }
    }

    /// A count with fewer missing copies leaves a survey that is in force to the last pass, since most of them are
    /// writes in flight.
    private static let publishedCopiesMin = 1_000

    /// Checks and repairs the chunks of this node's share, and publishes surveys.
    func repairMissing(after redundancy: Redundancy, under epoch: UInt64) async -> RepairSummary {
        let share = redundancy.share(of: self.local.id)
        let stored = self.local.repairRow.record
        let round = Round(
            redundancy: redundancy,
            epoch: epoch,
            share: share,
            hasRows: await self.antiEntropy.fetchContent(of: share, from: redundancy.up),
            isAfterLoss: !redundancy.followsLosses(self.newestSurvey)
        )
        round.backlog.restore(from: stored, in: share)
        async let counted = self.count(round)
        let repaired = await self.repairBacklog(of: round)
        var summary = await counted
        if let repaired {
            var pass = self.pass(.last, of: round, mode: .all, over: round.wholeShare)
            pass.summary = RepairSummary(after: repaired)
            // A round that is over leaves its estimate to the next one.
            if !self.isOver(round) { self.state.update { $0.repair.isInLastPass = true } }
            await self.run(&pass)
            summary = await self.publish(pass)
        }
        await self.storePosition(of: round)
        return summary
    }

    /// Stores what the round has yet to repair, and `count` if there is one.
    private func storePosition(of round: Round, count: RepairRecord.PartialCount? = nil) async {
        let copies = self.state.update { $0.repair.copiesLeft }
        await self.local.repairRow.change { record in
            round.backlog.store(in: &record)
            record.copiesLeft = UInt32(clamping: copies)
            if let count { record.count = count }
        }
    }

    private func pass(
        _ purpose: Pass.Purpose,
        of round: Round,
        mode: RepairBatch.Mode,
        over scope: RepairBacklog.Scope
    ) -> Pass {
        Pass(
            round: round,
            purpose: purpose,
            scope: scope,
            survey: Survey(
                epoch: round.redundancy.layout.epoch,
                nodes: round.redundancy.reports.mapValues(\.events),
                partitions: round.share
            ),
            summary: RepairSummary(),
            batch: RepairBatch(mode),
            isWhole: round.hasRows,
            lastStore: self.environment.time.now
        )
    }

    /// Counts the missing copies, and adds their partitions to the backlog.
    private func count(_ round: Round) async -> RepairSummary {
        defer { round.backlog.endCount() }
        var pass = self.pass(.count, of: round, mode: .survey, over: round.wholeShare)
        if let stored = self.local.repairRow.record.count { self.resume(stored, in: &pass) }
        await self.run(&pass)
        if pass.isWhole {
            // The count has found all that is missing, except for what repair has reached first.
            let found = pass.survey.deficit.missingCopies
            self.state.update {
                $0.repair.copiesInherited = min($0.repair.copiesInherited, found + $0.repair.copiesMade)
            }
        }
        let missing = pass.summary.deferred
        let last = self.redundancy.lastSurvey
        let isLastInForce =
            last.map { round.redundancy.isCurrent($0) && $0.partitions == round.share } == true
            && !round.redundancy.hasDroppedWrite(after: last)
        let isNews = !isLastInForce || missing == 0 || missing >= Self.publishedCopiesMin
        let summary = isNews ? await self.publish(pass) : pass.summary
        let isPublished = isNews && pass.isWhole && !self.isOver(round)
        self.state.update { $0.count = isPublished ? .published : .ended }
        return summary
    }

    /// Goes on with a count of an earlier round or start, unless a loss has followed its beginning.
    ///
    /// Its survey keeps the events of that beginning (rule F2).
    private func resume(_ stored: RepairRecord.PartialCount, in pass: inout Pass) {
        var survey = stored.survey
        #if INJECTED_BUGS
        if self.settings.injects(.countResumedAcrossLoss) { survey.nodes = pass.survey.nodes }
        #endif
        guard pass.round.isAfterLoss, survey.epoch == pass.survey.epoch, survey.partitions == pass.round.share,
            Set(survey.nodes.keys) == pass.redundancy.up, pass.redundancy.followsLosses(survey)
        else { return }
        pass.survey = survey
        pass.summary.stripes = survey.deficit.stripes
        // Repair has changed what was counted before, so another round has to follow.
        pass.summary.postponed += 1
        pass.scope = .init(partitions: survey.partitions.filter { $0 >= stored.next })
    }

    /// Repairs what the count finds, content without a spare first (rule E18).
    ///
    /// - Returns: nil if there was nothing.
    private func repairBacklog(of round: Round) async -> RepairSummary? {
        var summary: RepairSummary?
        while let (scope, mode) = await round.backlog.next() {
            var pass = self.pass(.repair, of: round, mode: mode, over: scope)
            pass.summary = RepairSummary(after: summary ?? RepairSummary())
            await self.run(&pass)
            summary = pass.summary
            guard !self.isOver(round) else { break }
            // The last pass meets the rows that cannot be read now.
            let isPreempted = self.isPreempted(pass)
            round.backlog.finish(isPreempted ? scope.subtracting(pass.scope) : scope, in: mode)
        }
        return summary
    }

    /// Publishes the survey of a pass that has checked every row.
    private func publish(_ pass: Pass) async -> RepairSummary {
        var summary = pass.summary
        guard pass.isWhole, !self.isOver(pass.round) else {
            summary.postponed += 1
            return summary
        }
        var survey = pass.survey
        survey.deficit.stripes = summary.stripes
        for node in summary.silent { survey.nodes[node] = nil }
        await self.redundancy.publish(survey, by: pass.redundancy.layout)
        return summary
    }

    /// The last survey of this process, or else the stored survey of an earlier process.
    var newestSurvey: Survey? { self.redundancy.lastSurvey ?? self.local.repairRow.record.fullSurvey }

    /// Whether the task is cancelled, or a new layout or a lost disk calls for another round.
    func isOver(_ round: Round) -> Bool {
        Task.isCancelled || self.manifests.chunks.placementEpoch != round.epoch
            || self.metadata.layouts.epoch != round.redundancy.layout.epoch
    }

    /// Whether the count has found content that goes before the rest of this pass.
    private func isPreempted(_ pass: Pass) -> Bool {
        pass.purpose == .repair && pass.batch.mode == .all && pass.round.backlog.hasUrgent
    }

    // MARK: - Rows

    /// Checks the rows of the pass's scope, and leaves there those that it has not finished.
    private func run(_ pass: inout Pass) async {
        // Parts come first: an upload that is completed meanwhile is met among the manifests.
        var isComplete = pass.scope.hasParts ? await self.scanParts(in: &pass) : true
        if isComplete { isComplete = await self.scanManifests(in: &pass) }
        await self.finishBatch(of: &pass)
        guard isComplete else {
            pass.isWhole = false
            return
        }
        pass.scope = RepairBacklog.Scope()
        if pass.purpose != .repair { self.state.update { $0.repair.partitions = Limit.partitions } }
    }

    /// Nil if the pass has to end.
    private func page(_ subject: ScanRequest.Subject, after: [UInt8]?, of pass: Pass) async -> ScanPage? {
        guard !self.isOver(pass.round), !self.isPreempted(pass) else { return nil }
        return await self.ownRows(ScanRequest(subject, after: after, limit: Limit.scanRows))
    }

    /// - Returns: whether it has reached the last row.
    private func scanParts(in pass: inout Pass) async -> Bool {
        #if INJECTED_BUGS
        if self.settings.injects(.partsNotRepaired) { return true }
        #endif
        var after: [UInt8]?
        repeat {
            guard let page = await self.page(.partRows, after: after, of: pass) else { return false }
            for row in page.rows where pass.round.share.contains(row.key.partition) {
                await self.add(row, to: &pass)
            }
            after = page.next
        } while after != nil
        return true
    }

    /// Reads the manifests in the order of their partitions, and skips those of others.
    ///
    /// - Returns: whether it has reached the last row.
    private func scanManifests(in pass: inout Pass) async -> Bool {
        var after: [UInt8] = []
        // The partition of the last row. If the pass does not want it, the scan jumps ahead.
        var current: PartitionID?
        let partitions = pass.scope.partitions.sorted()
        while let next = partitions.first(where: { $0 >= current ?? $0 }) {
            if next != current { after = Self.marker(before: next) }
            guard let page = await self.page(.manifests, after: after, of: pass) else { return false }
            if next != current { await self.enter(next, in: &pass) }
            current = next
            for row in page.rows {
                let partition = row.key.partition
                defer { current = partition }
                guard pass.scope.partitions.contains(partition) else { continue }
                if partition != current { await self.enter(partition, in: &pass) }
                await self.add(row, to: &pass)
            }
            guard let marker = page.next else { break }
            after = marker
        }
        return true
    }

    /// The marker of a scan that begins with the first manifest of a partition.
    private static func marker(before partition: PartitionID) -> [UInt8] {
        let first = ManifestID(partition: partition, creationBallot: .zero)
        return Array(RegisterKey.manifest(first).row.prefix(1 + partition.encoded.count))
    }

    /// Precedes the first manifest of a partition; a long pass stores its position here.
    private func enter(_ partition: PartitionID, in pass: inout Pass) async {
        if pass.purpose != .repair {
            self.state.update { $0.repair.partitions = partition.index ?? 0 }
        }
        guard self.environment.time.now.elapsed(since: pass.lastStore) >= self.settings.positionPause else { return }
        await self.finishBatch(of: &pass)
        guard !self.isOver(pass.round) else { return }
        let done = RepairBacklog.Scope(
            hasParts: pass.scope.hasParts,
            partitions: pass.scope.partitions.filter { $0 < partition }
        )
        pass.scope = pass.scope.subtracting(done)
        if pass.purpose == .repair { pass.round.backlog.finish(done, in: pass.batch.mode) }
        var survey = pass.survey
        survey.deficit.stripes = pass.summary.stripes
        let isResumable =
            pass.purpose == .count && pass.round.isAfterLoss && pass.isWhole && pass.summary.silent.isEmpty
            && survey.nodes.count == pass.redundancy.layout.members.count
        await self.environment.failpoint(.batch)
        await self.storePosition(
            of: pass.round,
            count: isResumable ? RepairRecord.PartialCount(survey, next: partition) : nil
        )
        pass.lastStore = self.environment.time.now
    }

    /// The chosen value in place of a damaged row, if a quorum has one.
    ///
    /// A pass that cannot reach the quorum is not whole. If a majority is damaged, no later pass could read the row
    /// either; the reports of those nodes name the partition, and so keep `Redundancy.knowsAllLosses` false.
    private func replacingDamaged(_ row: ScannedRow, in pass: inout Pass) async -> ScannedRow {
        guard row.content == .corrupt else { return row }
        do throws(ClusterError) {
            let state = try await self.metadata.read(row.key)
            return state.body.map { ScannedRow(key: row.key, accepted: state.ballot, content: .live($0)) } ?? row
        } catch {
            if await !self.isDamagedOnMajority(row.key, by: pass.redundancy.layout) { pass.isWhole = false }
            return row
        }
    }

    private func isDamagedOnMajority(_ key: RegisterKey, by layout: Layout) async -> Bool {
        let replicas = layout.replicaSet(of: key.partition)
        let timeout = self.metadata.settings.registerTimeout
        var damaged = 0
        for node in replicas {
            if case .corrupt? = try? await self.metadata.caller.register(key, .read, on: node, within: timeout) {
                damaged += 1
            }
        }
        return damaged > replicas.count / 2
    }

    /// Adds the own chunks of a sealed manifest, or of a part of an open upload.
    private func add(_ scanned: ScannedRow, to pass: inout Pass) async {
        let row = await self.replacingDamaged(scanned, in: &pass)
        if let (manifest, record) = self.manifest(in: row), record.state == .sealed {
            pass.summary.manifests += 1
            await self.add(
                record.ownRuns(of: manifest),
                of: row.key,
                as: record.storageClass,
                isShort: RepairBatch.isShort(record),
                to: &pass
            )
        } else if let part = self.part(in: row),
            let storageClass = await self.storageClass(ofUpload: part.manifest, in: &pass)
        {
            let runs = part.segments.filter { $0.manifest == part.manifest }
            await self.add(runs, of: row.key, as: storageClass, isShort: false, to: &pass)
        }
    }

    /// Nil unless the manifest still belongs to an upload.
    private func storageClass(ofUpload manifest: ManifestID, in pass: inout Pass) async -> StorageClass? {
        if let upload = pass.upload, upload.manifest == manifest { return upload.storageClass }
        let state = await self.logger.attempt("read manifest \(manifest)") {
            try await self.metadata.read(.manifest(manifest))
        }
        if state == nil { pass.isWhole = false }
        let record = state?.body.flatMap { try? ManifestRecord(decoding: $0) }
        let isOpen = record.map { $0.state != .deleted && !$0.isFinal } ?? false
        pass.upload = (manifest, isOpen ? record?.storageClass : nil)
        return pass.upload?.storageClass
    }

    private func add(
        _ runs: [SegmentRun],
        of key: RegisterKey,
        as storageClass: StorageClass,
        isShort: Bool,
        to pass: inout Pass
    ) async {
        guard let manifest = runs.first?.manifest else { return }
        let layout = pass.redundancy.layout
        func finishBatchIfFull() async {
            guard pass.batch.isFull else { return }
            await self.finishBatch(of: &pass)
            pass.rows[manifest] = [(key, runs)]
        }
        pass.rows[manifest, default: []].append((key, runs))
        let chunkBytes = runs.map { $0.bytes(ofChunk: 0) }.max() ?? Limit.chunkBytes
        for stripe in runs.stripes {
            guard let locations = layout.locations(of: stripe.stripe) else { continue }
            pass.batch.add(stripe, at: locations, chunkBytes: chunkBytes)
            await finishBatchIfFull()
        }
        for chunk in runs.replicatedChunks {
            let primaryReplicas = layout.primaryReplicas(of: chunk, as: storageClass)
            pass.batch.add(chunk, as: storageClass, isShort: isShort, primaryReplicas)
            await finishBatchIfFull()
        }
    }
}
