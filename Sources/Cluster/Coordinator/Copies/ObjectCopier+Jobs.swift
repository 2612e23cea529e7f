package import ChunkClient
import Content
package import MetadataClient
package import ObjectStore
import Runtime
package import StoreModel

/// A copy that a job orders: of a version and between buckets that the job has read.
package struct JobCopy: Sendable {
    /// An object, or a delete marker.
    package let version: Version
    let source: ObjectLocation
    package let target: ObjectLocation
    /// The end of the copy's id: ``JobRecord/mark(of:)`` or ``VersionID/restoredMark``.
    let mark: UInt64
    /// What the target is to look like; at first like the source, and private to the root user.
    package var request: CopyRequest
    package var admission: VersionWriter.Admission
    /// The copy's time is not before this one.
    package var earliest = HybridTime(microseconds: 0)
    /// Lets the target remember the copy, so that a repetition adds none; nil if it need not.
    package var attempt: RequestTry?

    package init(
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

extension ObjectCopier {
    /// Executes the copy of a job; the job limits how many copies move content at a time.
    ///
    /// - Returns: false if the target remembers that an earlier try has added the copy.
    /// - Throws: `versionGone` if the source's content is deleted, and as ``copy(_:)``.
    package func run(_ copy: JobCopy, progress: CopyProgress) async throws(ClusterError) -> Bool {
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
