import Content
package import Coordinator
import Membership
import MetadataClient
import ObjectStore
import Placement
import Runtime
import StoreModel
import Synchronization
import Wire

/// Disaster recovery: writes what is left of a cluster into a new one.
///
/// Versions keep their ids, times and ETags, and copies by reference share their content again. All is written by the
/// rules of puts and copies, so the new cluster is consistent whatever the directories contradict. Idempotent: a
/// repeated run continues an interrupted one.
package final class ClusterRecovery: SalvageTarget {
    /// Attempts of a step that fails because nodes are slow or down, a second apart.
    private static let attemptsMax = 60
    private static let transient: [ClusterError.Code] = [
        .busy, .quorumUnavailable, .outcomeUnknown, .notReady, .tooManyVersions, .olderRelease, .keyUnavailable,
    ]

    /// Settings that act on a bucket, and so wait until it is complete.
    private static let lastDocuments: [BucketDocument.Kind] = [
        .pointTarget, .acceptedSource, .lifecycle, .snapshotSchedule, .replication,
    ]

    /// Equal for versions with the same chunks.
    private struct ContentName: Hashable {
        let first: SegmentRun
        let digest: UInt64
        let storageClass: StorageClass
        /// Ranges of one encrypted source can have equal chunks and other extents.
        let extents: UInt64
    }

    private let coordinator: Coordinator
    /// The first restored version of each shared content; beyond the bound content is stored again.
    private let shared = Mutex(BoundedCache<ContentName, AsyncPromise<Version?>>(countMax: 500_000))

    /// What old chunks have become, for versions that share only some chunks; bounded like ``shared``, at about 1 TiB.
    private let copies = Mutex(BoundedCache<ChunkName, RestoredChunks.Copy>(countMax: 1 << 20))
    /// Such versions are restored one at a time, so that each finds the chunks of the others.
    private let sharingChunks = AsyncMutex()
    /// Keys that found no room, perhaps only because of a larger one; nil once they are repeated.
    private let postponed = Mutex<[SalvagedKey]?>([])
    private static let postponedMax = 10_000

    package let keepsCustomerKeys = true

    package init(into coordinator: Coordinator) {
        self.coordinator = coordinator
    }

    /// Restores buckets, their settings, keys and quotas, then versions, and last the lifecycle rules, which must not
    /// act on incomplete keys.
    ///
    /// A version that the cluster refuses is reported as a loss.
    ///
    /// - Throws: `bucketAlreadyOwned` if the cluster has another bucket with one of the names.
    @discardableResult
    package func run(
        _ salvage: Salvage,
        report: (SalvageSummary, [SalvageLoss]) -> Void = { _, _ in }
    ) async throws -> SalvageSummary {
        let coordinator = self.coordinator
        try await self.restoreCodes(of: salvage.layout)
        for (name, record) in salvage.buckets {
            try await self.retrying { try await coordinator.restoreBucket(name, record: record) }
        }
        try await self.restoreDocuments(
            [.publication] + BucketDocument.Kind.restored.filter { !Self.lastDocuments.contains($0) },
            salvage: salvage
        )
        try await self.retrying { try await self.restore(salvage.accessKeys) }
        try await self.retrying { try await self.restore(salvage.servers) }
        for quota in salvage.quotas {
            _ = try await self.retrying { try await coordinator.metadata.set(quota) }
        }
        var summary = try await salvage.run(
            into: self,
            background: coordinator.metadata.environment.background,
            report: report
        )
        try await self.storePostponed(from: salvage) { losses in
            summary.losses += losses.count
            report(summary, losses)
        }
        try await self.restoreDocuments(Self.lastDocuments, salvage: salvage)
        return summary
    }

    /// Adds the missing keys and identities in one change, so that no key lacks its restrictions.
    private func restore(_ found: AccessKeysRecord) async throws {
        var keys: [AccessKey] = []
        for key in found.keys { keys.append(try await self.coordinator.protected(key)) }
        var identities = found.identities
        for (name, issuer) in identities.issuers.sortedByName {
            identities.issuers[name] = try await self.coordinator.protected(issuer)
        }
        try await self.coordinator.changeAccessKeys { [keys, identities] record in
            record.imports.merge(found.imports) { present, _ in present }
            let present = Set(record.keys.map(\.id))
            record.keys += keys.filter { !present.contains($0.id) }
            record.identities.policies.merge(identities.policies) { present, _ in present }
            record.identities.users.merge(identities.users) { present, _ in present }
            record.identities.groups.merge(identities.groups) { present, _ in present }
            record.identities.issuers.merge(identities.issuers) { present, _ in present }
            record.identities.roles.merge(identities.roles) { present, _ in present }
        }
    }

    /// Adds the missing remotes and webhooks.
    private func restore(_ found: ServersRecord) async throws {
        guard found != ServersRecord() else { return }
        if !found.domains.isEmpty { try await self.coordinator.operations.buckets.checkFormat(.third) }
        let stored = try await self.coordinator.protected(found)
        try await self.coordinator.changeServers { record in
            record.remotes.merge(stored.remotes) { present, _ in present }
            record.webhooks.merge(stored.webhooks) { present, _ in present }
            let missing = stored.domains.filter { found in !record.domains.contains { $0.name == found.name } }
            record.domains += missing.prefix(SiteDomain.countMax - record.domains.count)
            record.domains.sort { $0.name < $1.name }
        }
    }

    /// Enables the codes of the old cluster, so that the content takes no more space (rule E38).
    ///
    /// A new cluster with too few nodes for a code stores replicas.
    private func restoreCodes(of old: LayoutRecord?) async throws {
        let nodes = self.coordinator.layout?.nodes.count { $0.capacityBytes > 0 } ?? 0
        for code in (old?.codes ?? []).map(\.code) where nodes >= code.nodesMin {
            let isDefault = old?.defaultCode == code || self.coordinator.layout?.defaultCode == code
            _ = try await self.retrying {
                try await self.coordinator.membership.changeLayout(.enable(code, isDefault: isDefault))
            }
        }
    }

    private func restoreDocuments(_ kinds: [BucketDocument.Kind], salvage: Salvage) async throws {
        for (name, record) in salvage.buckets {
            var settings = record.settings
            settings.pauseReplication(at: self.coordinator.metadata.ballots.now())
            // Without it the site would serve the present objects, which are drafts.
            settings.publication = .lost
            for kind in kinds where record.settings[kind] != nil {
                // The move has ended with its cluster, so the bucket may be incomplete.
                if kind == .lifecycle, record.settings.isImporting { continue }
                // The points are not restored, so a promotion cannot need one any more.
                settings.pointTarget?.promotion?.point = nil
                try await self.retrying {
                    try await self.coordinator.set(.document(kind, settings[kind]), of: name)
                }
            }
        }
    }

    /// Tries the keys that found no room again, one at a time and the smallest first.
    private func storePostponed(from salvage: Salvage, report: ([SalvageLoss]) -> Void) async throws {
        let keys = self.postponed.withLock { $0.take() ?? [] }
        // The chunks of the failed attempts are deleted in the background.
        var secondsLeft = Self.attemptsMax
        for key in keys.sorted(by: { ($0.bytes, "\($0.name)") < ($1.bytes, "\($1.name)") }) {
            repeat {
                guard secondsLeft > 0 else { break }
                secondsLeft -= 1
                await self.coordinator.metadata.environment.time.sleep(for: .seconds(1))
            } while (try? self.coordinator.metadata.checkRoom(in: .system)) == nil
            report(try await self.store(key, from: salvage))
        }
    }

    package func store(_ key: SalvagedKey, from salvage: Salvage) async throws -> [SalvageLoss] {
        if !salvage.buckets.contains(where: { $0.record.id == key.bucket }) {
            let record = BucketRecord(
                state: .active,
                id: key.bucket,
                generation: 1,
                created: self.coordinator.metadata.ballots.now(),
                settings: BucketSettings(privateTo: "", versioning: .enabled)
            )
            try await self.retrying {
                try await self.coordinator.restoreBucket(key.name.bucket.name, record: record)
            }
        }
        var losses: [SalvageLoss] = []
        func note(_ reason: SalvageLoss.Reason) {
            let loss = SalvageLoss(key.name, reason)
            if !losses.contains(loss) { losses.append(loss) }
        }
        try await self.retrying {
            var newest = try await self.coordinator.newestVersion(of: key.name)
            var rest = key.versions[...]
            if let newest {
                guard let index = rest.lastIndex(where: { $0.version.id == newest.id }) else {
                    return note(.overwritten)
                }
                try await self.remember(newest, as: rest[index])
                // An earlier run may have found their chunks damaged.
                for old in rest[..<index].map(\.version.name)
                where try await !self.coordinator.hasVersion(old, of: key.name) {
                    note(.content(old))
                }
                rest = rest[(index + 1)...]
            }
            for version in rest {
                do {
                    newest = try await self.restore(version, of: key.name, after: newest?.id, salvage)
                } catch let error as ClusterError where error.cause is MissingContent {
                    note(.content(version.version.name))
                } catch let error as ClusterError where !Self.transient.contains(error.code) && !Task.isCancelled {
                    // Later versions would keep a repeated run from adding this one.
                    if error.code == .storageFull, self.postpone(key) { return losses.removeAll() }
                    return note(.refused(version.version.name, "\(error)"))
                }
            }
        }
        return losses
    }

    /// - Returns: false if the key is not tried again.
    private func postpone(_ key: SalvagedKey) -> Bool {
        self.postponed.withLock { keys in
            guard keys?.count ?? .max < Self.postponedMax else { return false }
            keys?.append(key)
            return true
        }
    }

    /// Restores one version; by reference if another one with its content came first.
    private func restore(
        _ old: SalvagedVersion,
        of name: ObjectName,
        after previous: VersionID?,
        _ salvage: Salvage
    ) async throws -> Version {
        let (first, isOwn) = self.firstVersion(like: old)
        var stored: Version?
        defer { if isOwn { first?.fulfil(stored) } }
        if !isOwn, let other = await first?.value {
            stored = try await self.coordinator.restore(old.version, of: name, after: previous, .shared(other))
        }
        if stored == nil, old.sharesChunks {
            let chunks = self.chunks(of: old, in: salvage) { name in
                self.copies.withLock { $0.value(for: name) }
            }
            stored = try await self.sharingChunks.run {
                let stored = try await self.coordinator.restore(old.version, of: name, after: previous, .chunks(chunks))
                if let stored { try await self.rememberChunks(of: stored, as: old) }
                return stored
            }
        }
        if stored == nil {
            let content: RestoredContent =
                if case .inline(let bytes) = old.version.content {
                    .inline(bytes)
                } else if old.version.encryption == nil { .body(salvage.body(of: old)) } else {
                    .chunks(self.chunks(of: old, in: salvage) { _ in nil })
                }
            stored = try await self.coordinator.restore(old.version, of: name, after: previous, content)
        }
        guard let stored else { throw ClusterError(.busy, "the key has changed") }
        return stored
    }

    /// The chunks of a version, which are carried over as they are stored.
    private func chunks(
        of old: SalvagedVersion,
        in salvage: Salvage,
        copy: @escaping @Sendable (ChunkName) -> RestoredChunks.Copy?
    ) -> RestoredChunks {
        var chunks = RestoredChunks(old.segments, copy: copy) { name in
            guard let chunk = await salvage.read(name, { $0 }) else { throw MissingContent() }
            return chunk
        }
        chunks.parts = old.parts
        return chunks
    }

    /// The version whose content this one can share, and whether it is this one; nil if none can.
    private func firstVersion(like old: SalvagedVersion) -> (AsyncPromise<Version?>?, isOwn: Bool) {
        guard old.isShared, let first = old.segments.first, case .manifest(_, _, let digest, _) = old.version.content
        else { return (nil, false) }
        let name = ContentName(
            first: first,
            digest: digest,
            storageClass: old.version.storageClass,
            extents: StableHash.value(ofWords: old.parts?.encoded ?? [])
        )
        return self.shared.withLock { shared in
            if let known = shared.value(for: name) { return (known, false) }
            let promise = AsyncPromise<Version?>()
            shared.insert(promise, for: name)
            return (promise, true)
        }
    }

    /// Lets others share the content of a version that an earlier run has restored.
    private func remember(_ stored: Version, as old: SalvagedVersion) async throws {
        if case (let first?, true) = self.firstVersion(like: old) { first.fulfil(stored) }
        if old.sharesChunks { try await self.rememberChunks(of: stored, as: old) }
    }

    private func rememberChunks(of stored: Version, as old: SalvagedVersion) async throws {
        try await self.coordinator.forEachCopy(of: old.segments, in: stored) { name, copy in
            self.copies.withLock { if $0.value(for: name) == nil { $0.insert(copy, for: name) } }
        }
    }

    private func retrying<Value>(_ step: () async throws -> Value) async throws -> Value {

        for _ in 1..<Self.attemptsMax {
            do {
                return try await step()
            } catch let error as ClusterError where Self.transient.contains(error.code) && !Task.isCancelled {
                await self.coordinator.metadata.environment.time.sleep(for: .seconds(1))
            }
        }
        return try await step()
    }
}

extension SalvagedKey {
    fileprivate var bytes: UInt64 { self.versions.reduce(0) { $0 &+ $1.version.size } }
}
