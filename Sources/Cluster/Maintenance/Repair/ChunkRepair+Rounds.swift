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
extension ChunkRepair {
    /// One pass in progress.
    private struct Pass {
        let redundancy: Redundancy
        /// The ``ChunkReplicas/placementEpoch`` of the round; a later one ends the pass.
        let epoch: UInt64
        var survey: Survey
        var summary: RepairSummary
        var batch: RepairBatch
        /// The rows that list the chunks of the batch, each with its own runs.
        var rows: [ManifestID: [(key: RegisterKey, runs: [SegmentRun])]] = [:]
        /// The storage class of the last upload, since the parts of an upload follow each other.
        var upload: (manifest: ManifestID, storageClass: StorageClass?)?
        /// Whether it has checked every row so far, so that its survey may be published.
        var isWhole: Bool
    }

    /// Checks and repairs the chunks of this node's share, and publishes a survey after each pass.
    ///
    /// After a loss the first pass only counts, so that operators have the figures early. The next
    /// repairs no stripe that has a spare chunk, so that those without come first (rule E18).
    func repairMissing(after redundancy: Redundancy, under epoch: UInt64) async -> RepairSummary {
        let share = redundancy.share(of: self.local.id)
        let hasRows = await self.antiEntropy.fetchContent(of: share, from: redundancy.up)
        let isAfterLoss = !redundancy.followsLosses(
            self.redundancy.lastSurvey ?? self.local.repairRow.record.fullSurvey
        )
        var summary = RepairSummary()
        for mode in (isAfterLoss ? [.survey] : []) + [RepairBatch.Mode.urgent, .all] {
            var pass = Pass(
                redundancy: redundancy,
                epoch: epoch,
                survey: Survey(
                    epoch: redundancy.layout.epoch,
                    nodes: redundancy.reports.mapValues(\.events),
                    partitions: share
                ),
                summary: RepairSummary(after: summary),
                batch: RepairBatch(mode),
                isWhole: hasRows
            )
            // Parts come first: an upload that is completed meanwhile is met among the manifests.
            await self.scan(.partRows, in: &pass)
            await self.scan(.manifests, in: &pass)
            await self.finishBatch(of: &pass)
            summary = pass.summary
            guard !self.isOver(pass) else {
                summary.postponed += 1
                break
            }
            if pass.isWhole {
                pass.survey.deficit.stripes = summary.stripes
                for node in summary.silent { pass.survey.nodes[node] = nil }
                await self.redundancy.publish(pass.survey, by: redundancy.layout)
            } else {
                summary.postponed += 1
            }
            if summary.deferred == 0 { break }
        }
        return summary
    }

    /// Whether the task is cancelled, or a new layout or a lost disk calls for another round.
    private func isOver(_ pass: Pass) -> Bool {
        Task.isCancelled || self.manifests.chunks.placementEpoch != pass.epoch
            || self.metadata.layouts.epoch != pass.survey.epoch
    }

    private func scan(_ subject: ScanRequest.Subject, in pass: inout Pass) async {
        #if INJECTED_BUGS
        if subject == .partRows, self.settings.injects(.partsNotRepaired) { return }
        #endif
        var after: [UInt8]?
        repeat {
            let scan = ScanRequest(subject, after: after, limit: Limit.scanRows)
            guard !self.isOver(pass), let page = await self.ownRows(scan) else {
                pass.isWhole = false
                return
            }
            for row in page.rows where pass.survey.partitions.contains(row.key.partition) {
                await self.add(await self.replacingDamaged(row), to: &pass)
            }
            if subject == .manifests, let last = page.rows.last {
                self.recordProgress(upTo: last.key, pass.summary)
            }
            after = page.next
        } while after != nil
    }

    /// The chosen value in place of a damaged row, if a quorum has one.
    private func replacingDamaged(_ row: ScannedRow) async -> ScannedRow {
        guard row.content == .corrupt, let state = try? await self.metadata.read(row.key),
            let body = state.body
        else { return row }
        return ScannedRow(key: row.key, accepted: state.ballot, content: .live(body))
    }

    /// Adds the own chunks of a sealed manifest, or of a part of an open upload.
    private func add(_ row: ScannedRow, to pass: inout Pass) async {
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
    private func storageClass(ofUpload manifest: ManifestID, in pass: inout Pass) async
        -> StorageClass?
    {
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
            if case .manifest = key { self.recordProgress(upTo: key, pass.summary) }
        }
        pass.rows[manifest, default: []].append((key, runs))
        for stripe in runs.stripes {
            guard let locations = layout.locations(of: stripe.stripe) else { continue }
            pass.batch.add(stripe, at: locations)
            await finishBatchIfFull()
        }
        for chunk in runs.replicatedChunks {
            let primaryReplicas = layout.primaryReplicas(of: chunk, as: storageClass)
            pass.batch.add(chunk, as: storageClass, isShort: isShort, primaryReplicas)
            await finishBatchIfFull()
        }
    }

    /// Repairs the batch, and adds what stays incomplete to the survey.
    private func finishBatch(of pass: inout Pass) async {
        let batch = pass.batch
        let rows = pass.rows
        pass.batch = RepairBatch(batch.mode)
        pass.rows = [:]
        guard !self.isOver(pass) else { return }
        let up = pass.redundancy.up.subtracting(pass.summary.silent)
        var isOpen: [RegisterKey: Bool] = [:]
        for entry in await self.repair(batch, up: up, into: &pass.summary) {
            let first = entry.chunk
            let row = rows[first.manifest]?.first { $0.runs.contains { $0.contains(first) } }
            if let row, case .part = row.key {
                // A part that cannot be read again counts as open.
                if isOpen[row.key] == nil {
                    isOpen[row.key] = (try? await self.isOpen(row.runs, ofPart: row.key)) ?? true
                }
                guard isOpen[row.key] == true else { continue }
            }
            pass.survey.deficit.add(entry, in: row?.runs ?? [], up: up)
            #if INJECTED_BUGS
            if self.manifests.chunks.settings.injects(.copysetsIgnored) {
                pass.survey.deficit = Deficit()
            }
            #endif
        }
    }

    private func recordProgress(upTo key: RegisterKey, _ summary: RepairSummary) {
        self.state.update {
            $0.repair.partitions = key.partition.index ?? 0
            $0.repair.bytes = summary.bytes
        }
    }
}

extension Deficit {
    /// Counts an incomplete chunk or stripe; `runs` include those that list it.
    fileprivate mutating func add(
        _ entry: UnderReplicatedChunk,
        in runs: [SegmentRun],
        up: Set<NodeID>
    ) {
        self.missingCopies += entry.missing
        guard !entry.copyset.isReadable(on: up) else { return self.insert(entry.copyset) }
        self.lostChunks += 1
        self.insert(lost: entry.chunk.manifest)
        for chunk in entry.stripe.map({ Array($0.chunks.prefix($0.dataChunks)) }) ?? [entry.chunk] {
            guard let run = runs.first(where: { $0.contains(chunk) }) else { continue }
            self.lostBytes += UInt64(run.bytes(ofChunk: Int(chunk.index - run.first)))
        }
    }
}
