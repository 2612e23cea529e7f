import Content
import Coordinator
import Jobs
import Manifests
import MetadataClient
import ObjectStore
import Runtime
import StoreModel

/// Imports one key so that it equals the source's key, unless a client has changed the key here.
///
/// Each attempt reads the key's record, then asks the source, and writes only if the record still has the import state
/// that was read. So attempts may be repeated, and may run on two nodes at once. Source: docs/protocol/imports.md, "One
/// key".
struct KeyImporter: KeyVisitor {
    private let page: ImportPage
    private let target: ObjectLocation
    private let entry: RemoteKey
    /// The result of the last attempt.
    var result = KeyResult()
    /// The key's `ImportState`, as this importer has last read or written it.
    ///
    /// It says how often the import has written the key, or that a client has changed it. `newest` likewise holds the
    /// key's newest version.
    private var importState = ImportState.untouched
    private var newest: Version?
    /// Whether an earlier attempt has failed, perhaps because the source's list was out of date.
    private var isRetry = false
    /// The ids of the versions at which earlier attempts have failed, with one entry for each attempt.
    private var failedVersions: [String?] = []

    init(of entry: RemoteKey, page: ImportPage) {
        self.page = page
        self.entry = entry
        self.target = ObjectLocation(name: ObjectName(page.step.name, entry.key), bucket: page.bucket)
    }

    private var key: ObjectKey { self.entry.key }
    private var job: JobRecord { self.page.step.job }
    private var metadata: MetadataClient { self.page.step.metadata }
    private var versions: VersionWriter { self.page.step.registry.operations.versions }
    private var run: ImportRun { self.page.step.run }
    private var archive: VersionArchive { self.versions.manifests.archive }

    private var transfer: VersionTransfer {
        VersionTransfer(
            source: self.page.source,
            target: self.target,
            importState: self.importState,
            versions: self.versions,
            page: self.page
        )
    }

    mutating func attempt() async throws {
        self.result = KeyResult()
        defer { self.isRetry = true }
        if let problem = self.entry.problem { throw problem }
        let record = try await self.metadata.record(self.target)
        self.importState = record.effectiveImportState
        self.newest = record.newest
        let includesVersions = self.job.definition.includesVersions
        guard self.importState != .local else {
            self.result.isLocal = true
            self.result.note(try await self.problem(ofLocal: record))
            return try await self.countDoubtful(in: record)
        }
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.importTrustsList), self.entry.versions.isEmpty, record.current != nil {
            return try await self.handleAbsence()
        }
        #endif

        var history = self.entry.versions
        if includesVersions,
            history.isEmpty || self.isRetry
                || self.importState != .untouched && history.last.map(self.transfer.mark) != self.newest?.id.low
        {
            // List the key's versions at the source again. The versions in `entry` come from a list that was made
            // before the key's record in this cluster was read, so they may be older than what that record already has.
            history = try await self.listAgain()
        }
        if includesVersions, !history.isEmpty {
            try await self.importHistory(history, into: record)
        } else {
            try await self.importCurrent(history.last, over: record.current)
            if includesVersions, self.result.problem == nil, self.newest?.isMarker == false {
                self.result.note(.versionsLeftBehind)
            }
        }
    }

    /// Returns the problem to report for a key that a client has changed here, and that the import therefore leaves
    /// alone.
    ///
    /// The result is `.outdated` if the current version here is an imported one and the source has a newer one, and
    /// `.versionsLeftBehind` if the source's newest version is otherwise missing in an import of versions. In all other
    /// cases it is `.writtenHere`.
    private func problem(ofLocal record: ObjectRecord) async throws(ClusterError) -> JobProblem {
        guard let last = self.entry.versions.last else { return .writtenHere }
        guard self.job.definition.includesVersions else {
            guard let current = record.current, current.id.low >> 40 == self.transfer.keyHash else {
                return .writtenHere
            }
            return current.lastModified.seconds < last.modified.seconds ? .outdated : .writtenHere
        }
        guard try await self.copies(in: record)[self.transfer.mark(of: last)] == nil else { return .writtenHere }
        return self.entry.versions.contains { self.transfer.mark(of: $0) == record.current?.id.low }
            ? .outdated : .versionsLeftBehind
    }

    /// Reports an opaque ETag, one that does not match the content's MD5, for a key that a client has changed here.
    ///
    /// The import skips such keys. But if the client has changed only the tags or the lock, the current version still
    /// has the imported content, which may be damaged and must still be counted.
    private mutating func countDoubtful(in record: ObjectRecord) async throws {
        guard let current = record.current, current.hasOpaqueETag else { return }
        let listed = self.entry.versions.first { self.transfer.mark(of: $0) == current.id.low }
        guard listed != nil || current.id.low >> 40 == self.transfer.keyHash,
            let object = try await self.describe(listed?.id, like: nil), object.etag == current.etag,
            ContentProof(of: current, claimed: object, parts: current.parts.parts) == .doubtful
        else { return }
        self.result.counts[.opaqueETags] += 1
        self.result.note(.opaqueETag)
    }

    private mutating func importCurrent(_ listed: RemoteVersion?, over stored: Version?) async throws {
        var wanted = listed
        if stored != nil || listed == nil || self.isRetry || self.run.mode == .check {
            guard let object = try await self.describe(nil, like: stored) else {
                return try await self.handleAbsence()
            }
            if let stored, self.isCopy(stored, of: object) {
                return try await self.update(stored, to: object)
            }
            let id = self.job.definition.includesVersions ? object.versionID : nil
            wanted = RemoteVersion(id: id, size: object.size, modified: listed?.modified ?? object.modified)
        }
        if let wanted, try await !self.add(wanted) { try await self.handleAbsence() }
    }

    /// Imports the source's versions that are newer than the last imported version, and compares the older versions.
    private mutating func importHistory(_ history: [RemoteVersion], into record: ObjectRecord) async throws {
        let names = try await self.copies(in: record)
        let marks = history.map(self.transfer.mark)
        let imported = marks.lastIndex { names[$0] != nil } ?? -1
        for (index, listed) in history.enumerated() {
            do {
                if index <= imported {
                    try await self.compare(listed, with: names[marks[index]], in: record)
                } else if try await !self.add(listed) {
                    self.recordMissing()
                }
            } catch {
                let problem = JobProblem(ofImport: error)
                self.failedVersions.append(listed.id)
                guard self.skips(listed, after: problem) else { throw error }
                self.failedVersions.removeLast()
                self.result.note(problem)
            }
        }
        guard imported == history.count - 1, self.newest?.id.low != marks[imported] else { return }
        try await self.uncover(history[imported], among: Set(marks))
    }

    /// Maps the import mark of each of the key's versions, which identifies its version at the source, to that
    /// version's name here.
    private func copies(in record: ObjectRecord) async throws(ClusterError) -> [UInt64: VersionName] {
        func entry(_ version: Version) -> (UInt64, VersionName) { (version.id.low, version.name) }
        let entries =
            record.archive == nil
            ? record.versions.map(entry)
            : try await self.archive.versions(of: self.target, after: nil, limit: 2 * RemoteKey.versionsMax, as: entry)
        return Dictionary(entries) { newer, _ in newer }
    }

    /// Whether the import gives up on a version that has failed, and goes on with the key's newer versions.
    ///
    /// Versions are imported oldest first, so once a newer version is stored, no later run can add the skipped one.
    private func skips(_ listed: RemoteVersion, after problem: JobProblem) -> Bool {
        // A report has only the first failure of a key.
        let isAccepted = self.page.accepted.mayCover(self.result.failure ?? problem, of: self.key)
        return switch problem {
        case .needsCustomerKey, .unsupportedMetadata: true
        case .archived, .needsClusterKeys, .sourceDenied, .sourceInvalid, .locked, .lockNotEnabled:
            isAccepted
        case .sourceDamaged, .sourceChanged, .sourceUnavailable:
            isAccepted && self.failedVersions.count { $0 == listed.id } >= 2
        default: false
        }
    }

    /// Compares a version of the source with its imported copy; `name` is nil if the version has no copy here.
    private mutating func compare(
        _ listed: RemoteVersion,
        with name: VersionName?,
        in record: ObjectRecord
    ) async throws {
        var stored = name.flatMap { record[$0] }
        if stored == nil, let name {
            stored = try await self.archive.read(self.target) { $1.version(name, of: $0) }
        }
        guard !listed.isMarker else {
            return stored.map { self.count($0, as: nil) } ?? self.result.note(.outOfOrder)
        }
        guard let object = try await self.describe(listed.id, like: stored) else {
            if stored == nil { self.recordMissing() }
            return
        }
        if let stored, self.isCopy(stored, of: object) {
            return try await self.update(stored, to: object)
        }
        // The source's version has no matching copy here: either it was never imported, or the source has replaced its
        // content under the same id, as S3 does with the null version. It is imported again only if its old copy is the
        // key's newest version; otherwise the order of the versions would change.
        guard let stored, stored.id == self.newest?.id else { return self.result.note(.outOfOrder) }
        _ = try await self.add(listed)
    }

    /// Removes the imported versions that are newer than the source's newest version, because the source has deleted
    /// them.
    private mutating func uncover(_ last: RemoteVersion, among listed: Set<UInt64>) async throws {
        // Before any imported version is removed, ask the source directly for the key's current version. That answer
        // has to confirm that `last`, which comes from a listing, really is the newest version (rule UP-9).
        let current = try await self.describe(nil, like: nil)
        guard current?.versionID == (last.isMarker ? nil : last.id) else {
            throw JobProblem.sourceChanged
        }
        while let newest = self.newest, newest.id.low != self.transfer.mark(of: last) {
            guard !listed.contains(newest.id.low) else { throw JobProblem.outOfOrder }
            // A delete marker is always removed, because it has no content that could be lost.
            guard newest.isMarker || self.run.deletesVanished else {
                return self.result.note(.vanished)
            }
            try await self.change(.removeNewest)
            if !newest.isMarker { self.result.isDeleted = true }
        }
    }

    /// Handles a key for which the source has answered that it has no object.
    private mutating func handleAbsence() async throws {
        guard self.newest?.isMarker == false else {
            if self.importState == .untouched || !self.entry.versions.isEmpty { self.recordMissing() }
            return
        }
        guard self.run.deletesVanished else { return self.result.note(.vanished) }
        if try await self.metadata.writableBucket(self.target.name.bucket).settings.versioning == .never {
            try await self.change(.removeNewest)
        } else {
            var marker = RemoteVersion(id: nil, size: 0, modified: self.metadata.ballots.now())
            marker.isMarker = true
            _ = try await self.add(marker)
        }
        self.result.isDeleted = true
    }

    /// Records that the source has answered "not found" for a key or version that the import expected.
    ///
    /// In a `copy` run the source may still have writers that deleted the version after it was listed, so the result is
    /// only `.notAtSource`. In other runs a listed version is reported as `.listedButMissing`.
    private mutating func recordMissing() {
        self.result.note(self.run.mode == .copy || self.entry.versions.isEmpty ? .notAtSource : .listedButMissing)
    }

    private mutating func update(_ stored: Version, to object: RemoteObject) async throws {
        self.count(stored, as: object)
        let wanted = object.attributes
        guard Set(stored.tags) != Set(wanted.tags) || stored.lock != wanted.lock else { return }
        try self.target.bucket.checkAccepts(wanted.lock)
        try await self.change(.update(stored.name, tags: wanted.tags, lock: wanted.lock))
    }

    /// Imports one version.
    ///
    /// - Returns: false if the source does not have the version.
    private mutating func add(_ listed: RemoteVersion) async throws -> Bool {
        guard self.run.mode != .check else {
            throw self.newest == nil ? JobProblem.notImported : .differs
        }
        guard let (outcome, object) = try await self.transfer.run(listed) else { return false }
        try self.apply(outcome)
        if let added = self.newest { self.count(added, as: object) }
        return true
    }

    private mutating func change(_ step: ImportChange.Step) async throws {
        guard self.run.mode != .check else { throw JobProblem.differs }
        var change = ImportChange(step, after: self.importState)
        // The import may change a GOVERNANCE retention to match the source, but it never deletes a locked version.
        change.authority = await self.metadata.lockAuthority(
            in: self.target.bucket,
            bypassingGovernance: step != .removeNewest
        )
        let outcome = try await self.metadata.makingRoom(at: self.target) { () throws(ClusterError) in
            try await self.archive.change(self.target, WriteTerms(keepsImportState: true)) {
                bucket throws(ClusterError) in
                try bucket.checkAcceptsImports()
                return change
            }
        } refusal: {
            $0.refusal
        }
        try self.apply(outcome)
    }

    private mutating func apply(_ outcome: ImportChange.Outcome) throws(ClusterError) {
        guard case .done(let newest) = outcome else {
            throw ClusterError(outcome.refusal ?? .preconditionFailed)
        }
        self.importState = self.importState.next
        self.newest = newest
        self.result.isChanged = true
    }

    /// Adds a stored version to the counts of copied bytes and of verified versions.
    ///
    /// A version counts as copied if it was stored after this job was created, even by an earlier attempt. A page that
    /// is repeated therefore gives the same numbers.
    private mutating func count(_ stored: Version, as object: RemoteObject?) {
        if stored.id.time >= self.job.created, self.run.mode != .check {
            self.result.isChanged = true
            self.result.counts[.copiedBytes] += stored.size
        }
        guard let object else { return }
        let proof = ContentProof(of: stored, claimed: object, parts: stored.parts.parts)
        self.result.counts[proof.subject] += 1
        guard proof == .doubtful else { return }
        self.result.counts[.opaqueETags] += 1
        self.result.note(.opaqueETag)
    }

    private func isCopy(_ stored: Version, of object: RemoteObject) -> Bool {
        object.etag ?? stored.etag == stored.etag && object.size == stored.size
            && stored.keptTime.map { $0.seconds == object.modified.seconds } ?? true
            && object.attributes.metadata == stored.metadata && (object.encryption == nil || stored.encryption != nil)
    }

    private func describe(_ id: String?, like stored: Version?) async throws -> RemoteObject? {
        try await self.page.request {
            try await $0.describe(self.key, version: id, copy: stored)
        }
    }

    /// Lists the key's versions at the source again; if that list omits the key, it returns the versions from the
    /// original page.
    private func listAgain() async throws -> [RemoteVersion] {
        let found = try await self.page.versions(of: self.key, about: self.entry.versions.count)
        // The list above reads only one page, so it may miss the key at a store that lists folders first. In that case,
        // fall back to the versions that the import listed earlier (`entry.versions`). If those include a delete marker
        // with the null id, return no versions, because that marker may be out of date and would replace a newer null
        // version.
        let hasNullMarker = self.entry.versions.contains {
            $0.isMarker && $0.id == RemoteVersion.nullID
        }
        return found?.versions ?? (hasNullMarker ? [] : self.entry.versions)
    }
}
