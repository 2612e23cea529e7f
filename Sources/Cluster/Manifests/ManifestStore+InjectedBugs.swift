#if INJECTED_BUGS

import Runtime
import Content
import MetadataClient
import ObjectStore
import Register
package import StoreModel

/// Manifests with injected bugs.
///
/// Errors are ignored: the simulation checks what follows.
extension ManifestStore {
    /// - Returns: true if the reference has been released.
    func releaseWithBugs(
        _ manifest: ManifestID,
        owner: ReferenceOwner,
        fence: Ballot
    ) async throws(ClusterError) -> Bool {
        if self.settings.injects(.borrowReleasedBeforeDeletion) {
            await self.releaseBorrowsTooEarly(manifest)
        }
        guard self.settings.injects(.deletionInTwoSteps) else { return false }
        return try await self.releaseInTwoSteps(manifest, owner: owner, fence: fence)
    }

    /// Breaks rule R8: releases what a manifest borrows before its deletion is chosen.
    private func releaseBorrowsTooEarly(_ manifest: ManifestID) async {
        guard let record = await self.record(of: manifest), record.references.count == 1 else { return }
        for source in record.borrows {
            _ = try? await self.release(source, .manifest(manifest), fence: manifest.creationBallot)
        }
    }

    /// Breaks rule R6: removes the last reference in one change, and deletes the manifest in another.
    ///
    /// - Returns: false if the reference is not the last.
    private func releaseInTwoSteps(
        _ manifest: ManifestID,
        owner: ReferenceOwner,
        fence: Ballot
    ) async throws(ClusterError) -> Bool {
        guard let record = await self.record(of: manifest), record.references.count == 1,
            record.references[0].owner == owner, record.references[0].ceiling < fence
        else { return false }
        await self.environment.failpoint(.release)
        let borrows = try await self.change(manifest, ForcedDeletionChange()).outcome
        try? await self.finishDeletion(of: manifest, borrows: borrows)
        return true
    }

    /// Whether a manifest counts as created although a majority has not acknowledged it.
    func isTakenForCreated(_ manifest: ManifestID, record: ManifestRecord, outcome: CreateOutcome) async -> Bool {
        switch outcome {
        case .created: return true
        case .unknown where self.settings.injects(.creationOnMinority): return true
        case .unknown, .refused: return await self.createAgain(manifest, record: record)
        }
    }

    /// Repeats a creation whose outcome is unknown.
    private func createAgain(_ manifest: ManifestID, record: ManifestRecord) async -> Bool {
        if self.settings.injects(.creationAboveItsBallot) {
            let changed = try? await self.change(manifest, LateCreation(record: record))
            return changed?.outcome ?? false
        }
        guard self.settings.injects(.creationRetryWithoutPrepare) else { return false }
        let key = RegisterKey.manifest(manifest)
        let outcome = try? await self.metadata.writer.proposer.create(
            key,
            at: self.metadata.ballots.ballot(above: manifest.creationBallot, for: key),
            RegisterValue.first(body: record.encoded, operation: self.metadata.writer.newOperation())
        )
        return outcome == .created
    }

    private func record(of manifest: ManifestID) async -> ManifestRecord? {
        let state = try? await self.metadata.writer.proposer.read(.manifest(manifest), generation: 0)
        guard let body = state?.body else { return nil }
        return try? ManifestRecord(decoding: body)
    }
}

extension ManifestStore {
    /// Rule R1: a part is visible before its source is referenced.
    package func referenceLater(_ content: SharedContent, wanted: ReferenceRequest) -> ManifestID {
        self.metadata.environment.background.run {
            await self.metadata.environment.time.sleep(for: .seconds(8))
            _ = try? await self.addReference(to: content, for: wanted)
        }
        return content.manifest
    }
}

#endif
