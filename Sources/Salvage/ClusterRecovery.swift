import Content
package import Coordinator
import MetadataClient
import ObjectStore
import Runtime
import StoreModel
import Synchronization

/// Disaster recovery: writes what is left of a cluster into a new one.
///
/// Versions keep their ids, times and ETags, and copies by reference share their content again. All
/// is written by the rules of puts and copies, so the new cluster is consistent whatever the
/// directories contradict. Idempotent: a repeated run continues an interrupted one.
package final class ClusterRecovery: SalvageTarget {
    /// Attempts of a step that fails because nodes are slow or down, a second apart.
    private static let attemptsMax = 60

    /// Equal for versions with the same chunks.
    private struct ContentName: Hashable {
        let first: SegmentRun
        let digest: UInt64
        let storageClass: StorageClass
    }

    private let coordinator: Coordinator
    /// The first restored version of each shared content; beyond the bound content is stored again.
    private let shared = Mutex(BoundedCache<ContentName, AsyncPromise<Version?>>(countMax: 500_000))

    package init(into coordinator: Coordinator) {
        self.coordinator = coordinator
    }

    /// Restores buckets, then versions, then what acts on them: rules, policies, keys and quotas.
    ///
    /// - Throws: `bucketAlreadyOwned` if the cluster has another bucket with one of the names.
    @discardableResult
    package func run(
        _ salvage: Salvage,
        report: (SalvageSummary, [SalvageLoss]) -> Void = { _, _ in }
    ) async throws -> SalvageSummary {
        let coordinator = self.coordinator
        for (name, record) in salvage.buckets {
            try await self.retrying { try await coordinator.restoreBucket(name, record) }
        }
        let summary = try await salvage.run(
            into: self,
            background: coordinator.metadata.environment.background,
            report: report
        )
        for (name, record) in salvage.buckets {
            for kind in BucketDocument.Kind.allCases where record.settings[kind] != nil {
                try await self.retrying {
                    try await coordinator.set(.document(kind, record.settings[kind]), of: name)
                }
            }
        }
        for key in salvage.accessKeys {
            _ = try await self.retrying {
                try await coordinator.change(AccessKeysChange.create(key))
            }
        }
        for quota in salvage.quotas {
            _ = try await self.retrying { try await coordinator.metadata.set(quota) }
        }
        return summary
    }

    package func store(_ key: SalvagedKey, from salvage: Salvage) async throws -> [SalvageLoss] {
        if !salvage.buckets.contains(where: { $0.record.id == key.bucket }) {
            let record = BucketRecord(
                state: .active,
                id: key.bucket,
                generation: 1,
                created: self.coordinator.metadata.ballots.now(),
                settings: BucketSettings(versioning: .enabled)
            )
            try await self.retrying {
                try await self.coordinator.restoreBucket(key.name.bucket, record)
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
                self.remember(newest, as: rest[index])
                // An earlier run may have found their chunks damaged.
                for old in rest[..<index].map(\.version.name)
                where try await !self.coordinator.hasVersion(old, of: key.name) {
                    note(.content(old))
                }
                rest = rest[(index + 1)...]
            }
            for version in rest {
                do {
                    newest = try await self.restore(
                        version,
                        of: key.name,
                        after: newest?.id,
                        salvage
                    )
                } catch let error as ClusterError where error.cause is MissingContent {
                    note(.content(version.version.name))
                }
            }
        }
        return losses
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
            stored = try await self.coordinator.restore(
                old.version,
                of: name,
                after: previous,
                .shared(other)
            )
        }
        if stored == nil {
            stored = try await self.coordinator.restore(
                old.version,
                of: name,
                after: previous,
                .body(salvage.body(of: old))
            )
        }
        guard let stored else { throw ClusterError(.busy, "the key has changed") }
        return stored
    }

    /// The version whose content this one can share, and whether it is this one; nil if none can.
    private func firstVersion(like old: SalvagedVersion) -> (AsyncPromise<Version?>?, isOwn: Bool) {
        guard old.isShared, let first = old.segments.first,
            case .manifest(_, _, let digest, _) = old.version.content
        else { return (nil, false) }
        let name = ContentName(first: first, digest: digest, storageClass: old.version.storageClass)
        return self.shared.withLock { shared in
            if let known = shared.value(for: name) { return (known, false) }
            let promise = AsyncPromise<Version?>()
            shared.insert(promise, for: name)
            return (promise, true)
        }
    }

    /// Lets others share the content of a version that an earlier run has restored.
    private func remember(_ stored: Version, as old: SalvagedVersion) {
        if case (let first?, true) = self.firstVersion(like: old) { first.fulfil(stored) }
    }

    private func retrying<Value>(_ step: () async throws -> Value) async throws -> Value {
        let transient: [ClusterError.Code] = [
            .busy, .quorumUnavailable, .outcomeUnknown, .notReady, .tooManyVersions,
        ]
        for _ in 1..<Self.attemptsMax {
            do {
                return try await step()
            } catch let error as ClusterError
                where transient.contains(error.code) && !Task.isCancelled
            {
                await self.coordinator.metadata.environment.time.sleep(for: .seconds(1))
            }
        }
        return try await step()
    }
}
