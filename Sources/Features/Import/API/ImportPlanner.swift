import AdminAPI
import AdminCore
import Coordinator
import Encryption
import Import
import Jobs
import MetadataClient
import ObjectStore
import Placement
import RemotesAPI
import Runtime
import S3Client
import S3Gateway
import StoreModel
import Synchronization

/// Computes the plan of an import, which says what the import would do, and begins the import.
struct ImportPlanner: Sendable {
    static let internalWarning =
        "INTERNAL: the remote's address leads to this cluster, so the source is a bucket here, and"
        + " not one of another store."
    private static let omissionWarning =
        "MinIO's lists omit a/b while an object a exists or has versions. To finish, name the"
        + " keys of its drives in a file (--keys FILE), or trust its lists (--trust-lists)."
        + " See docs/reference/import.md."
    private static let disorder =
        "The source does not list its keys in order, so lists cannot be merged: do not import"
        + " live (--live), and switch the clients after the finish."
    private static let lostDenial =
        "The source's policy has a Deny, and is not valid here or the bucket has another. Without it users could read"
        + " more than there: create the bucket, give it a policy with your own Deny, and import into it."
    private static let oldVersionsLoss =
        "OLD VERSIONS: the source has some, and they stay behind, so the finish has to accept the loss"
        + " (--accept-loss). An import that is not live can include them (--versions)."
    private static let liveWarning =
        "LIVE: stop all writers of the source first, and keep it reachable at its address until the"
        + " finish. Refused keys get 503. Versioning, snapshots, renames and jobs wait."
    /// The number of source objects that a plan inspects in parallel.
    private static let parallelRequests = 16

    /// What the plan lists at the source.
    private enum Scope: UInt8 {
        case objects, versions
        /// All versions, of which only the current objects are imported.
        case objectsAmongVersions
    }

    private let request: ImportRequest
    private let name: BucketName
    private let feature: ImportFeature
    private let source: RemoteBucket
    /// The settings of the target bucket in this cluster; nil if that bucket does not exist.
    private let present: BucketSettings?

    init(_ request: ImportRequest, into bucket: String, of feature: ImportFeature) async throws {
        guard let name = BucketName(bucket), S3Client.isBucketName(request.source) else {
            throw AdminError(.invalid, "invalid bucket name: \(bucket) (an import can give it another)")
        }
        self.request = request
        self.name = name
        self.feature = feature
        let target = try await feature.access.existingBucket(name)
        self.present = target?.settings
        self.source = RemoteBucket(
            request.source,
            client: try await feature.remotes.client(
                of: request.remote,
                importingInto: target.map { ImportTarget(name, id: $0.id) }
            )
        )
    }

    private var store: Coordinator { self.feature.access.store }
    private var emptyPlan: ImportPlan {
        ImportPlan(bucket: self.name.text, source: "\(self.request.remote)/\(self.request.source)")
    }

    /// Begins the import; it does nothing if the import has already begun.
    func begin() async throws {
        var plan = self.emptyPlan
        let settings = try await self.settings(from: self.remoteSettings(), notingIn: &plan)
        guard plan.obstacles.isEmpty else {
            throw AdminError(.conflict, plan.obstacles.joined(separator: " "))
        }
        try await self.feature.registry.begin(self.name, settings: settings)
    }

    /// Computes one page of the plan.
    ///
    /// The paging token (`after` in the request, `next` in the response) is hexadecimal. Its first byte is
    /// the ``Scope``, and the remaining bytes are the cursor in the source's list.
    func plan() async throws -> ImportPlan {
        var plan = self.emptyPlan
        if let after = self.request.after {
            guard let position = Hexadecimal.bytes(after), let scope = position.first.flatMap(Scope.init) else {
                throw AdminError(.invalid, "invalid position")
            }
            _ = try await self.count(from: Array(position.dropFirst()), in: scope, into: &plan)
            return plan
        }
        var found = try await self.remoteSettings()
        let settings = try await self.settings(from: found, notingIn: &plan)
        guard plan.obstacles.isEmpty else { return plan }
        let includesVersions = settings.upstream?.includesVersions == true
        let dropsVersioning = settings.upstream?.isLive == true && found.settings.versioning != .never
        let scope: Scope = includesVersions ? .versions : dropsVersioning ? .objectsAmongVersions : .objects
        if let key = try await self.count(from: nil, in: scope, into: &plan) {
            try await found.checkPermissions(on: key)
        }
        plan.losses += found.losses
        if found.settings.versioning != .never, !dropsVersioning {
            plan.losses.append("Version ids: each version gets a new one.")
            if includesVersions {
                plan.warnings.append("Until all versions of a key are here, readers get an old one, also if deleted.")
            } else {
                plan.losses.append("Old versions, also locked ones: only the first run can include them (--versions).")
            }
        }
        plan.losses.append("Owners, ACLs, quotas, open uploads, and storage classes that are not here.")
        plan.warnings += try await self.warnings(about: settings)
        plan.roomBytes = try await self.room(under: settings)
        return plan
    }

    /// Returns a sentence for each setting that differs from the source's, and whether the source may have versions.
    ///
    /// - Throws: ``AdminError`` if the import must not end yet.
    func compareSettings(before run: RunRequest) async throws -> (differences: [String], mayHaveVersions: Bool) {
        var plan = self.emptyPlan
        var found = try await self.remoteSettings()
        let own = try await self.settings(from: found, notingIn: &plan)
        if self.isPublic(own), !self.isPublic(found.settings) {
            plan.losses.append("PUBLIC: the bucket needs no key, unlike its source.")
        }
        let result = (plan.losses, found.mayHaveVersions)
        guard run.mode == .finish else { return result }
        if run.keysComplete != true, try await self.source.isOfMinIO() {
            throw AdminError(.conflict, Self.omissionWarning)
        }
        if run.acceptWiderRights != true, let reason = found.widerRights(under: own[.policy]) {
            throw AdminError(.conflict, "\(reason): correct the policy here, or keep it (--accept-wider-rights)")
        }
        if own[.lifecycle] != nil, own.lifecycleHash == own.upstream?.lifecycleHash,
            own[.lifecycle] != found.settings[.lifecycle], run.acceptOldLifecycle != true
        {
            throw AdminError(
                .conflict,
                "the source's lifecycle rules have changed, and the old ones would now act:"
                    + " replace them here, or keep them (--accept-old-lifecycle)"
            )
        }
        if found.mayHaveLocks, run.acceptHiddenLocks != true,
            let key = try await self.source.list(.probe, from: nil).keys.first?.key
        {
            try await found.checkPermissions(on: key)
            guard !found.unreadable.contains("retention"), !found.unreadable.contains("legal-hold") else {
                throw AdminError(
                    .conflict,
                    "the remote's key may not read locks, so they would stay behind:"
                        + " allow it that, or go without them (--accept-hidden-locks)"
                )
            }
        }
        return result
    }

    /// Refuses an import run if the import's source was a bucket of this same cluster, but the remote's address now
    /// leads to a different store (rule UP-11).
    ///
    /// Such a run would import the different store's keys. If the address later led to this cluster again, finishing
    /// the import would delete those keys, because the real source bucket lacks them.
    func checkSourceIsHere() async throws {
        guard try await !self.isSourceHere() else { return }
        throw AdminError(
            .conflict,
            "the import has begun with the bucket \(self.request.source) of this cluster, and the"
                + " remote no longer leads to it: abandon the import, and import into a new bucket"
        )
    }

    // MARK: Settings

    private func remoteSettings() async throws(RemoteError) -> RemoteSettings {
        try await RemoteSettings(of: self.source, for: self.name, hasTLS: self.feature.access.hasTLS)
    }

    /// The settings that the target bucket has once the import has begun: its own settings, and those of the source
    /// where it has none.
    private func settings(from found: RemoteSettings, notingIn plan: inout ImportPlan) async throws -> BucketSettings {
        let roster = try await self.feature.access.roster()
        let owner = try self.request.owner.map(roster.recordID)
        var theirs = found.settings
        try await self.chooseKey(in: &theirs, notingIn: &plan)
        // A source whose versioning is suspended may be imported live, as its current objects.
        let isLive = self.request.live == true && theirs.versioning != .enabled
        if isLive, self.request.versions == true, theirs.versioning != .never {
            plan.obstacles.append("A live import (--live) has no old versions (--versions): choose one of them.")
        }
        var upstream = Upstream(
            remote: self.request.remote,
            bucket: self.request.source,
            includesVersions: self.request.versions == true && theirs.versioning != .never && !isLive,
            isLive: isLive
        )
        upstream.lifecycleHash = theirs.lifecycleHash
        if self.request.versions == true || self.request.live == true, found.unreadable.contains("versioning") {
            plan.obstacles.append("The remote's key may not read whether the bucket has versions.")
        }
        var settings = self.present ?? BucketSettings(privateTo: owner ?? "")
        let hasBegun = settings.upstream != nil
        if let obstacle = try await self.obstacle(to: upstream) { plan.obstacles.append(obstacle) }
        if !hasBegun, found.hasDenial, (settings[.policy] ?? theirs[.policy]).map(RemoteSettings.hasDenial) != true {
            plan.losses += found.losses
            plan.obstacles.append(Self.lostDenial)
        }
        // The import is refused if the bucket already exists and does not belong to the owner that the request names,
        // because any user could have created a bucket of this name to receive the data. If the request names no owner,
        // the bucket must have none, unless its import has already begun.
        if settings.access.owner != owner ?? (hasBegun ? settings.access.owner : "") {
            let user = roster.user(settings.access.owner)
            plan.obstacles.append(
                "The bucket belongs to \(user.name.unlessEmpty ?? user.id), who could read all:"
                    + " name that user as the owner (--owner), or choose another bucket."
            )
        }
        if !hasBegun, !isLive, theirs.versioning != .never, !settings.hasObjectLock {
            settings.versioning = theirs.versioning
        }
        if theirs.versioning != .never, hasBegun ? settings.readsThrough : isLive {
            plan.losses.append("The versioning \"\(theirs.versioning)\": the bucket of a live import has none.")
        } else if theirs.versioning != settings.versioning {
            plan.losses.append("The versioning \"\(theirs.versioning)\": the bucket keeps its own.")
            if settings.versioning == .never {
                plan.losses.append("Old versions: an import into a new bucket would have them.")
            }
        } else if settings.versioning != .never {
            plan.settings.append("versioning (\(settings.versioning))")
        }
        for kind in BucketDocument.Kind.restored
        where theirs[kind] ?? settings[kind] != nil
            && ![.code, .snapshotSchedule, .notification, .replication, .acceptedSource, .website, .origins].contains(
                kind
            )
        {
            let isDefault = settings[kind] == nil || BucketSettings(privateTo: "")[kind] == settings[kind]
            if isDefault, theirs[kind] == nil { continue }
            if !hasBegun, isDefault { settings[kind] = theirs[kind] }
            if settings[kind] == theirs[kind] {
                plan.settings.append("\(kind)")
            } else {
                plan.losses.append("The setting \(kind) differs there: the bucket keeps its own.")
            }
        }
        if self.request.live == true, !hasBegun {
            if settings.versioning != .never {
                plan.obstacles.append(
                    "A live import is only for buckets without versions here, and at most suspended ones there:"
                        + " do not import live (--live), and switch the clients after the finish."
                )
            } else if try await !self.source.listsInOrder() {
                plan.obstacles.append(Self.disorder)
            }
        }
        if !hasBegun {
            upstream.isInternal = try await self.isSourceHere()
            // The source must not be in a live import itself: two such imports could forward a request to each other
            // until it times out.
            if upstream.isInternal, upstream.isLive, try await self.localSource()?.record.settings.readsThrough == true
            {
                plan.obstacles.append("The source is in a live import itself: finish that first.")
            }
            settings[.upstream] = upstream.encoded
            if self.name.text != self.request.source, self.store.metadata.clusterFormat >= .fourth {
                settings.origins.imported = self.request.source
            }
        }
        return settings
    }

    /// The bucket of this cluster that has the name of the source; nil if there is none.
    private func localSource() async throws -> (name: BucketName, record: BucketRecord)? {
        guard let name = BucketName(self.request.source) else { return nil }
        return try await self.feature.access.existingBucket(name).map { (name, $0) }
    }

    /// Whether the source bucket is in this same cluster.
    ///
    /// The function sends the remote a request that is marked as an import into the local bucket with the source's
    /// name. Only this cluster refuses that request, as an import of a bucket into itself.
    private func isSourceHere() async throws -> Bool {
        guard let (name, bucket) = try await self.localSource() else { return false }
        let own = ImportTarget(name, id: bucket.id)
        let client = try await self.feature.remotes.client(of: self.request.remote, importingInto: own)
        return try await RemoteBucket(self.request.source, client: client).refusesOwnImport()
    }

    private func obstacle(to wanted: Upstream) async throws -> String? {
        guard let present = self.present else { return nil }
        guard let upstream = present.upstream else {
            let isBusy = try await self.feature.registry.jobs.jobs().contains {
                $0.state.isActive && [$0.definition.source.bucket, $0.definition.target?.bucket].contains(self.name)
            }
            if isBusy { return "A job works on the bucket: wait for its end." }
            let page = try await self.store.listVersions(
                ListVersionsRequest(bucket: self.name, prefix: [], after: nil, limit: 1)
            )
            return page.entries.isEmpty && page.next == nil ? nil : "The bucket is not empty: choose a new one."
        }
        if upstream.state != .open {
            return "Its import has ended, and no run follows that: choose a new bucket."
        }
        if "\(upstream)" != "\(wanted)" { return "The bucket is being imported from \(upstream)." }
        if self.request.live == true, !upstream.isLive {
            return "The import has not begun live (--live): that needs a new bucket."
        }
        return wanted.includesVersions && !upstream.includesVersions
            ? "The import has begun without old versions: those need a new bucket." : nil
    }

    /// Replaces the key that the source's default encryption names by this cluster's default key, if this cluster lacks
    /// the named key.
    private func chooseKey(in settings: inout BucketSettings, notingIn plan: inout ImportPlan) async throws {
        guard var encryption = settings.encryption, let request = EncryptionRequest(encryption) else { return }
        do throws(ClusterError) { try await self.store.checkEncryption(request) } catch {
            guard error.code != .noClusterKeys else {
                return plan.obstacles.append(JobProblem.needsClusterKeys.text.message)
            }
            guard error.code == .unknownKey else { throw error }
            plan.losses.append("The key \(encryption.keyName ?? ""): the default key encrypts instead.")
            encryption.keyName = KeyVersion.defaultName
            encryption.label = KeyLabel()
            settings[.encryption] = encryption.encoded
        }
    }

    private func isPublic(_ settings: BucketSettings) -> Bool {
        BucketSummary(name: self.name, created: HybridTime(microseconds: 0), settings: settings).isPublic
    }

    private func warnings(about settings: BucketSettings) async throws -> [String] {
        var warnings = settings.readsThrough ? [Self.liveWarning] : []
        if settings.upstream?.isInternal == true { warnings.append(Self.internalWarning) }
        if self.isPublic(settings) {
            warnings.append("PUBLIC: the bucket allows requests without a key.")
        } else if settings[.policy] != nil || !settings.access.grants.isEmpty {
            warnings.append("The bucket's policy or grants apply to the users of this cluster.")
        }
        if self.name.text != self.request.source {
            warnings.append("Policies of users that name \(self.request.source) allow nothing in this bucket.")
        }
        if let lock = settings.objectLock {
            warnings.append(
                "LOCKED: object lock cannot be turned off, and no one can delete a version in"
                    + " COMPLIANCE mode before its date."
                    + (lock.defaultRetention.map { " New objects get \($0); imported ones do not." } ?? "")
            )
        }
        if settings[.lifecycle] != nil {
            warnings.append("Lifecycle rules act after the finish, and count days from the import.")
        }
        if try await self.source.isOfMinIO() {
            warnings.append(Self.omissionWarning)
            if settings[.cors] == nil {
                warnings.append("MinIO allows all web origins: browsers need a CORS rule or s3.cors_origins.")
            }
        }
        return warnings
    }

    /// Estimates ``ImportPlan/roomBytes``; compression can only increase the room.
    private func room(under settings: BucketSettings) async throws -> UInt64 {
        let free = await self.feature.freeBytes()
        let code = self.store.layout?.code(of: settings)
        let (data, stored) = code.map { ($0.data, $0.width) } ?? (1, max(1, min(Limit.replicas, free.count)))
        let used =
            (try? await self.store.usage(of: self.name)).map {
                UInt64(clamping: $0.bytes &+ $0.oldBytes)
            } ?? 0
        // In a small cluster every node stores a part of every object, so the fullest node limits the room.
        let sum = free.count <= stored ? (free.min() ?? 0) * UInt64(free.count) : free.reduce(0, +)
        let quotas = try await self.store.metadata.quotas().filter {
            [.bucket(self.name), .user(settings.access.owner)].contains($0.subject)
        }
        var room = sum / UInt64(stored) * UInt64(data) + used
        for quota in quotas {
            guard let bytes = quota.bytes else { continue }
            let taken = quota.subject == .bucket(self.name) ? 0 : try await self.otherBytes(of: settings.access.owner)
            room = min(room, bytes - min(bytes, taken))
        }
        return room
    }

    /// The bytes of a user's quota that the user's other buckets take.
    private func otherBytes(of owner: String) async throws -> UInt64 {
        let others = try await self.store.metadata.listing().buckets().filter { name, bucket in
            name != self.name && bucket.settings.access.owner == owner
        }
        guard !others.isEmpty else { return 0 }
        let used = try await self.store.metadata.usage(of: others.map(\.1.id)).buckets.reduce(Usage.zero, +)
        return UInt64(clamping: used.bytes &+ used.oldBytes &+ used.uploadBytes)
    }

    // MARK: Keys

    /// Adds the counts of keys, versions and bytes in one page of the source's list to `plan`, and checks the objects
    /// for problems.
    ///
    /// The objects' headers are requested only for the first page, unless the request has `inspect`.
    ///
    /// - Returns: the page's first key, on which the caller can test its permissions; nil if the page is empty, or is
    ///   out of order in a live import.
    private func count(
        from cursor: [UInt8]?,
        in scope: Scope,
        into plan: inout ImportPlan
    ) async throws -> ObjectKey? {
        var page = try await self.source.list(RemoteQuery(includesVersions: scope != .objects), from: cursor)
        if scope == .objectsAmongVersions {
            if page.keys.contains(where: \.hasOldVersions) { plan.losses.append(Self.oldVersionsLoss) }
            page.keys.removeAll { $0.versions.last?.isMarker == true }
            for index in page.keys.indices { page.keys[index].versions = page.keys[index].versions.suffix(1) }
        }
        guard page.isInOrder || self.request.live != true else {
            plan.obstacles.append(Self.disorder)
            return nil
        }
        plan.keys = page.count.keys
        plan.bytes = page.count.bytes
        plan.versions = UInt64(page.keys.reduce(0) { $0 + $1.versions.count })
        plan.next = page.next.map { Hexadecimal.text([scope.rawValue] + $0) }
        if self.name.text != self.request.source, page.keys.contains(where: { PathBoundFormat(of: $0.key) != nil }) {
            plan.warnings.append("Some keys look like a table that names its bucket: see docs/reference/tables.md.")
        }
        let inspected = page.keys.filter {
            cursor == nil || self.request.inspect == true || $0.problem != nil
        }
        let hasFailed = Atomic(false)
        let results = await self.store.metadata.environment.background.map(inspected, width: Self.parallelRequests) {
            entry in
            await self.inspect(entry, hasFailed: hasFailed)
        }
        for case (let entry, let result??) in zip(inspected, results) {
            self.add(result, of: entry.key, to: &plan)
        }
        return page.keys.first?.key
    }

    /// Requests the headers of a key's newest object from the source.
    ///
    /// Once any request has found the source unavailable, `hasFailed` is set, and later calls return nil without a
    /// request, because each of them could wait for a long timeout.
    private func inspect(
        _ entry: RemoteKey,
        hasFailed: borrowing Atomic<Bool>
    ) async -> Result<RemoteObject?, JobProblem>? {
        if let problem = entry.problem { return .failure(problem) }
        guard let newest = entry.versions.last(where: { !$0.isMarker }) else { return .success(nil) }
        guard !hasFailed.load(ordering: .relaxed) else { return nil }
        do throws(RemoteError) {
            return .success(try await self.source.inspect(entry.key, version: newest.id))
        } catch {
            if error.problem == .sourceUnavailable { hasFailed.store(true, ordering: .relaxed) }
            return .failure(error.problem)
        }
    }

    private func add(_ result: Result<RemoteObject?, JobProblem>, of key: ObjectKey, to plan: inout ImportPlan) {
        plan.inspected += 1
        do throws(JobProblem) {
            guard let object = try result.get() else { return }
            if object.encryption != nil {
                plan.encrypted += 1
                if self.store.metadata.keyring.keys.isEmpty { throw .needsClusterKeys }
            }
            guard let retention = object.attributes.lock.retention, retention.mode == .compliance,
                retention.until > self.store.metadata.ballots.now().seconds
            else { return }
            plan.lockedForGood += 1
            plan.lockedUntil = max(plan.lockedUntil ?? 0, retention.until)
        } catch {
            plan.refused += 1
            if plan.problems.count < ImportPlan.problemsMax {
                plan.problems.append(KeyProblem(error, of: key))
            }
        }
    }
}
