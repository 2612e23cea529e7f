import Content
import Logging
import Manifests
import MetadataClient
import ObjectStore
import PeerProtocol
import Register
package import Runtime
import StoreModel
import Synchronization

/// Garbage collector: deletes what committed changes have dropped, and erases tombstones.
///
/// Problem: content is shared between versions, and a change of one key cannot also change a manifest. Idea: the change
/// that drops a version lists its reference as garbage in the same record. The collector releases it later, and the
/// last release deletes the manifest.
///
///     garbage in a record ─► reference released ─► manifest deleted ─► chunks deleted
///                                                                            │
///                                                 row erased ◄─ tombstone ◄──┘
///
/// Invariant: the collector releases a reference only if a chosen record lists it as garbage (rule R4).
///
/// Source: docs/protocol/content.md, "Garbage collection".
package final class GarbageCollector: MaintenancePart {
    /// Additional delay of each further replica of a register, which works only if the ones before it do not.
    private static let turnDelay = Duration.seconds(20)
    /// A key keeps only this many of its newest entries for ``releaseGrace``; older ones are released at once.
    private static let keyGarbageMax = 100
    /// How long a full garbage list is left to the coordinator that has filled it.
    private static let writerTurn = Duration.seconds(2)
    /// A backlog waits for such a coordinator in steps of this length, ``yieldsMax`` for each page.
    private static let yieldStep = Duration.milliseconds(50)
    private static let yieldsMax = 20
    /// References of one key that are released at the same time: they share syncs.
    static let parallelReleases = 200

    let context: MaintenanceContext
    private let orphans: OrphanSearch
    private let antiEntropy: AntiEntropy
    private let uploads: UploadCleaner
    /// Where the next search for expired tombstones continues.
    let tombstonePosition = ScanPosition()
    private let flights = SingleFlight<RegisterKey>()
    /// The last key that a pass has found with more than ``keyGarbageMax`` entries.
    private let crowdedKey = Mutex<RegisterKey?>(nil)
    private let garbagePosition = ScanPosition()
    /// A failure in the present round over all rows with garbage, and one in the round before.
    private let failures = Mutex<(present: WorkFailure?, previous: WorkFailure?)>((nil, nil))
    private let passLog = PassLog<GarbageSummary>()

    init(_ context: MaintenanceContext, orphans: OrphanSearch, antiEntropy: AntiEntropy) {
        self.context = context
        self.orphans = orphans
        self.antiEntropy = antiEntropy
        self.uploads = orphans.uploads
    }

    /// One pass over the local rows with garbage, over expired tombstones, and over damaged rows.
    ///
    /// The first replica of a row collects its garbage; the others follow after ``turnDelay`` each. Repeating it is
    /// harmless.
    package func collect() async -> GarbageSummary {
        var summary = GarbageSummary()
        await self.collectRows(into: &summary)
        self.instruments.recordWaiting(
            rows: summary.postponed,
            seconds: summary.oldestDropped.map { oldest in
                let now = self.environment.time.wallMicroseconds
                return Double(now.elapsed(since: oldest)) / 1_000_000
            } ?? 0
        )
        await self.eraseTombstones(into: &summary)
        await self.antiEntropy.repairKnownDamage(into: &summary)
        self.instruments.record(summary)
        if let total = self.passLog.add(summary, at: self.environment.time.now) {
            self.logger.info(
                "garbage collected",
                metadata: [
                    "references.released": "\(total.released)",
                    "manifests.deleted": "\(total.manifestsDeleted)",
                    "tombstones.erased": "\(total.erased)",
                    "renames.finished": "\(total.renames)",
                ]
            )
        }
        return summary
    }

    private func collectRows(into summary: inout GarbageSummary) async {
        let rowsMax = self.settings.collectionRows
        var after = self.garbagePosition.value
        self.garbagePosition.move(to: nil)
        while summary.rows < rowsMax {
            let scan = ScanRequest(
                .garbage,
                after: after,
                limit: min(RequestBatcher.requestsMax, rowsMax - summary.rows)
            )
            guard let page = await self.ownRows(scan) else { break }
            summary.rows += page.rows.count
            await self.collect(page.rows.map(\.key), isBacklog: page.next != nil, into: &summary)
            guard let next = page.next else { break }
            after = next
            await self.yieldToWriter()
            // Garbage that has to wait must not keep the pass from reaching the other rows.
            if summary.rows >= rowsMax { self.garbagePosition.move(to: next) }
        }
    }

    /// Waits while a change waits for room in a garbage list: clients go before disk space.
    private func yieldToWriter() async {
        guard let key = self.crowdedKey.withLock({ $0 }) else { return }
        for _ in 0..<Self.yieldsMax {
            // A row that cannot be read delays nothing.
            guard case .row(_, let value)? = try? await self.local.register(key, .read),
                let record = try? ObjectRecord(value), self.isJustFilled(record)
            else { return }
            await self.environment.time.sleep(for: Self.yieldStep)
        }
    }

    /// Collects the garbage of several rows at the same time.
    ///
    /// In a backlog the replicas would all work on the same manifests, so each takes its own.
    private func collect(_ keys: [RegisterKey], isBacklog: Bool, into summary: inout GarbageSummary) async {
        let own = keys.filter { $0.bucket != nil || self.metadata.turn(of: $0) == 0 }
        let due = isBacklog && (!own.isEmpty || summary.manifestsDeleted > 0) ? own : keys
        assert(keys.count <= RequestBatcher.requestsMax, "A page of garbage fits into one batch.")
        summary.postponed += keys.count - due.count
        for (_, var one) in await self.metadata.inBatches(due, { await self.collect($0) }) {
            one.postponed += summary.postponed
            one.oldestDropped = [one.oldestDropped, summary.oldestDropped].compactMap { $0 }.min()
            summary.add(one)
        }
    }

    /// Releases the garbage of a key for a change that has found no room for more.
    func collectCrowded(_ key: RegisterKey, generation: UInt64) async {
        self.instruments.record(await self.collect(key, urgentIn: generation))
    }

    /// `generation` is that of the bucket if a change waits for the collection, otherwise nil.
    private func collect(_ key: RegisterKey, urgentIn generation: UInt64? = nil) async -> GarbageSummary {
        var summary = GarbageSummary()
        await self.flights.run(key) {
            await self.collect(key, urgentIn: generation, into: &summary)
        }
        return summary
    }

    private func collect(_ key: RegisterKey, urgentIn generation: UInt64?, into summary: inout GarbageSummary) async {
        do throws(ClusterError) {
            switch key {
            case .object: try await self.collectObject(key, urgentIn: generation, into: &summary)
            case .upload: try await self.collectUpload(key, into: &summary)
            case .manifest(let manifest):
                try await self.collectManifest(manifest, key: key, into: &summary)
            case .part: try await self.collectPart(key, into: &summary)
            case .deadLetter, .bucket, .layout, .accessKeys, .quotas, .jobs, .signOuts, .clusterKeys, .servers: return
            }
        } catch {
            self.logger.debug("garbage collection postponed", metadata: ["register": "\(key)", "error": "\(error)"])
            summary.postponed += 1
            if error.code != .busy {
                summary.failure = self.metadata.records.failure(at: key, error)
            }
        }
    }

    /// Whether this node processes something that was dropped at `dropped`, after `grace`.
    ///
    /// In microseconds of a wall clock. Only readers and the load depend on this.
    func isDue(_ dropped: UInt64, key: RegisterKey, after grace: Duration? = nil) -> Bool {
        let grace = grace ?? self.settings.releaseGrace
        let wait = grace + Self.turnDelay * self.metadata.turn(of: key)
        return dropped + wait.wholeMicroseconds <= self.environment.time.wallMicroseconds
    }

    private func updateOwnReplica(_ key: RegisterKey, state: RegisterState) async {
        _ = await self.logger.attempt("update \(key)") {
            try await self.metadata.updateOwnReplica(key, to: state)
        }
    }
}

// MARK: - Manifests

extension GarbageCollector {
    /// Deletes the chunks of a deleted manifest and leaves a tombstone.
    private func collectManifest(
        _ manifest: ManifestID,
        key: RegisterKey,
        into summary: inout GarbageSummary
    ) async throws(ClusterError) {
        // A ballot ahead of the clock is no time of creation; and the first replica may not have the row that says that
        // the manifest is deleted.
        let created = manifest.creationBallot.round
        guard
            self.metadata.turn(of: key) == 0 || self.isDue(created, key: key)
                || created > self.environment.time.wallMicroseconds
        else {
            summary.postponed += 1
            return
        }
        guard case .deleted(let borrows) = try await self.manifests.preventCreation(manifest) else {
            return await self.updateOwnReplica(key, state: try await self.metadata.read(key))
        }
        try await self.manifests.finishDeletion(of: manifest, borrows: borrows)
        summary.manifestsDeleted += 1
    }
}

// MARK: - Objects

extension GarbageCollector {
    /// Finishes a pending rename, releases what the object's record lists as garbage, and removes it from the record.
    private func collectObject(
        _ key: RegisterKey,
        urgentIn generation: UInt64?,
        into summary: inout GarbageSummary
    ) async throws(ClusterError) {
        // Only a chosen value is evidence (rule R4).
        let state = try await self.garbageState(of: key)
        let record = try self.metadata.records.decoding(key) { try ObjectRecord(state.value) }
        if let pending = record.pending {
            // Its coordinator finishes it, unless that has crashed.
            if self.isDue(record.modified.microseconds, key: key) {
                try await self.metadata.end(pending, at: key, generation: 0)
                summary.renames += 1
            } else {
                summary.postponed += 1
            }
        }
        if !record.garbage.isEmpty {
            try await self.releaseGarbage(of: record, key, urgentIn: generation, into: &summary)
        } else if record.pending == nil {
            await self.updateOwnReplica(key, state: state)
        }
    }

    /// The chosen state of an object's register, which lists its garbage.
    private func garbageState(of key: RegisterKey) async throws(ClusterError) -> RegisterState {
        #if INJECTED_BUGS
        if let state = await self.garbageFromOneReplica(key) { return state }
        #endif

        return try await self.metadata.completed(key)
    }

    private func releaseGarbage(
        of record: ObjectRecord,
        _ key: RegisterKey,
        urgentIn generation: UInt64?,
        into summary: inout GarbageSummary
    ) async throws(ClusterError) {
        /// Quick overwrites drive the ballots of a key ahead of the clock, second by second.
        func dropped(_ garbage: Garbage) -> UInt64 {
            min(garbage.fence.round, record.modified.microseconds)
        }
        summary.oldestDropped = record.garbage.map(dropped).min()
        if record.garbage.count > Self.keyGarbageMax { self.crowdedKey.withLock { $0 = key } }
        let isCrowded =
            record.garbage.count > Self.keyGarbageMax
            && (generation != nil || self.metadata.turn(of: key) == 0 && !self.isJustFilled(record))
        let surplus = record.garbage.dropLast(isCrowded ? Self.keyGarbageMax : record.garbage.count)
        let due = surplus + record.garbage.dropFirst(surplus.count).filter { self.isDue(dropped($0), key: key) }
        guard !due.isEmpty else {
            summary.postponed += 1
            return
        }
        let outcomes = await self.environment.background.map(Array(due), width: Self.parallelReleases) { garbage in
            await outcome { () throws(ClusterError) in
                try await self.collect(garbage, of: key, leavingChunks: isCrowded)
            }
        }
        let released = zip(due, outcomes).compactMap { if case .success? = $1 { $0 } else { nil } } as [Garbage]
        assert(released.allSatisfy(record.garbage.contains), "Only garbage of the record is released.")
        summary.released += released.count
        try await self.metadata.changeDespiteFence(
            key,
            change: RemoveGarbageChange(released),
            generation: generation ?? 0
        )
        try outcomes.values()
        if due.count == record.garbage.count { summary.oldestDropped = nil }
    }

    /// Whether a change has just filled the garbage list; its coordinator then releases the list.
    private func isJustFilled(_ record: ObjectRecord) -> Bool {
        let now = self.environment.time.wallMicroseconds
        return record.garbage.count >= Limit.garbage
            && now.elapsed(since: record.modified.microseconds) < Self.writerTurn.wholeMicroseconds
    }

    private func collect(_ garbage: Garbage, of key: RegisterKey, leavingChunks: Bool) async throws(ClusterError) {
        if let upload = garbage.entry.upload {
            // The garbage is then in the upload's register (rule U4).
            return try await self.metadata.uploads.close(upload, of: key, generation: 0)
        }
        try await self.release(garbage, of: key, leavingChunks: leavingChunks)
    }

    /// Releases the reference of a closed upload, and removes its parts and its record.
    private func collectUpload(_ key: RegisterKey, into summary: inout GarbageSummary) async throws(ClusterError) {
        let state = try await self.metadata.completed(key)
        guard case .upload(let bucket, let object, let id) = key,
            let record = try self.metadata.records.decoding(key, { try UploadRecord(state.value) }),
            case .closed(let fence, let time) = record.state
        else { return await self.updateOwnReplica(key, state: state) }
        guard self.isDue(time.microseconds, key: key) else {
            summary.postponed += 1
            summary.oldestDropped = time.microseconds
            return
        }
        let manifest = record.upload.manifest
        try await self.release(
            Garbage(entry: .upload(id), manifest: manifest, fence: fence),
            of: key,
            leavingChunks: false
        )
        try await self.uploads.clear(id, of: manifest, key: .object(bucket, object))
        try await self.metadata.changeDespiteFence(key, change: UploadRegisterChange.remove, generation: 0)
        summary.released += 1
    }

    /// Frees the chunks of earlier uploads of a part.
    private func collectPart(_ key: RegisterKey, into summary: inout GarbageSummary) async throws(ClusterError) {
        let state = try await self.metadata.completed(key)
        guard let part = try self.metadata.records.decoding(key, { try state.body.map(PartRecord.init(decoding:)) }),
            !part.replaced.isEmpty
        else { return await self.updateOwnReplica(key, state: state) }
        guard self.isDue(part.modified.microseconds, key: key) else {
            summary.postponed += 1
            return
        }
        try await self.uploads.freeReplaced(of: part, at: key)
    }

    /// Releases the reference of a dropped version or upload.
    private func release(_ garbage: Garbage, of key: RegisterKey, leavingChunks: Bool) async throws(ClusterError) {
        let owner = garbage.entry.owner(in: key)
        assert(key.bucket != nil, "Only objects and uploads have garbage with references.")
        let ceiling = try await self.manifests.release(
            garbage.manifest,
            owner,
            fence: garbage.fence,
            leavesChunks: leavingChunks
        )
        guard let ceiling else { return }
        // A late retry of the operation has raised the reference's ceiling above the ballot of its version. The orphan
        // search skips confirmed references, so this is the last chance.
        try await self.orphans.releaseIfOrphaned(
            Reference(owner: owner, ceiling: ceiling, confirmed: true),
            of: garbage.manifest,
            sparingInFlight: false
        )
    }
}

extension GarbageCollector: Worker {
    package var name: String { "collect-garbage" }
    package var firstPause: Duration { self.settings.collectionInterval }

    /// Runs one pass; the next one follows at once if this one has left a backlog.
    package func step() async -> NextStep {
        let summary = await self.collect()
        let isBehind = summary.isBehind(rowsMax: self.settings.collectionRows)
        // A round may take several passes, of which only one meets the row that fails.
        let failure = self.failures.withLock { failures in
            failures.present = failures.present ?? summary.failure
            if self.garbagePosition.value == nil { failures = (nil, failures.present) }
            return failures.present ?? failures.previous
        }
        return NextStep(after: isBehind ? .zero : self.settings.collectionInterval, failure: failure)
    }
}
