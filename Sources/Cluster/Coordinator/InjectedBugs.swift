import Register

#if INJECTED_BUGS

import Content
import Maintenance
import Manifests
import MetadataClient
import ObjectStore
import Runtime
import StoreModel

// Bugs that tests inject, to prove that they are found.

extension ObjectCopier {
    /// Rule R1: a copy names a manifest without a reference to it; nil without such a bug.
    func shareWithoutReference(
        _ source: SharedContent,
        as content: DraftContent,
        in draft: VersionDraft
    ) async -> DraftContent? {
        let settings = self.metadata.settings
        guard settings.injects(.copyWithoutReference) || settings.injects(.referenceAfterAccept) else { return nil }
        let reference = ManifestReference(
            manifest: source.manifest,
            owner: .version(draft.target.key, draft.id),
            digest: source.digest,
            ceiling: self.metadata.ceiling(for: draft.target.key)
        )
        return try? await draft.preparingBallot { () throws(ClusterError) in
            draft.keep(content, in: source.segments, by: reference)
        }
    }

    /// Rule R1: a copy adds its reference when it is visible already.
    func addReferenceLate(in draft: VersionDraft) async {
        guard self.metadata.settings.injects(.referenceAfterAccept), let reference = draft.reference else { return }
        _ = try? await self.manifests.addReference(reference)
    }
}

extension UploadCompleter {
    /// Traps H3 and H4 of docs/protocol/content.md.
    ///
    /// The seal removes the upload's reference, or a version references a list that it will not name.
    ///
    /// - Returns: the reference of the second case.
    func sealWithBugs(
        _ outcome: ManifestRecord.ReferenceOutcome,
        reference: ManifestReference,
        upload: Upload,
        target: ObjectLocation
    ) async throws(ClusterError) -> ManifestReference? {
        let settings = self.metadata.settings
        if outcome == .added, settings.injects(.sealRemovesUploadReference) {
            _ = try? await self.manifests.release(
                upload.manifest,
                ManifestReference(upload, of: target).owner,
                fence: Ballot(highestOf: upload.ceiling)
            )
        }
        guard outcome == .otherSegments, settings.injects(.completionIgnoresSealedParts) else { return nil }
        let state = try await self.metadata.read(.manifest(reference.manifest))
        guard let body = state.body, let record = try? ManifestRecord(decoding: body) else { throw ClusterError(.busy) }
        _ = try await self.manifests.addReference(
            ManifestReference(
                manifest: reference.manifest,
                owner: reference.owner,
                digest: record.list.digest,
                ceiling: reference.ceiling
            )
        )
        return reference
    }
}

extension PartWriter {
    /// Rule R7: chunks of a replaced part are deleted while the upload is open.
    func dropReplacedParts(of upload: Upload, _ target: ObjectLocation) async throws(ClusterError) {
        guard self.metadata.settings.injects(.replacedPartDeletedEarly) else { return }
        var kept: [SegmentRun] = []
        try await self.metadata.forEachPart(of: upload.id, key: target.key, bucket: target.bucket) {
            kept += $1.segments
        }
        await self.cleaner.deleteChunks(of: upload.manifest, keeping: kept)
    }
}

#endif
