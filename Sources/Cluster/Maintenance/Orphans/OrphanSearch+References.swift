import Content
import Logging
import Manifests
import MetadataClient
package import ObjectStore
import PeerProtocol
import Register
import Runtime
package import StoreModel

/// References without a live owner.
extension OrphanSearch {
    /// Checks the unconfirmed references of the next manifests.
    func searchReferences(into summary: inout OrphanSummary) async {
        guard let page = await self.nextPage(of: .unconfirmed, self.state.references) else {
            summary.postponed += 1
            return
        }
        let due = self.dueManifests(in: page)
        if page.next == nil {
            self.instruments.recordUnconfirmed(references: self.state.finishReferencePass())
        }
        let outcomes = await self.metadata.inParallel(due) { key -> OrphanSummary? in
            guard case .manifest(let manifest) = key else { return nil }
            return await self.logger.attempt("check references of \(manifest)") {
                try await self.checkReferences(of: manifest, sparingInFlight: self.settings.sparesInFlight)
            }
        }
        for (_, outcome) in outcomes {
            guard let outcome else {
                summary.postponed += 1
                continue
            }
            summary.released += outcome.released
            summary.confirmed += outcome.confirmed
            summary.postponed += outcome.postponed
        }
    }

    /// The manifests whose unconfirmed references this node checks now.
    private func dueManifests(in page: ScanPage) -> [RegisterKey] {
        var due: [RegisterKey] = []
        for row in page.rows {
            guard let (manifest, record) = self.manifest(in: row) else { continue }
            let references = record.references.filter { !$0.confirmed }
            let passes = self.state.recordUnconfirmed(manifest, references: references.count)
            let isOld = passes >= OrphanSearchState.oldPasses || references.contains(where: self.isOldEnough)
            // The first replica checks the manifest; each further one waits for two more passes.
            if isOld, passes >= 2 * self.metadata.turn(of: row.key) { due.append(row.key) }
        }
        return due
    }

    private func isOldEnough(_ reference: Reference) -> Bool {
        switch reference.owner {
        case .version, .upload:
            self.isOldEnough(reference.ceiling.round - min(reference.ceiling.round, Ballot.ceilingRounds))
        case .manifest(let borrower): self.isOldEnough(borrower.creationBallot.round)
        }
    }

    /// Releases the orphaned references of a manifest, those of operations in flight included.
    ///
    /// Safe at any time and on any node; a slow operation fails.
    ///
    /// - Returns: the number of references released.
    package func releaseOrphans(of manifest: ManifestID) async throws(ClusterError) -> Int {
        try await self.checkReferences(of: manifest, sparingInFlight: false).released
    }

    /// Releases the orphans among the unconfirmed references of a manifest, and confirms the others.
    private func checkReferences(
        of manifest: ManifestID,
        sparingInFlight: Bool
    ) async throws(ClusterError) -> OrphanSummary {
        var summary = OrphanSummary()
        let state = try await self.metadata.read(.manifest(manifest))
        guard let body = state.body else { return summary }
        let record = try self.metadata.records.decoding(.manifest(manifest)) {
            try ManifestRecord(decoding: body)
        }
        var needed: [ReferenceOwner] = []
        for reference in record.references where !reference.confirmed {
            let finding = try await self.releaseIfOrphaned(reference, of: manifest, sparingInFlight: sparingInFlight)
            switch finding {
            case .needed: needed.append(reference.owner)
            case .released:
                summary.released += 1
                self.logger.debug(
                    "orphaned reference released",
                    metadata: ["manifest": "\(manifest)", "owner": "\(reference.owner)"]
                )
            case .undecided: summary.postponed += 1
            }
        }
        if !needed.isEmpty {
            try await self.manifests.confirm(manifest, owners: needed)
            summary.confirmed += needed.count
        }
        return summary
    }

    /// What the search has found out about a reference.
    enum ReferenceFinding: Hashable, Sendable {
        /// The owner names the manifest, and its own garbage releases the reference later.
        case needed
        case released
        case undecided
    }

    /// Releases a reference unless its owner is live or may still become live.
    ///
    /// Source: docs/protocol/content.md, "Release".
    @discardableResult
    func releaseIfOrphaned(
        _ reference: Reference,
        of manifest: ManifestID,
        sparingInFlight: Bool
    ) async throws(ClusterError) -> ReferenceFinding {
        switch reference.owner {
        case .version(let key, _), .upload(let key, _):
            await self.environment.failpoint(.checkReference)
            let now = try await self.chosenState(of: key)
            if self.names(now, manifest: manifest, owner: reference.owner) { return .needed }
            // The collector releases garbage after its grace, which readers rely on.
            if sparingInFlight, Self.isGarbage(reference.owner, in: now) { return .undecided }
            if sparingInFlight, await self.isInFlight(reference, of: manifest) {
                return .undecided
            }
            // What was read may change at any ballot up to the reference's ceiling. A value committed above it is
            // evidence (rule R4).
            let fence = try await self.fence(against: now, reference: reference, key: key)
            if self.names(fence, manifest: manifest, owner: reference.owner) { return .needed }
            // One confirmed since it was read may belong to an archived version (rule V14).
            var sparesConfirmed: Bool {
                #if INJECTED_BUGS
                if self.settings.injects(.confirmedReferenceReleased) { return false }
                #endif
                return !reference.confirmed
            }
            let remaining = try await self.manifests.release(
                manifest,
                reference.owner,
                fence: fence.ballot,
                sparesConfirmed: sparesConfirmed
            )
            return remaining == nil ? .released : .undecided
        case .manifest(let borrower):
            let finding = try await self.checkBorrower(borrower, of: manifest, sparingInFlight: sparingInFlight)
            guard finding == .released else { return finding }
            try await self.manifests.release(manifest, reference.owner, fence: borrower.creationBallot)
            return .released
        }
    }

    /// Whether a record names the manifest under the owner's version or upload.
    private func names(_ state: RegisterState, manifest: ManifestID, owner: ReferenceOwner) -> Bool {
        guard let entry = owner.entry?.entry else { return true }
        #if INJECTED_BUGS
        if self.settings.injects(.orphanSearchIgnoresRevisions), case .version(let id) = entry,
            var record = try? ObjectRecord(state.value)
        {
            record.revisions = []
            return record.names(manifest, in: id)
        }
        if self.settings.injects(.orphanSearchIgnoresManifest), let record = try? ObjectRecord(state.value) {
            return record.hasEntry(entry)
        }
        #endif
        // A record that cannot be read is no evidence.
        return (try? state.value.names(manifest, entry: entry)) ?? true
    }

    private static func isGarbage(_ owner: ReferenceOwner, in state: RegisterState) -> Bool {
        guard case .version(_, let id) = owner, let record = try? ObjectRecord(state.value) else { return false }
        return record.garbage.contains { $0.entry == .version(id) }
    }

    private func isInFlight(_ reference: Reference, of manifest: ManifestID) async -> Bool {
        if case .version(_, let version) = reference.owner {
            return await self.isInFlight(.version(version), by: reference.ceiling)
        }
        return await self.isInFlight(.manifest(manifest), by: manifest.creationBallot)
    }
}

// MARK: - Evidence

extension OrphanSearch {
    /// Whether a manifest that borrows from another still needs it.
    ///
    /// - Returns: `released` if the reference may be released: the borrower is deleted, or final without borrowing from
    ///   the manifest (rule R8).
    private func checkBorrower(
        _ borrower: ManifestID,
        of manifest: ManifestID,
        sparingInFlight: Bool
    ) async throws(ClusterError) -> ReferenceFinding {
        var state = try await self.metadata.read(.manifest(borrower))
        #if INJECTED_BUGS
        if self.treatsAsDeleted(state) { return .released }
        #endif
        if state.isAbsent {
            // Its creation may be in flight: absent is not deleted.
            if sparingInFlight, await self.isInFlight(.manifest(borrower), by: borrower.creationBallot) {
                return .undecided
            }
            switch try await self.manifests.preventCreation(borrower) {
            case .deleted, .tombstoned: return .released
            case .alive: state = try await self.metadata.read(.manifest(borrower))
            }
        }
        guard let body = state.body else { return .released }
        // A record that cannot be read is no evidence.
        guard let record = try? ManifestRecord(decoding: body) else { return .undecided }
        switch record.state {
        case .deleted: return .released
        case .open: return .undecided
        case .sealed:
            if record.borrows.contains(manifest) { return .needed }
            return record.isFinal ? .released : .undecided
        }
    }

    /// A value of the register that was chosen during the call.
    private func chosenState(of key: RegisterKey) async throws(ClusterError) -> RegisterState {
        try await self.metadata.read(key)
    }

    /// A value committed at a ballot above a reference's ceiling.
    private func fence(
        against now: RegisterState,
        reference: Reference,
        key: RegisterKey
    ) async throws(ClusterError) -> RegisterState {

        try await self.metadata.completing(key) { generation throws(RegisterError) in
            #if INJECTED_BUGS
            if let fence = try await self.uncertainFence(now, reference: reference, key: key, generation: generation) {
                return fence
            }
            #endif
            return try await self.metadata.proposer.recommit(
                key,
                generation: generation,
                above: reference.ceiling,
                deadline: self.metadata.settings.changeDeadline
            )
        }
    }
}

extension RegisterState {
    /// Whether nothing was ever committed, as far as the read shows: no evidence of a deletion.
    var isAbsent: Bool { self.value.map { $0.changeNumber == 0 } ?? true }
}
