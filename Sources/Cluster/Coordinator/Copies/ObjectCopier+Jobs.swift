import ChunkClient
import Content
import MetadataClient
import ObjectStore
import Runtime
import StoreModel

/// A copy that a job orders: of a version and between buckets that the job has read.
struct JobCopy: Sendable {
    /// An object, or a delete marker.
    let version: Version
    let source: ObjectLocation
    let target: ObjectLocation
    /// The end of the copy's id: ``JobRecord/mark(of:)`` or ``VersionID/restoredMark``.
    let mark: UInt64
    /// What the target is to look like; at first like the source, and private to the root user.
    var request: CopyRequest
    var admission: VersionWriter.Admission
    /// The copy's time is not before this one.
    var earliest = HybridTime(microseconds: 0)
    /// Lets the target remember the copy, so that a repetition adds none; nil if it need not.
    var attempt: RequestTry?

    init(
        of version: Version,
        at source: ObjectLocation,
        to target: ObjectLocation,
        mark: UInt64,
        if condition: WriteCondition
    ) {
        self.version = version
        self.source = source
        self.target = target
        self.mark = mark
        self.admission = .quota(bytes: version.size)
        self.request = CopyRequest(
            source: source.name,
            target: target.name,
            storageClass: version.storageClass,
            metadata: version.metadata,
            condition: condition
        )
        // A job has no customer's keys.
        self.request.keepsCustomerKey = true
    }
}

/// The one entry point of jobs.
extension ObjectCopier {
    /// Executes the copy of a job; those that move content take turns, and stop with the job.
    ///
    /// - Returns: false if the target remembers that an earlier try has added the copy.
    /// - Throws: `versionGone` if the source's content is deleted, and as ``copy(_:)``.
    /// - Precondition: the caller is a key in a batch of ``PageRun``.
    @discardableResult
    func copy(_ copy: JobCopy, under control: JobControl) async throws(ClusterError) -> Bool {
        let request = copy.request
        let wanted = self.metadata.keyring.encryption(request.encryption, in: copy.target.bucket)
        let method = CopyMethod(source: copy.version, request: request, encryption: wanted)
        guard method.movesContent, !copy.version.isMarker else {
            let progress = self.table.unlisted(request.source, to: request.target)
            return try await self.run(copy, progress: progress)
        }
        return try await self.metadata.outsideBatch { () throws(ClusterError) in
            try await self.transfer(copy, under: control)
        }
    }

    private func transfer(_ copy: JobCopy, under control: JobControl) async throws(ClusterError) -> Bool {
        let request = copy.request
        await control.transferSlots.acquire()
        defer { control.transferSlots.release() }
        try control.check()
        let progress = self.table.begin(request.source, to: request.target)
        control.watch(progress)
        defer { control.forget(progress) }
        do throws(ClusterError) {
            let isAdded = try await self.run(copy, progress: progress)
            self.table.end(progress, nil)
            return isAdded
        } catch {
            self.table.end(progress, error)
            throw error
        }
    }

    private func run(_ copy: JobCopy, progress: CopyProgress) async throws(ClusterError) -> Bool {
        let now = self.metadata.ballots.now()
        let id = VersionID(at: now, random: copy.mark)
        // The next write must show a later time, also if the clock that wrote the source was ahead.
        let began = max(copy.earliest, now, copy.request.keptTime ?? now)
        if copy.version.isMarker {
            var marker = Version(marker: id, isNull: false, modified: began, access: copy.request.access)
            marker.keptTime = copy.request.keptTime
            return try await self.versions.withDraft(at: copy.target, admission: copy.admission, id: id) {
                draft throws(ClusterError) in
                try await draft.commit(marker, if: copy.request.condition).firstTry == nil
            }
        }

        let plan = Plan(
            request: copy.request,
            source: copy.source,
            version: copy.version,
            target: copy.target,
            hasCachedBucket: false,
            admission: copy.admission,
            progress: progress,
            began: began,
            attempt: copy.attempt
        )
        switch try await self.execute(plan, as: id) {
        case .copied(let result): return result.summary.version == id
        case .sourceGone: throw ClusterError(.versionGone)
        }
    }
}
