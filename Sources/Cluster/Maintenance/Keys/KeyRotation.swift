import Content
import Encryption
import Logging
import Manifests
import MetadataClient
import Metrics
import ObjectStore
import PeerProtocol
import Placement
import Register
import Runtime
import StoreModel

/// Rewraps content keys and secrets with the current version of their cluster key.
///
/// Each node reads all its own rows, so that an old version is retired only after every member has found that nothing
/// needs it. Source: docs/protocol/encryption.md, "Cluster keys".
struct KeyRotation: MaintenancePart {
    private static let interval = Duration.seconds(1)
    /// Versions of one key that are read at a time.
    private static let versionsPerRead = 250

    let context: MaintenanceContext
    private let rewrapped = Counter(label: "encryption_keys_rewrapped_total")

    private let antiEntropy: AntiEntropy

    init(_ context: MaintenanceContext, antiEntropy: AntiEntropy) {
        self.context = context
        self.antiEntropy = antiEntropy
    }

    private var keyring: Keyring { self.metadata.keyring }

    /// The jobs of a node that has cluster keys; none for any other.
    var workers: [any Worker] {
        self.keyring.keys.isEmpty ? [] : [Reporter(keyring: self.keyring), Rewrapper(rotation: self)]
    }

    /// Reports the node's keys, and learns which are active.
    private struct Reporter: Worker {
        let name = "report-keys"
        let retryPauseMax = KeyRotation.interval
        let keyring: Keyring

        func step() async throws -> NextStep {
            let isActive = try await !self.keyring.refresh().active.isEmpty
            return .after(isActive ? KeyRotation.interval : .milliseconds(200))
        }
    }

    private struct Rewrapper: Worker {
        let name = "rewrap-keys"
        let rotation: KeyRotation
        /// The active versions, since when this node has seen them, and what it has done for them.
        var active: [KeyVersion] = []
        var since: MonotonicInstant?
        var hasEncryptedSecrets = false
        var finished: UInt64?

        mutating func step() async throws -> NextStep {
            let metadata = self.rotation.metadata
            let pause = NextStep.after(KeyRotation.interval)
            let record = try await metadata.keyring.record()
            let now = metadata.environment.time.now
            if record.active != self.active {
                self.active = record.active
                self.since = now
                self.hasEncryptedSecrets = false
            }
            guard let since = self.since, let layout = metadata.layouts.layout else { return pause }
            // By then no write that has chosen an older version is in flight (rule KEY-3).
            let grace = Keyring.ageMax + metadata.settings.changeDeadline + self.rotation.settings.releaseGrace
            let isQuiet = now.elapsed(since: since) >= grace
            let name = record.rotation(under: layout.epoch)
            guard isQuiet, !layout.isJoint, let name, name != self.finished else {
                if !self.hasEncryptedSecrets { try await self.rotation.encryptSecrets() }
                self.hasEncryptedSecrets = isQuiet
                return pause
            }
            try await self.rotation.runPass(
                current: Set(record.active.compactMap { record.current(named: $0.name)?.id })
            )
            self.finished = name
            metadata.keyring.finish(rotation: name)
            self.rotation.logger.info("this node's objects need no old encryption key any more")
            return pause
        }
    }

    /// Decides and fetches all rows, and then rewraps them (rule KEY-3).
    ///
    /// A write that one replica has accepted could otherwise be chosen after its key is retired.
    ///
    /// - Throws: the first error, after all steps have run; the pass does not count then.
    private func runPass(current: Set<UInt64>) async throws {
        var failure: (any Error)?
        let compared = await self.antiEntropy.compare()
        do { try self.antiEntropy.check(compared) } catch { failure = error }
        do { try await self.encryptSecrets() } catch { failure = failure ?? error }
        do { try await self.rewrapAll(current: current) } catch { failure = failure ?? error }
        if let failure { throw failure }
    }

    /// Encrypts the secrets of access keys, issuers, remotes and webhooks that are in clear text or under an old
    /// version.
    private func encryptSecrets() async throws {
        guard let wrapper = try await self.keyring.defaultWrapper() else { return }
        func replacements<Holder: SecretHolder>(of holders: [Holder]) throws(ClusterError) -> [Holder: Holder] {
            var replacements: [Holder: Holder] = [:]
            for old in holders {
                let isDue = old.secrets.contains { secret in
                    secret.encrypted.map { $0.key.keyID != wrapper.id } ?? !secret.text.revealed.isEmpty
                }
                guard isDue else { continue }
                guard let clear = old.decrypted(with: self.keyring.keys) else { throw ClusterError(.keyUnavailable) }
                replacements[old] = clear.encrypted(by: wrapper, self.environment.random)
            }
            return replacements
        }
        let body = try await self.metadata.read(.accessKeys).body
        let record = try self.metadata.records.decoding(.accessKeys) { try AccessKeysRecord(body: body) }
        let keys = try replacements(of: record.keys)
        let issuers = try replacements(of: record.identities.issuers.sortedByName.map(\.value))
        if !keys.isEmpty || !issuers.isEmpty {
            _ = try await self.metadata.writer.change(
                .accessKeys,
                ReencryptAccessKeysChange(keys: keys, issuers: issuers)
            )
        }
        let servers = try await self.metadata.storedServers()
        let remotes = try replacements(of: servers.remotes.sortedByName.map(\.value))
        let webhooks = try replacements(of: servers.webhooks.sortedByName.map(\.value))
        guard !remotes.isEmpty || !webhooks.isEmpty else { return }
        let change = ServersChange { record in
            record.remotes = record.remotes.mapValues { remotes[$0] ?? $0 }
            record.webhooks = record.webhooks.mapValues { webhooks[$0] ?? $0 }
        }
        try await self.metadata.writer.change(.servers, change).outcome.get()
    }

    /// One pass over the node's uploads and objects; `current` has the ids that need no change.
    ///
    /// - Throws: the last error, after all other rows have had their turn.
    private func rewrapAll(current: Set<UInt64>) async throws {
        let (buckets, skipped) = try await self.metadata.listing().readableBuckets()
        var failure: (any Error)? = skipped
        for (name, bucket) in buckets {
            let subjects: [ScanRequest.Subject] = [
                .uploads(bucket.id, prefix: [], delimiter: nil), .versions(bucket.id, prefix: [], delimiter: nil),
                // Last, since a version that is overwritten meanwhile becomes a revision.
                .revised(bucket.id),
            ]
            for subject in subjects {
                for try await page in self.local.pages(of: subject, pageRows: self.settings.lifecycleRows) {
                    let due = page.rows.filter {
                        Self.mayNeedOldKey($0, of: subject, current: current)
                    }
                    do {
                        try await self.rewrap(due.map(\.key), in: name, id: bucket.id)
                    } catch { failure = error }
                    if page.next != nil { await self.environment.time.sleep(for: self.settings.lifecyclePause) }
                }
            }
        }
        if let failure { throw failure }
    }

    private static func mayNeedOldKey(_ row: ScannedRow, of subject: ScanRequest.Subject, current: Set<UInt64>) -> Bool
    {
        func isOld(_ version: Version) -> Bool {
            version.encryption.map { $0.key.kind != .customer && !current.contains($0.key.keyID) } ?? false
        }
        guard case .object = row.key, case .live(let body) = row.content else {
            return row.content != .deleted
        }
        if case .revised = subject {
            return (try? [Revision](decoding: body))?.map(\.version).contains(where: isOld) ?? true
        }
        return (try? VersionList(decoding: body)).map {
            $0.hasArchive || $0.versions.contains(where: isOld)
        } ?? true
    }

    private func rewrap(_ keys: [RegisterKey], in name: BucketName, id: BucketID) async throws {
        guard !keys.isEmpty else { return }
        let bucket: BucketRecord
        do throws(ClusterError) { bucket = try await self.metadata.bucketRecord(name) } catch {
            guard error.code == .bucketNotFound else { throw error }
            return
        }
        guard bucket.id == id else { return }
        let outcomes = await self.metadata.inBatches(keys) { key in
            await outcome { () throws(ClusterError) in
                switch key {
                case .object(_, let object):
                    try await self.rewrapVersions(of: ObjectLocation(name: ObjectName(name, object), bucket: bucket))
                case .upload(_, let object, let upload):
                    try await self.rewrap(upload, of: ObjectLocation(name: ObjectName(name, object), bucket: bucket))
                default: break
                }
            }
        }
        guard outcomes.count == keys.count else { throw ClusterError(.cancelled) }
        for case (let key, .failure(let error)) in outcomes {
            throw self.metadata.records.failure(at: key, error)
        }
    }

    private func rewrap(_ id: UploadID, of target: ObjectLocation) async throws(ClusterError) {
        guard let old = try await self.metadata.uploads.find(id, of: target)?.key else { return }
        let new = try await self.keyring.renewed(old)
        guard new != old else { return }
        _ = try await self.metadata.change(target.upload(id), UploadRegisterChange.rewrap(new), WriteTerms())
        self.rewrapped.increment()
    }

    /// Rewraps all versions of a key, archived ones included, newest first.
    private func rewrapVersions(of target: ObjectLocation) async throws(ClusterError) {
        var marker: VersionMarker?
        repeat {
            let versions = try await self.manifests.archive.read(target) { record, pages in
                #if INJECTED_BUGS
                if self.settings.injects(.rotationSkipsPages) { return record.versions }
                #endif
                return pages.versions(of: record, after: marker, limit: Self.versionsPerRead)
            }
            for version in versions { try await self.rewrap(version, at: target) }
            let last = versions.count == Self.versionsPerRead ? versions.last : nil
            marker = last.map { VersionMarker($0.name, modified: $0.modified) }
        } while marker != nil
        try await self.rewrapRevisions(of: target)
    }

    /// Rewraps the versions that snapshots keep; they show the same objects afterwards.
    private func rewrapRevisions(of target: ObjectLocation) async throws(ClusterError) {
        var replacements: [WrappedKey: WrappedKey] = [:]
        for revision in try await self.metadata.record(target).revisions {
            guard let old = revision.version.encryption?.key else { continue }
            let new = try await self.keyring.renewed(old)
            if new != old { replacements[old] = new }
        }
        guard !replacements.isEmpty else { return }
        try await self.metadata.changeDespiteFence(
            target.key,
            change: RewrapRevisionsChange(replacements),
            generation: target.bucket.generation
        )
        self.rewrapped.increment(by: replacements.count)
    }

    private func rewrap(_ version: Version, at target: ObjectLocation) async throws(ClusterError) {
        guard let old = version.encryption?.key else { return }
        let new = try await self.keyring.renewed(old)
        guard new != old else { return }
        let change = EditChange(version.name, .key(new), ifStill: version.id)
        let terms = WriteTerms(ignoresFreeze: true, keepsImportState: true)
        let outcome = try await self.metadata.makingRoom(at: target) { () throws(ClusterError) in
            try await self.manifests.archive.change(target, terms) { _ in change }
        } refusal: {
            $0 == .full ? .tooManyVersions : nil
        }
        guard outcome != .full else { throw ClusterError(.tooManyVersions) }
        self.rewrapped.increment()
    }
}
