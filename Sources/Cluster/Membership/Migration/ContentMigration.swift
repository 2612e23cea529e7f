import ChunkClient
import Content
import Logging
import Maintenance
import MetadataClient
import PeerProtocol
import Placement
import Register
import Runtime
import StoreModel

/// Content migration: copies every chunk to its new primary replicas before a joint layout becomes stable.
///
///     rows of parts, then of manifests ─► batch of chunks ─► which replicas lack them? ─► pull
///
/// Source: docs/protocol/layout.md, "Migrating content".
extension Membership {
    /// One pass, after the rows have been migrated.
    ///
    /// Until `contentTimeout` every chunk has to be on all of its primary replicas. After that as many copies as a
    /// write needs are enough. The change waits for chunks that no responding node has, until an operator gives them
    /// up.
    ///
    /// - Returns: whether the stable layout may follow.
    func migrateContent(to joint: Layout, _ progress: ContentProgress) async -> Bool {
        #if INJECTED_BUGS
        if self.settings.injects(.noContentMigration) { return true }
        #endif
        // A new address, for example, moves nothing.
        guard joint.movesChunks else { return true }
        let waited = progress.start(at: self.environment.time.now)
        let up = await self.metadata.nodesUp()
        // The operator has not seen what is missing without a node that has failed since.
        let givesUp = progress.givesUpWith?.isSubset(of: up) == true
        var pass = ContentPass(joint, up: up, isOverdue: givesUp || waited >= self.settings.contentTimeout)
        let epoch = givesUp ? await self.epochWithoutScans() : nil
        if let key = progress.skipped {
            // All rows are read again only once this one can be decoded, which may take days.
            if await self.metadata.records.isDecodable(key) == true {
                progress.underReplicated = nil
            } else if progress.underReplicated != nil {
                pass.skipped = key
            }
        }
        let isRead =
            if let known = progress.underReplicated {
                await self.migrateAgain(known, into: &pass)
            } else {
                await self.migrateAll(&pass)
            }
        guard isRead else {
            self.log.recordObstacle(joint, up: pass.up)
            return false
        }
        // The chunks of a replaced part are freed, and only the rows of the parts show that.
        let needsRows = pass.isTruncated || pass.underReplicated.contains { $0.chunk.partNumber > 0 }
        progress.underReplicated = needsRows ? nil : pass.underReplicated
        progress.skipped = pass.skipped
        if let key = pass.skipped {
            self.log.recordObstacle(joint, up: pass.up, record: self.metadata.records.name(of: key))
            return false
        }
        var mayGiveUp = pass.lost.isEmpty
        // A chunk that no index had may be on a disk that was being scanned during the pass.
        if !mayGiveUp, let epoch, await self.metadata.nodesUp().isSuperset(of: up) {
            mayGiveUp = await self.epochWithoutScans() == epoch
        }
        guard pass.isOverdue ? pass.scarce == 0 && mayGiveUp : pass.underReplicated.isEmpty else {
            self.log.recordObstacle(joint, up: pass.up, missing: pass.underReplicated.count, lost: pass.lost.count)
            return false
        }
        self.repair.recordLost(pass.lost.count)
        self.log.recordLost(pass.lost)
        return true
    }

    /// A number that grows with the end of each scan of a disk; nil while one is in progress.
    private func epochWithoutScans() async -> UInt64? {
        guard await self.repair.redundancy.check()?.isScanning == false else { return nil }
        return self.chunks.placementEpoch
    }

    /// Migrates the chunks of all parts of open uploads and of all manifests.
    ///
    /// Parts come first: an upload that is completed meanwhile is met among the manifests.
    ///
    /// - Returns: false if the responding nodes do not have all rows.
    private func migrateAll(_ pass: inout ContentPass) async -> Bool {
        for subject in [ScanRequest.Subject.partRows, .manifests] {
            var rows = MergedRows(
                self.metadata.caller,
                pass.joint.members.filter { pass.up.contains($0) },
                subject,
                under: pass.joint.epoch,
                timeout: self.metadata.settings.registerTimeout
            )
            while let found = await rows.next() {
                guard !Task.isCancelled, await self.migrateChunks(of: found, &pass) else { return false }
            }
            guard pass.joint.hasAllRows(rows.complete) else { return false }
        }
        await self.migrateBatch(&pass)
        return true
    }

    /// Migrates chunks that were under-replicated at the end of the last pass.
    private func migrateAgain(_ chunks: [UnderReplicatedChunk], into pass: inout ContentPass) async -> Bool {
        for chunk in chunks {
            guard !Task.isCancelled, self.metadata.layouts.epoch == pass.joint.epoch else { return false }
            if let stripe = chunk.stripe {
                await self.migrate(stripe, into: &pass)
            } else {
                await self.migrate(chunk.chunk, as: chunk.storageClass, into: &pass)
            }
        }
        await self.migrateBatch(&pass)
        return true
    }

    // MARK: - Chunks of a row

    /// Migrates the chunks that a manifest or a part lists, given the rows of some replicas.
    ///
    /// - Returns: false if the rows do not tell what is chosen, and no majority responds.
    private func migrateChunks(of rows: [ScannedRow], _ pass: inout ContentPass) async -> Bool {
        guard let key = rows.first?.key else { return true }
        var bodies: [[UInt8]] = []
        for case .live(let body) in rows.map(\.content) where !bodies.contains(body) {
            bodies.append(body)
        }
        // The damaged row may have been the only one with the chosen value.
        if rows.contains(where: { $0.content == .corrupt }) {
            guard let state = await self.read(key) else {
                pass.skipped = key
                return true
            }
            if let body = state.body { bodies.append(body) }
        }

        switch key {
        case .manifest(let manifest):
            pass.position = manifest.partition
            let records = bodies.compactMap { try? ManifestRecord(decoding: $0) }
            // A deletion may not be chosen: one replica with a sealed manifest is enough.
            guard let record = records.first(where: { $0.state == .sealed }) else {
                return records.count == bodies.count
                    ? true : await self.migrateStoredChunks(of: manifest, listedBy: key, &pass)
            }
            let isShort = RepairBatch.isShort(record)
            await self.migrate(record.ownRuns(of: manifest), as: record.storageClass, isShort: isShort, into: &pass)
        case .part:
            // Chunks that only an attempt before the chosen one lists may have been deleted.
            if bodies.count > 1 {
                let chosen = await self.logger.attempt("read \(key)") {
                    try await self.metadata.completed(key)
                }
                if let chosen { bodies = chosen.body.map { [$0] } ?? [] }
            }
            for body in bodies {
                guard let part = try? PartRecord(decoding: body) else {
                    return await self.migrateStoredChunks(ofPart: key, &pass)
                }
                guard await self.migrateChunks(of: part, &pass) else { return false }
            }
        case .object, .upload, .deadLetter, .bucket, .layout, .accessKeys, .quotas, .jobs, .signOuts, .clusterKeys,
            .servers:
            break
        }
        return true
    }

    /// Migrates all chunks of the upload of a part whose record cannot be decoded.
    private func migrateStoredChunks(ofPart key: RegisterKey, _ pass: inout ContentPass) async -> Bool {
        guard case .part(let bucket, let object, let id, _) = key,
            let state = await self.read(.upload(bucket, object, id))
        else { return false }
        guard let body = state.body else { return true }
        guard let manifest = (try? UploadRecord(decoding: body))?.upload.manifest else {
            pass.skipped = .upload(bucket, object, id)
            return true
        }
        return await self.migrateStoredChunks(of: manifest, listedBy: key, &pass)
    }

    /// Migrates the chunks that the nodes have of a manifest, if their list cannot be decoded.
    ///
    /// Only the list says how many chunks a stripe has, so coded content makes the change wait.
    ///
    /// - Returns: false if too few nodes respond.
    private func migrateStoredChunks(
        of manifest: ManifestID,
        listedBy key: RegisterKey,
        _ pass: inout ContentPass
    ) async -> Bool {
        self.local.suspects.insert(key)
        // Otherwise a chunk could be on nodes that are down only, and nothing would show its loss.
        let down = pass.joint.members.count { !pass.up.contains($0) }
        guard down < StorageClass.standard.writeQuorum else { return false }
        let first = ChunkName(manifest: manifest, part: 0, attempt: 0, index: 0)
        var names: Set<ChunkName> = []
        for node in pass.joint.members where pass.up.contains(node) {
            var after: ChunkName? = first
            while let last = after {
                let page = await self.logger.attempt("list the chunks of \(manifest) on \(node.short)") {
                    try await self.metadata.caller.chunkNames(
                        after: last,
                        on: node,
                        within: self.chunks.settings.chunkTimeout
                    )
                }
                guard let page else { return false }
                names.formUnion(page.filter { $0.manifest == manifest })
                after = page.last?.manifest == manifest ? page.last : nil
            }
            // The list begins after the lowest name.
            if await self.hasIntactCopy(of: first, node) == true { names.insert(first) }
        }
        if names.contains(where: { $0.coded != nil }) { pass.skipped = key }
        for chunk in names.sorted() where chunk.coded == nil {
            await self.migrate(chunk, as: .standard, into: &pass)
        }
        return true
    }

    /// Migrates the chunks of a part, unless its upload is completed or closed.
    ///
    /// After a completion that was refused the upload is open and its manifest sealed; parts that it did not list stay
    /// until the upload is closed.
    private func migrateChunks(of part: PartRecord, _ pass: inout ContentPass) async -> Bool {
        if pass.upload?.manifest != part.manifest {
            guard let state = await self.read(.manifest(part.manifest)) else { return false }
            let record = state.body.flatMap { try? ManifestRecord(decoding: $0) }
            let isOpen = record.map { $0.state != .deleted && !$0.isFinal } ?? false
            pass.upload = (part.manifest, isOpen ? record?.storageClass : nil)
        }
        guard let storageClass = pass.upload?.storageClass else { return true }
        await self.migrate(part.segments.filter { $0.manifest == part.manifest }, as: storageClass, into: &pass)
        return true
    }

    private func read(_ key: RegisterKey) async -> RegisterState? {
        await self.logger.attempt("read \(key)") { try await self.metadata.read(key) }
    }

    // MARK: - Batches

    /// Migrates the own runs of a manifest or a part, with the parity of coded ones.
    private func migrate(
        _ runs: [SegmentRun],
        as storageClass: StorageClass,
        isShort: Bool = false,
        into pass: inout ContentPass
    ) async {
        for chunk in runs.replicatedChunks {
            await self.migrate(chunk, as: storageClass, isShort: isShort, into: &pass)
        }
        for stripe in runs.stripes { await self.migrate(stripe, into: &pass) }
    }

    private func migrate(_ stripe: SizedStripe, into pass: inout ContentPass) async {
        #if INJECTED_BUGS
        if self.chunks.settings.injects(.stripesNotMigrated) { return }
        #endif
        guard let locations = pass.joint.locations(of: stripe.stripe) else { return }
        pass.batch.add(stripe, at: locations)
        if pass.batch.isFull { await self.migrateBatch(&pass) }
    }

    private func migrate(
        _ chunk: ChunkName,
        as storageClass: StorageClass,
        isShort: Bool = false,
        into pass: inout ContentPass
    ) async {
        pass.batch.add(
            chunk,
            as: storageClass,
            isShort: isShort,
            pass.joint.primaryReplicas(of: chunk, as: storageClass)
        )
        if pass.batch.isFull { await self.migrateBatch(&pass) }
    }

    private func migrateBatch(_ pass: inout ContentPass) async {
        var summary = RepairSummary()
        pass.batch.verifiesCopies = pass.verifiesCopies
        let missing = await self.repair.repair(pass.batch, up: pass.up, into: &summary)
        self.repair.recordMigration(summary)
        self.log.recordContent(summary, upTo: pass.position, of: pass.joint)
        pass.batch = RepairBatch()
        for chunk in missing {
            if pass.underReplicated.count < ContentProgress.chunksMax {
                pass.underReplicated.append(chunk)
            } else {
                pass.isTruncated = true
            }
            guard pass.isOverdue else { continue }
            switch await self.redundancy(of: chunk, by: pass.joint) {
            case .enough, .notNeeded: break
            case .scarce: pass.scarce += 1
            case .lost: pass.lost.append(chunk.chunk)
            }
        }
    }

    // MARK: - Under-replicated chunks

    private enum Redundancy {
        /// As many remaining nodes have the chunk as acknowledge a write.
        case enough
        /// Some node has it, or cannot tell yet.
        case scarce
        /// No responding node has an intact copy.
        case lost
        /// Its manifest is deleted.
        case notNeeded
    }

    /// Has handoff nodes store a chunk, as a write does, if too few primary replicas have it.
    private func redundancy(of underReplicated: UnderReplicatedChunk, by joint: Layout) async -> Redundancy {
        if let stripe = underReplicated.stripe {
            return await self.redundancy(of: stripe, by: joint)
        }
        let chunk = underReplicated.chunk
        let remaining = joint.preferenceList(of: chunk.partition)
        let writeQuorum = underReplicated.storageClass.writeQuorum
        if underReplicated.replicas >= min(writeQuorum, remaining.count) { return .enough }
        let sources = joint.searchList(of: chunk)
        let request = PullRequest(source: chunk, target: chunk, sources: sources)
        let stored = await self.logger.attempt("store \(chunk) on handoff nodes") {
            try await self.chunks.store(chunk, as: underReplicated.storageClass, .pullChunk(request))
        }
        guard await self.repair.isLive(chunk.manifest, afterCopiesTo: remaining) else { return .notNeeded }
        if stored != nil { return .enough }
        for node in sources where await self.hasIntactCopy(of: chunk, node) != false {
            return .scarce
        }
        return .lost
    }

    /// Has handoff nodes store chunks until the stripe survives the loss of a node (rule E17).
    private func redundancy(of sized: SizedStripe, by joint: Layout) async -> Redundancy {
        let stored: Void? = await self.logger.attempt("store \(sized.stripe) on handoff nodes") {
            try await self.chunks.ensureStored(sized)
        }
        let remaining = joint.preferenceList(of: sized.stripe)
        guard await self.repair.isLive(sized.stripe.first.manifest, afterCopiesTo: remaining) else { return .notNeeded }
        if stored != nil { return .enough }
        var intact = 0
        for (place, nodes) in await self.repair.holders(of: sized).sorted(by: {
            $0.key < $1.key
        }) {
            for node in nodes where await self.hasIntactCopy(of: sized.stripe.chunk(at: place), node) != false {
                intact += 1
                break
            }
        }
        return intact >= sized.dataChunks ? .scarce : .lost
    }

    /// - Returns: nil if the node cannot tell, because a disk hangs or is being scanned.
    private func hasIntactCopy(of chunk: ChunkName, _ node: NodeID) async -> Bool? {
        do throws(PeerCallError) {
            _ = try await self.metadata.caller.readChunk(chunk, on: node, within: self.chunks.settings.chunkTimeout)
            return true
        } catch {
            guard case .failure(let failure) = error, failure.code.leavesDoubt else { return false }
            return nil
        }
    }
}

extension Layout {
    /// Whether the nodes together have every chosen row: a majority of each old or new replica set.
    fileprivate func hasAllRows(_ nodes: Set<NodeID>) -> Bool {
        PartitionID.all.allSatisfy { partition in
            self.quorumSets(of: partition).contains { set in
                set.count { nodes.contains($0) } > set.count / 2
            }
        }
    }
}
