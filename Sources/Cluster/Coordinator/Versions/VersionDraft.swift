import Manifests
import MetadataClient
import ObjectStore
import PeerProtocol
import StoreModel

/// A version that is being written: the only way to give a key a new object.
///
/// Problem: puts, copies, completions, renames, jobs and recoveries all add versions. Each must be admitted, must keep
/// the orphan search away from its content, must be committed under the bucket's present settings, and must clean up
/// after an error. Idea: a writer says only where the content comes from and what the version looks like, and the draft
/// does all the rest. Only the delete markers of deletions and of lifecycle rules need no draft, since they have no
/// content.
///
///     withDraft ─► store, share or pull the content ─► commit ─► close
///     admits        the key's ballot is prepared meanwhile        releases what was not committed
///
/// Invariant: a version is proposed only with content that its own reference keeps (rule R1), and that reference is
/// released only if no change can have added the version. After a crash nothing is released here; the orphan search
/// then decides. Source: docs/protocol/content.md.
///
/// A draft belongs to one task, and is valid only within ``VersionWriter/withDraft``.
package final class VersionDraft {
    /// The result of the draft's admission.
    struct Room {
        /// Nil if no quota applies.
        var reservation: QuotaReservation?
        /// Set if a quota has refused the draft, although an earlier try has stored this ETag.
        var onlyForRetry: (etag: String, refusal: ClusterError)?
    }

    /// What the change of the key has done with the version.
    enum State {
        case unproposed, notAdded, added
        /// The change may take effect, now or later.
        case unknown
    }

    let id: VersionID
    let target: ObjectLocation
    private(set) var copySource: CopiedObject?
    let room: Room
    let manifests: ManifestStore
    var state = State.unproposed
    /// A ballot that a majority has promised for the key; nil if the commit has to prepare one.
    private(set) var promised: SharedBallot?
    /// The reference that keeps the content; nil while there is none, and for inline content.
    private(set) var reference: ManifestReference?
    /// A manifest whose chunks are being written.
    private var unfinished: ManifestWriter?
    /// Returns once no node is storing a chunk of the draft.
    private var stragglers: @Sendable () async -> Void = {}
    /// Keeps the content from which the draft copies.
    private var source: TemporaryReference?
    /// What orphan searches skip until the draft is closed.
    private var inFlight: [InFlightOperation]

    var metadata: MetadataClient { self.manifests.metadata }

    init(id: VersionID, at target: ObjectLocation, room: Room, promised: SharedBallot?, manifests: ManifestStore) {
        self.id = id
        self.target = target
        self.room = room
        self.promised = promised
        self.manifests = manifests
        self.inFlight = [.version(id)]
        manifests.begin(self.inFlight)
    }

    /// Releases, in the background, all that the draft has stored and no version can name.
    func close() {
        switch self.state {
        case .added: self.room.reservation?.markStored()
        case .unknown: break
        case .unproposed, .notAdded:
            if let reference = self.reference {
                self.manifests.discard(reference, of: self.target, after: self.stragglers)
            }
        }
        if let writer = self.unfinished {
            self.manifests.discard(writer, after: self.stragglers)
        }
        self.manifests.end(self.inFlight)
        if let source = self.source { self.manifests.release(source) }
    }

    /// Runs `work` while a ballot is prepared at the key, which saves the commit a round trip.
    func preparingBallot<Value>(_ work: () async throws(ClusterError) -> Value) async throws(ClusterError) -> Value {
        guard self.promised == nil else { return try await work() }
        let metadata = self.metadata
        let key = self.target.key
        async let promise = metadata.promise(key)
        let value = try await work()
        self.promised = await promise
        return value
    }

    /// Keeps the content of a source until the draft is closed, even if its version is deleted.
    ///
    /// - Returns: false if the content is gone already.
    func protect(_ source: SharedContent) async throws(ClusterError) -> Bool {
        precondition(self.source == nil, "A draft copies from one source.")
        self.source = try await self.manifests.protect(source, for: self.target)
        return self.source != nil
    }

    /// Names the version's own manifest; its chunks are deleted unless ``keep`` follows.
    func newManifest(as storageClass: StorageClass) -> ManifestWriter {
        precondition(self.unfinished == nil && self.reference == nil, "A version has one manifest.")
        let writer = self.manifests.manifestWriter(
            of: self.id,
            as: storageClass,
            at: self.target,
            ceiling: self.metadata.ceiling(for: self.target.key)
        )
        self.begin(.manifest(writer.manifest))
        self.unfinished = writer
        return writer
    }

    /// Has orphan searches skip an operation until the draft is closed.
    func begin(_ operation: InFlightOperation) {
        self.inFlight.append(operation)
        self.manifests.begin([operation])
    }

    /// Delays the deletion of the draft's chunks until `stragglers` has returned.
    func beforeDiscarding(waitFor stragglers: @escaping @Sendable () async -> Void) {
        self.stragglers = stragglers
    }

    /// Names the source of a copy, so that replication can send it as a copy.
    func recordCopySource(_ copySource: @autoclosure () -> CopiedObject?) {
        if self.target.bucket.settings[.replication] != nil { self.copySource = copySource() }
    }

    /// Takes over the reference that keeps the version's content; nil if that has stayed inline.
    func keep(_ reference: ManifestReference?) {
        precondition(self.reference == nil, "A version has one reference.")
        assert(
            reference == nil || reference?.owner == .version(self.target.key, self.id),
            "The reference is that of this version."
        )
        self.reference = reference
        self.unfinished = nil
    }

    /// Takes over a reference, and returns the content as that of the referenced manifest.
    func keep(_ content: DraftContent, in segments: [SegmentRun], by reference: ManifestReference) -> DraftContent {
        self.keep(reference)
        var content = content
        content.stored = reference.content(segments)
        return content
    }
}
