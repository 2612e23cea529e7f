import Content
import Manifests
import MetadataClient
import ObjectStore
import PeerProtocol
import Register
import Runtime
import StoreModel

/// The version that a put or a copy has added.
struct CommittedVersion {
    let version: Version
    /// The earlier try of the request that added the version; nil if this try added it.
    let firstTry: RecentRequest?
}

/// Commits changes that make an object refer to the content of a manifest.
///
/// The reference exists before the change is proposed (rule R1), and its ceiling covers the
/// change's ballot (rule R2). If the change certainly had no effect, the reference is discarded in
/// the background. Source: docs/protocol/content.md.
extension ManifestStore {
    /// Makes a version the newest one of its key: the null version if the bucket does not keep
    /// versions.
    ///
    /// - Parameters:
    ///   - put: The version, which names its content, and the condition.
    ///   - target: Its key.
    ///   - reference: Keeps the content; nil if it is inline.
    ///   - promised: A ballot that a majority has promised for the key.
    /// - Returns: the version as it was committed, by this try or by an earlier one.
    /// - Throws: `preconditionFailed`, `objectNotFound` (a condition on an absent target),
    ///   `tooManyVersions`, `bucketNotFound`, `busy`, `quorumUnavailable`, `lockNotEnabled`,
    ///   `timeUnconfirmed`: nothing was written. `outcomeUnknown`: the version may be committed,
    ///   now or later.
    func commit(
        _ put: PutChange,
        at target: ObjectLocation,
        reference: ManifestReference?,
        from promised: SharedBallot?
    ) async throws(ClusterError) -> CommittedVersion {
        let terms = self.terms(reference, promised: promised)
        do throws(ClusterError) {
            let outcome = try await self.metadata.makingRoom(at: target) {
                () throws(ClusterError) in
                try await self.metadata.change(target, as: .put, terms) { bucket in
                    guard bucket.state == target.bucket.state || target.bucket.state != .filling
                    else {
                        // A client may have deleted the object since (rule RESTORE-4 of snapshots.md).
                        throw ClusterError(.cancelled, "the job of the fork has ended")
                    }
                    var put = put
                    if put.version.encryption == nil, !put.version.isMarker,
                        bucket.settings[.encryption] != nil,
                        target.bucket.settings[.encryption] == nil
                    {
                        // The client sends the content again, and the new default then applies.
                        throw ClusterError(.busy, "the bucket has got a default encryption")
                    }
                    try await self.metadata.applySettings(of: bucket, to: &put.version)
                    return put
                }
            } refusal: {
                if case .refused(let refusal) = $0 { refusal } else { nil }
            }
            switch outcome {
            case .stored(let stored): return CommittedVersion(version: stored, firstTry: nil)
            case .repeated(let first):
                if let reference { self.discard(reference, of: target) }
                let version = Version(answering: first, like: put.version)
                return CommittedVersion(version: version, firstTry: first)
            case .refused(let refusal): throw ClusterError(refusal)
            }
        } catch {
            self.discard(reference, of: target, after: error)
            throw error
        }
    }

    /// Commits any change of an object's register, guarded by a manifest reference.
    ///
    /// If the outcome is a refusal, the caller must discard the reference. `entry` guards the entry
    /// that the completion of a multipart upload has made in the upload's register.
    func commit<Change: RegisterChange>(
        at target: ObjectLocation,
        reference: ManifestReference?,
        from promised: SharedBallot?,
        entry: ReferenceGuard? = nil,
        making make: (BucketRecord) async throws -> Change
    ) async throws(ClusterError) -> Change.Outcome {
        var terms = self.terms(reference, promised: promised)
        if let entry {
            terms.reference = ReferenceGuard(all: [entry, terms.reference].compactMap { $0 })
        }
        do throws(ClusterError) {
            return try await self.metadata.change(target, terms, making: make)
        } catch {
            self.discard(reference, of: target, after: error)
            throw error
        }
    }

    /// Releases a reference that no version will need, in the background.
    func discard(_ reference: ManifestReference, of target: ObjectLocation) {
        self.metadata.environment.background.run { await self.abandon(reference, target: target) }
    }

    private func discard(
        _ reference: ManifestReference?,
        of target: ObjectLocation,
        after error: ClusterError
    ) {
        guard let reference, error.code != .outcomeUnknown else { return }
        self.discard(reference, of: target)
    }

    private func terms(_ reference: ManifestReference?, promised: SharedBallot?) -> WriteTerms {
        WriteTerms(promised: promised, reference: reference.map { self.referenceGuard($0) })
    }
}
