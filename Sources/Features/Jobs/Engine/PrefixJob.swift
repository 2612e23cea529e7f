import Content
package import Coordinator
import Manifests
import MetadataClient
package import ObjectStore
import Runtime
package import StoreModel

/// Copies, moves or deletes the keys of a prefix, by conditional writes.
///
/// Each call may be repeated, and may run on two nodes at once: the rules JOB-1 to JOB-4 of docs/protocol/jobs.md
/// depend on the keys alone, not on the record of the job.
package final class PrefixJob: JobKind {
    private let context: JobContext

    package init(_ context: JobContext) { self.context = context }

    private var job: JobRecord { self.context.job }
    private var definition: JobDefinition { self.context.job.definition }
    private var control: JobControl { self.context.control }
    private var operations: ClientOperations { self.context.operations }
    private var metadata: MetadataClient { self.context.metadata }
    private var manifests: ManifestStore { self.operations.versions.manifests }

    package var consumesKeys: Bool { self.definition.operation != .copy }
    package var reportsSkippedKeys: Bool { self.definition.operation == .move }

    package static func basis(
        of job: JobRecord,
        operations: ClientOperations,
        authority: any JobAuthority
    ) async throws(ClusterError) -> Result<JobBasis, JobProblem> {
        let metadata = operations.versions.metadata
        let definition = job.definition
        let sourceName = definition.source.bucket
        let targetName = definition.target?.bucket ?? sourceName
        let source = try await metadata.writableBucket(sourceName)
        let target = targetName == sourceName ? source : try await metadata.writableBucket(targetName)
        guard source.id == job.sourceBucket, target.id == job.targetBucket else {
            return .failure(.noSuchBucket)
        }
        if definition.includesVersions, definition.target != nil, !target.keepsVersions {
            return .failure(.targetNotVersioned)
        }
        if definition.conflictingFreeze(source: source, target: target) != nil {
            return .failure(.rollbackInProgress)
        }
        return try await authority.permissions(
            of: job,
            source: BucketSummary(sourceName, source),
            target: BucketSummary(targetName, target)
        ).map { JobBasis(buckets: (source, target), permissions: $0) }
    }

    package static func list(
        _ request: ListRequest,
        of job: JobRecord,
        into page: inout JobPage,
        lister: ObjectLister
    ) async throws(ClusterError) {
        if job.definition.includesVersions {
            try await page.addVersions(request, lister: lister)
        } else {
            try await page.addObjects(request, lister: lister)
        }
    }

    package func execute(_ key: ObjectKey) async throws {
        do {
            try await self.process(key, versionsMax: KeyHistory.shortVersionsMax)
        } catch JobProblem.tooManyVersions {
            await self.metadata.outsideBatch { await self.control.historySlots.acquire() }
            defer { self.control.historySlots.release() }
            try self.control.check()
            try await self.process(key, versionsMax: KeyHistory.versionsMax)
        }
    }

    /// Processes one key; there is nothing to do if the key no longer has an object.
    private func process(_ key: ObjectKey, versionsMax: Int) async throws {
        let source = self.context.source(key)
        guard
            let history = try await KeyHistory(
                of: source,
                job: self.job,
                archive: self.manifests.archive,
                limit: versionsMax
            )
        else { return }
        if self.definition.operation != .copy {
            try await self.checkDeletion(of: history.newest, at: source)
        }
        guard self.definition.target != nil else {
            return try await self.delete(history, at: source)
        }

        guard let targetKey = self.definition.targetKey(of: key) else {
            throw key.bytes == self.definition.source.bytes ? JobProblem.targetIsBucket : .keyTooLong
        }
        let target = self.context.target(targetKey)
        try await self.copy(history, from: source, to: target)
        await self.metadata.environment.failpoint(.job)
        if self.definition.operation == .move {
            try await self.delete(history, at: source, copiedTo: target)
        }
    }

    // MARK: - Copying

    /// Copies the versions that this job has not copied yet, oldest first.
    private func copy(_ history: KeyHistory, from source: ObjectLocation, to target: ObjectLocation) async throws {
        try await self.checkCopy(of: history.newest, from: source, to: target)
        let record = try await self.metadata.record(target)
        var previous = record.newest
        let copied = history.entries.lastIndex { $0.mark == previous?.id.low }
        if copied == nil { try await self.checkReplacing(record, at: target, by: history) }
        // If the target bucket keeps versions and the key already has versions that this job did not write, the copies
        // get the current time instead of the source's `Last-Modified`. Otherwise someone with a stolen access key
        // could add backdated versions, and so change what a restore to a past time finds.
        let coversHistory = copied == nil && previous != nil && target.bucket.keepsVersions

        for (index, entry) in history.entries.enumerated().dropFirst((copied ?? -1) + 1) {
            guard let version = try await self.version(entry, of: history, at: source) else { continue }
            if version.id != history.newest.id {
                try await self.checkCopy(of: version, from: source, to: target)
            }
            await self.metadata.environment.failpoint(.job)
            let isStored = try await self.copy(
                version,
                from: source,
                to: target,
                after: previous,
                mark: entry.mark,
                keepsTime: self.definition.keepsTimes && !coversHistory
            )
            let isEarlier = previous.map { version.lastModified < $0.lastModified } ?? false
            if self.definition.keepsTimes, coversHistory || isEarlier || target.bucket.settings.hasObjectLock {
                self.control.hasRenewedTimes = true
            }
            guard !isStored || self.definition.includesVersions else { return }
            previous = try await self.metadata.record(target).newest
            guard previous?.id.low == entry.mark else {
                // The newest version at the target is not the copy that was just made. If it is this job's copy of a
                // later version, another node that runs the same job is ahead; `preconditionFailed` then makes this
                // node read the key again and start it over. Otherwise someone else has changed the target key.
                let isAhead = history.entries[index...].contains { $0.mark == previous?.id.low }
                if isAhead { throw ClusterError(.preconditionFailed) }
                throw JobProblem.targetChanged
            }
            if self.definition.includesVersions, previous?.isNull == true {
                throw JobProblem.targetNotVersioned
            }
        }
    }

    private func checkCopy(of version: Version, from source: ObjectLocation, to target: ObjectLocation) async throws {
        let summary = version.isMarker ? nil : version.summary(in: source.bucket)
        try await self.control.require {
            $0.mayCopy(summary, of: source.name.key, to: target.name.key)
        }
    }

    /// Throws unless the job may overwrite a target object that is not the job's own copy (rule JOB-2).
    private func checkReplacing(_ record: ObjectRecord, at target: ObjectLocation, by history: KeyHistory) async throws
    {
        let version = history.newest
        // If the job copies all versions and must keep existing targets (`.keep`), any version at the target key counts
        // as an existing target, even a delete marker.
        if self.definition.existing == .keep, self.definition.includesVersions, record.newest != nil {
            // An earlier job may have ended in the middle of this key, whose target then shows an old version.
            let limit = history.entries.count
            let present = try await self.manifests.archive.versions(of: target, after: nil, limit: limit) { $0.id.low }
            throw present.count < limit ? JobProblem.targetIncomplete : .targetExists
        }
        if let old = record.current, self.definition.existing != .replace {
            guard self.definition.existing != .keep else { throw JobProblem.targetExists }
            try await self.control.require {
                $0.mayCompare(with: old.summary(in: target.bucket), at: target.name.key)
            }
            if old.etag == version.etag, old.size == version.size, old.metadata == version.metadata,
                old.tags == version.tags, old.storageClass == self.definition.storageClass ?? version.storageClass
            {
                throw JobProblem.targetIdentical
            }
        }
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.jobReplacesLaterWrite) { return }
        #endif
        guard record.newest == nil || !self.job.precedesChange(since: record.since, at: record.modified) else {
            throw JobProblem.targetChanged
        }
    }

    /// Adds a copy to the target key if `previous` is still that key's newest version (rule JOB-1).
    ///
    /// - Returns: false if the key's record shows that an earlier try has already added the copy (rule JOB-3).
    private func copy(
        _ version: Version,
        from source: ObjectLocation,
        to target: ObjectLocation,
        after previous: Version?,
        mark: UInt64,
        keepsTime: Bool
    ) async throws(ClusterError) -> Bool {
        var copy = JobCopy(of: version, at: source, to: target, mark: mark, if: .unchanged(previous?.comparable))
        copy.request.storageClass = self.definition.storageClass ?? version.storageClass
        copy.request.access = self.control.permissions.access
        // Under object lock the time of a version is evidence, which no access key may choose.
        if keepsTime, !target.bucket.settings.hasObjectLock { copy.request.keptTime = version.lastModified }
        // A job without a generation then finds any later write newer than itself, on every node's clock.
        copy.earliest = self.job.created
        copy.attempt = self.attempt(ofCopy: mark)
        return try await self.operations.copier.copy(copy, under: self.control)
    }

    /// Returns the idempotency key for copying one version, made of the job's id and the version's `mark` (rule JOB-3).
    ///
    /// The record of the target key remembers it, so a repeated copy of that version is recognized and not applied
    /// twice.
    private func attempt(ofCopy mark: UInt64) -> RequestTry? {
        #if INJECTED_BUGS
        // The injected bug also omits the idempotency key (rule JOB-3). Otherwise the target would recognize a repeated
        // copy for five minutes, which would hide the bug from the tests.
        if self.metadata.settings.injects(.jobReplacesLaterWrite) { return nil }
        #endif
        return RequestTry(IdempotencyKey(high: self.job.id.value, low: mark))
    }

    /// Reads one version of the key again.
    ///
    /// - Returns: nil if the version has been deleted.
    /// - Throws: `sourceChanged` if the version has changed; `cancelled` if the job has stopped.
    private func version(
        _ entry: KeyHistory.Entry,
        of history: KeyHistory,
        at source: ObjectLocation
    ) async throws -> Version? {
        try self.control.check()
        if entry.name == history.newest.name { return history.newest }
        // Before reading another version, this task gives up its place in the request batches and queues for a new one.
        // Otherwise a key with many versions would keep the keys of other jobs waiting.
        await self.metadata.outsideBatch {}
        let version = try await self.manifests.archive.read(source) { record, pages in
            pages.version(entry.name, of: record)
        }
        if let version, self.job.mark(of: version) != entry.mark { throw JobProblem.sourceChanged }
        return version
    }

    // MARK: - Deleting

    /// Deletes the versions that the key had when the job started, oldest first, unless it has changed since.
    private func delete(_ history: KeyHistory, at source: ObjectLocation) async throws {
        for entry in history.entries {
            // The deletion of an old version changes the time of the key, and a rename keeps that of its version.
            let modified = self.definition.includesVersions ? entry.modified : history.modified
            guard !self.job.precedesChange(since: history.since, at: modified) else { throw JobProblem.sourceChanged }
            try await self.delete(entry, of: history, at: source)
        }
    }

    /// Deletes the source's versions of a key, oldest first, as long as the target has a copy of each.
    ///
    /// - Precondition: this job has committed its copy of the newest version.
    private func delete(_ history: KeyHistory, at source: ObjectLocation, copiedTo target: ObjectLocation) async throws
    {
        var copies = Set(history.entries.suffix(1).map(\.mark))
        if history.entries.count > 1 {
            copies = Set(
                try await self.manifests.archive.versions(of: target, after: nil, limit: 2 * history.entries.count) {
                    $0.id.low
                }
            )
        }
        for entry in history.entries {
            if copies.contains(entry.mark) {
                try await self.delete(entry, of: history, at: source)
            } else if try await self.version(entry, of: history, at: source) != nil {
                throw JobProblem.sourceChanged
            }
        }
    }

    /// Deletes a version on the condition that none of its fields has changed (rule JOB-4).
    ///
    /// Unless the job includes versions, a versioned bucket gets a delete marker instead.
    private func delete(_ entry: KeyHistory.Entry, of history: KeyHistory, at source: ObjectLocation) async throws {
        guard let version = try await self.version(entry, of: history, at: source) else { return }
        if version.id != history.newest.id { try await self.checkDeletion(of: version, at: source) }
        var request = DeleteRequest(
            name: source.name,
            version: self.deletedName(of: version),
            owner: self.job.sender.user
        )
        request.condition = .unchanged(version.comparable)
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.jobBypassesGovernance) {
            request.bypassesGovernance = true
        }
        if self.metadata.settings.injects(.moveIgnoresSourceChange) { request.condition = .none }
        #endif
        do throws(ClusterError) {
            _ = try await self.operations.deleter.delete(request, at: source, promised: nil)
        } catch {
            guard error.code == .preconditionFailed else { throw error }
            // The conditional delete has failed, either because the source version has changed or because it is already
            // gone. Read it again to find out. If another node running this job, or a client, has already deleted it,
            // the key counts as done.
            let left = try await self.manifests.archive.read(source) { [name = request.version] record, pages in
                if let name { pages.version(name, of: record) } else { record.current }
            }
            if left != nil { throw JobProblem.sourceChanged }
        }
    }

    private func checkDeletion(of version: Version, at source: ObjectLocation) async throws {
        try await self.control.require {
            $0.mayDelete(self.deletedName(of: version), of: source.name.key)
        }
    }

    /// The version id that the deletion names; nil if the current object is deleted without naming a version.
    private func deletedName(of version: Version) -> VersionName? {
        self.definition.includesVersions ? version.name : nil
    }
}
