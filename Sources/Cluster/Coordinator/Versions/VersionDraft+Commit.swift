package import Content
import Manifests
import MetadataClient
package import ObjectStore
import PeerProtocol
import Register
package import StoreModel

#if INJECTED_BUGS
import Runtime
#endif

/// The version that a draft has committed.
package struct CommittedVersion {
    package let version: Version
    /// The earlier try of the request that added the version; nil if this try added it.
    let firstTry: RecentRequest?
}

/// The changes that add a draft's version to its key; a draft proposes one of them, once.
///
/// Each is built anew for every generation of the bucket, so it follows the settings under which it is accepted. After
/// `outcomeUnknown` the version may be added, now or later; after any other error nothing was written.
extension VersionDraft {
    /// The version that consists of this content.
    ///
    /// - Throws: `preconditionFailed` if it is to be the replica of other content.
    package func version(
        of content: DraftContent,
        attributes: ObjectAttributes,
        modified: HybridTime,
        replica: RemoteCopyAttributes? = nil
    ) throws(ClusterError) -> Version {
        var version = Version(
            id: self.id,
            etag: content.etag,
            size: content.size,
            modified: modified,
            checksums: content.checksums,
            content: content.stored,
            parts: content.parts,
            attributes: attributes
        )
        version.encryption = content.encryption
        version.hasOpaqueETag = content.hasOpaqueETag
        guard let replica else { return version }
        guard self.metadata.clusterFormat >= .second else { throw ClusterError(.olderRelease) }
        guard replica.apply(to: &version, isLocked: self.target.bucket.settings.hasObjectLock) else {
            throw ClusterError(.preconditionFailed, "the replica has another checksum")
        }
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.replicaSentOn) { version.replica = nil }
        #endif
        return version
    }

    /// The version that equals one of another key or cluster, but has these stored bytes.
    package func version(of content: DraftContent, like other: Version) -> Version {
        var version = other
        version.id = self.id
        version.content = content.stored
        version.encryption = content.encryption
        // The upload belongs to the other key.
        version.upload = nil
        return version
    }

    /// Makes the version the newest one of its key: the null version unless the bucket keeps them.
    ///
    /// - Returns: the version as it was committed, by this try of `request` or by an earlier one.
    /// - Throws: `preconditionFailed`, `objectNotFound` (a condition on an absent target), `tooManyVersions`,
    ///   `bucketNotFound`, `busy`, `quorumUnavailable`, `lockNotEnabled`, `timeUnconfirmed`, `outcomeUnknown`.
    package func commit(
        _ version: Version,
        if condition: WriteCondition,
        request: PutChange.Request? = nil,
        isCopy: Bool = false
    ) async throws(ClusterError) -> CommittedVersion {
        let outcome = try await self.propose(version) { terms throws(ClusterError) in
            var terms = terms
            terms.isCopy = isCopy
            return try await self.metadata.change(self.target, as: .put, terms) { bucket in
                try self.checkStillValid(version, in: bucket)
                try self.checkEncryption(of: version, in: bucket)
                var version = version
                let condition = try await self.refuseBackdating(&version, if: condition, in: bucket)
                var put = PutChange(version, condition: condition, request: request)
                try await self.metadata.applySettings(of: bucket, to: &put.version)
                return put
            }
        }
        return try self.committed(version, outcome)
    }

    private func committed(_ version: Version, _ outcome: PutChange.Outcome) throws(ClusterError) -> CommittedVersion {
        switch outcome {
        case .stored(let stored): return CommittedVersion(version: stored, firstTry: nil)
        case .repeated(let first):
            // This node may not have counted the first try, whose outcome was unknown.
            self.room.reservation?.markStored()
            let answered = Version(answering: first, like: version)
            return CommittedVersion(version: answered, firstTry: first)
        case .refused(let refusal): throw ClusterError(refusal)
        }
    }

    /// Times that an append is proposed while edits of its object overtake it.
    private static let appendAttemptsMax = 4

    /// Replaces `base` by longer content, with the attributes that it has inside the change (rule APPEND-2).
    ///
    /// - Throws: `versionGone` if the key has another object than `base`, and as ``commit(_:if:request:isCopy:)``.
    func commit(
        _ content: DraftContent,
        of request: AppendRequest,
        extending base: Version?,
        attempt: RequestTry?,
        began: HybridTime
    ) async throws(ClusterError) -> CommittedVersion {
        let new = try self.version(of: content, attributes: request.attributes, modified: self.metadata.ballots.now())
        var base = base
        let outcome = try await self.propose(new) { terms throws(ClusterError) -> PutChange.Outcome in
            for _ in 0..<Self.appendAttemptsMax {
                let outcome = try await self.metadata.change(self.target, terms) { [base] bucket in
                    try bucket.checkAcceptsAppends()
                    var version = new
                    if let base {
                        try request.objectCheck(base.summary(in: bucket), bucket.settings)
                        version.inherit(from: base)
                    }
                    try self.checkStillValid(version, in: bucket)
                    try self.checkEncryption(of: version, in: bucket)
                    try await self.metadata.applySettings(of: bucket, to: &version)
                    let change = AppendChange(version, extending: base, attempt: attempt, began: began)
                    #if INJECTED_BUGS
                    var broken = change
                    broken.ignoresVersion = self.metadata.settings.injects(.appendIgnoresVersion)
                    broken.ignoresEdits = self.metadata.settings.injects(.appendKeepsStaleTags)
                    if broken.ignoresVersion || broken.ignoresEdits { return broken }
                    #endif
                    return change
                }
                switch outcome {
                case .executed(let outcome): return outcome
                case .overtaken: throw ClusterError(.versionGone)
                case .edited(let current): base = current
                }
            }
            throw ClusterError(.busy, "the object is edited too often")
        }
        return try self.committed(new, outcome)
    }

    /// Adds the version and closes its upload, in one change.
    ///
    /// `entry` guards the entry of this completion in the upload's register (rule U2).
    func complete(
        _ upload: Upload,
        with version: Version,
        if condition: WriteCondition,
        needsSameTags: Bool,
        attempt: RequestTry?,
        entry: ReferenceGuard
    ) async throws(ClusterError) -> CompleteUploadChange.Outcome {
        var version = version
        version.upload = upload.id
        guard var change = CompleteUploadChange(version, manifest: upload.manifest, condition: condition) else {
            preconditionFailure("The version names its upload.")
        }
        change.attempt = attempt
        change.base = upload.base
        change.needsSameTags = needsSameTags
        return try await self.propose(version, entry: entry) { terms throws(ClusterError) in
            try await self.metadata.change(self.target, terms) { bucket in
                try self.checkEncryption(of: version, in: bucket)
                var change = change
                change.condition = try await self.refuseBackdating(&change.version, if: condition, in: bucket)
                try await self.metadata.applySettings(of: bucket, to: &change.version)
                return change
            }
        }
    }

    /// Under object lock only the first version of a key keeps the time of its source (REPL-9).
    ///
    /// Otherwise a replica could change what a restore to an earlier time finds.
    ///
    /// - Returns: the condition of the change; a kept time requires that the key is still empty.
    private func refuseBackdating(
        _ version: inout Version,
        if condition: WriteCondition,
        in bucket: BucketRecord
    ) async throws(ClusterError) -> WriteCondition {
        guard version.replica != nil, bucket.settings.hasObjectLock else { return condition }
        if condition == .absent, try await self.metadata.record(self.target).newest == nil {
            return .newest(nil)
        }
        version.keptTime = nil
        return condition
    }

    /// Records the version of a rename at its target, where it has no effect until the source's change decides the
    /// rename.
    ///
    /// `check` gets the object that the target has, and may refuse to replace it.
    func offer(
        _ incoming: IncomingVersion,
        check: @escaping @Sendable (ObjectSummary?) -> WriteRefusal?
    ) async throws(ClusterError) -> PrepareRenameChange.Outcome {
        try await self.propose(incoming.version) { terms throws(ClusterError) in
            try await self.metadata.change(self.target, terms) { bucket in
                var incoming = incoming
                try await self.metadata.keyring.renew(&incoming.version)
                return PrepareRenameChange(
                    incoming,
                    isAllowed: bucket.settings.versioning == .never,
                    now: self.metadata.ballots.now()
                ) { current in check(current?.summary(in: bucket)) }
            }
        }
    }

    /// Adds a version of another cluster as it was there, if the key's newest one is `previous`.
    ///
    /// - Returns: the version as stored; nil if the key has another newest version.
    func restore(_ version: Version, after previous: VersionID?) async throws(ClusterError) -> Version? {
        let outcome = try await self.propose(version) { terms throws(ClusterError) in
            try await self.metadata.change(self.target, terms) { _ in
                var version = version
                version.sequence = 0
                try await self.metadata.keyring.renew(&version)
                return RestoreChange(version, after: previous)
            }
        }
        switch outcome {
        case .restored(let stored): return stored
        case .overtaken: return nil
        case .refused(let refusal): throw ClusterError(refusal)
        }
    }

    /// Adds a version of another store, if the key still has this import state (rule UP-2).
    ///
    /// It gets no default retention. `isNull` is nil if the bucket's versioning decides that.
    ///
    /// - Throws: `cancelled` if the move is closed, and as ``commit(_:if:request:isCopy:)``.
    package func commit(
        imported version: Version,
        isNull: Bool?,
        after importState: ImportState
    ) async throws(ClusterError) -> ImportChange.Outcome {
        try await self.propose(version) { terms throws(ClusterError) in
            var terms = terms
            terms.keepsImportState = true
            return try await self.metadata.change(self.target, terms) { bucket in
                try bucket.checkAcceptsImports()
                try bucket.checkAccepts(version.lock)
                try self.checkStillValid(version, in: bucket)
                var version = version
                version.isNull = isNull ?? !bucket.keepsVersions
                try await self.metadata.keyring.renew(&version)
                return ImportChange(.add(version), after: importState)
            }
        }
    }

    /// Gives an imported version the draft's content in place of a lost manifest (rule UP-10).
    ///
    /// - Returns: false if the key no longer has the version with that manifest.
    /// - Throws: as ``commit(imported:isNull:after:)``.
    package func replaceContent(_ lost: ManifestID, by version: Version) async throws(ClusterError) -> Bool {
        let outcome = try await self.propose(version) { terms throws(ClusterError) in
            var terms = terms
            terms.keepsImportState = true
            return try await self.manifests.archive.change(self.target, terms) { bucket throws(ClusterError) in
                try bucket.checkAcceptsImports()
                return ReplaceContentChange(of: lost, by: version)
            }
        }
        if let refusal = outcome.refusal { throw ClusterError(refusal) }
        return outcome != .overtaken
    }

    /// Runs the change of the key, again after a compaction if its record is full, and records whether the version was
    /// added.
    private func propose<Outcome: AdditionOutcome>(
        _ version: Version,
        entry: ReferenceGuard? = nil,
        _ change: (WriteTerms) async throws(ClusterError) -> Outcome
    ) async throws(ClusterError) -> Outcome {
        precondition(self.state == .unproposed && version.id == self.id, "A draft is one version.")
        precondition(
            SharedContent(of: version)?.manifest == self.reference?.manifest,
            "The draft's own reference keeps the content (rule R1)."
        )
        self.state = .notAdded
        if let (etag, refusal) = self.room.onlyForRetry, version.etag != etag { throw refusal }

        // The guard raises the reference's ceiling to cover each ballot of the change (rule R2).
        let own = self.reference.map { self.manifests.referenceGuard($0) }
        var terms = WriteTerms(promised: self.promised, reference: own)
        if let copySource = self.copySource { terms.copySource = { copySource } }
        if let entry { terms.reference = ReferenceGuard(all: [entry, own].compactMap { $0 }) }
        do throws(ClusterError) {
            let outcome = try await self.metadata.makingRoom(at: self.target) { () throws(ClusterError) in
                try await change(terms)
            } refusal: {
                $0.refusal
            }
            if outcome.addedVersion?.id == self.id { self.state = .added }
            if outcome.refusal == .locked, !self.target.bucket.settings.hasObjectLock {
                // The version was to replace the null version; the client's retry adds a new one.
                throw ClusterError(.busy, "the bucket has got object lock")
            }
            return outcome
        } catch {
            if error.code == .outcomeUnknown { self.state = .unknown }
            throw error
        }
    }

    /// Refuses SSE-C where it is blocked; rollbacks and forks restore objects as they were.
    private func checkEncryption(of version: Version, in bucket: BucketRecord) throws(ClusterError) {
        guard version.encryption?.key.kind == .customer, self.target.job?.rollback == nil, bucket.state != .filling
        else { return }
        try bucket.checkAcceptsCustomerKeys()
    }

    /// Throws if the bucket has changed, since the draft began, in a way that voids the version.
    private func checkStillValid(_ version: Version, in bucket: BucketRecord) throws(ClusterError) {
        let before = self.target.bucket
        if before.state == .filling, bucket.state != .filling {
            // A client may have deleted the object since (rule RESTORE-4).
            throw ClusterError(.cancelled, "the job of the fork has ended")
        }
        let isUnencrypted = version.encryption == nil && !version.isMarker
        if isUnencrypted, bucket.settings.encryption?.hasDefault == true, before.settings.encryption?.hasDefault != true
        {
            // The client sends the content again, and the new default then applies.
            throw ClusterError(.busy, "the bucket has got a default encryption")
        }
    }
}

extension Version {
    /// Takes what an append keeps of the version that it extends; an empty object may get other metadata.
    fileprivate mutating func inherit(from base: Version) {
        if base.size > 0 || self.metadata == ObjectMetadata() {
            self.metadata = self.size == base.size ? base.metadata : base.metadata.withoutDigests
        }
        self.storageClass = base.storageClass
        self.tags = base.tags
        self.access = base.access
        if let key = base.encryption?.key { self.encryption?.key = key }
    }
}

/// The outcome of a change that adds a version.
private protocol AdditionOutcome {
    /// The version that the key's record has got; it may be that of another request.
    var addedVersion: Version? { get }
    var refusal: WriteRefusal? { get }
}

extension PutChange.Outcome: AdditionOutcome {
    fileprivate var addedVersion: Version? {
        if case .stored(let version) = self { version } else { nil }
    }
    fileprivate var refusal: WriteRefusal? {
        if case .refused(let refusal) = self { refusal } else { nil }
    }
}

extension CompleteUploadChange.Outcome: AdditionOutcome {
    fileprivate var addedVersion: Version? {
        if case .completed(let version) = self { version } else { nil }
    }
    fileprivate var refusal: WriteRefusal? {
        if case .refused(let refusal) = self { refusal } else { nil }
    }
}

extension PrepareRenameChange.Outcome: AdditionOutcome {
    fileprivate var addedVersion: Version? {
        if case .offered(let incoming) = self { incoming.version } else { nil }
    }
    fileprivate var refusal: WriteRefusal? {
        if case .refused(let refusal) = self { refusal } else { nil }
    }
}

extension RestoreChange.Outcome: AdditionOutcome {
    fileprivate var addedVersion: Version? {
        if case .restored(let version) = self { version } else { nil }
    }
    fileprivate var refusal: WriteRefusal? {
        if case .refused(let refusal) = self { refusal } else { nil }
    }
}

extension ImportChange.Outcome: AdditionOutcome {
    fileprivate var addedVersion: Version? {
        if case .done(let newest) = self { newest } else { nil }
    }

    package var refusal: WriteRefusal? {
        if case .refused(let refusal) = self { refusal } else { nil }
    }
}

extension ReplaceContentChange.Outcome: AdditionOutcome {
    fileprivate var addedVersion: Version? {
        if case .replaced(let version) = self { version } else { nil }
    }
    fileprivate var refusal: WriteRefusal? {
        if case .refused(let refusal) = self { refusal } else { nil }
    }
}
