#if INJECTED_BUGS

import Content
import MetadataClient
import ObjectStore
import Register
import Runtime
package import StoreModel

/// Orphan search with injected bugs.
extension OrphanSearch {
    /// Deletes the chunks of an absent manifest against the rules; nil if no bug is injected.
    func preventCreationWithBugs(_ manifest: ManifestID) async -> ChunkFinding? {
        let bugs = self.settings.injectedBugs
        if bugs.contains(.absentManifestIsDeleted) {
            return .orphans(keeping: [], isPrevented: false)
        }
        let key = RegisterKey.manifest(manifest)
        if bugs.contains(.preventionWithoutPrepare) {
            return await self.preventCreationWithoutPrepare(manifest)
        }
        if bugs.contains(.deletionAtCreationBallot) {
            return await self.delete(manifest, at: manifest.creationBallot)
        }
        if bugs.contains(.preventionBelowCreation) {
            let ballot = manifest.creationBallot.before
            guard await self.isEmpty(key, below: ballot) else { return .postponed }
            return await self.delete(manifest, at: ballot)
        }
        if bugs.contains(.preventionIgnoresMinority) {
            guard let prepared = try? await self.metadata.proposer.prepare(key),
                prepared.value == nil || !prepared.isChosen
            else { return .postponed }
            await self.environment.failpoint(.preventCreation)
            return await self.delete(manifest, at: prepared.ballot)
        }
        guard bugs.contains(.chunksDroppedBeforeDeletion) else { return nil }
        guard let prepared = try? await self.metadata.proposer.prepare(key), prepared.value == nil else {
            return .postponed
        }
        self.environment.background.run {
            await self.environment.failpoint(.preventCreation)
            _ = await self.delete(manifest, at: prepared.ballot)
        }
        return .orphans(keeping: [], isPrevented: true)
    }

    /// An accept at a ballot that no replica has promised: a creation may be chosen below it.
    package func preventCreationWithoutPrepare(_ manifest: ManifestID) async -> ChunkFinding {
        let key = RegisterKey.manifest(manifest)
        return await self.delete(manifest, at: self.metadata.ballots.ballot(above: manifest.creationBallot, for: key))
    }

    /// Has a majority accept the deletion of a manifest at a ballot, whatever it has.
    private func delete(_ manifest: ManifestID, at ballot: Ballot) async -> ChunkFinding {
        let value = RegisterValue(
            changeNumber: 1,
            recentOperations: [self.metadata.writer.newOperation()],
            body: ManifestRecord.neverCreated.encoded,
            hasGarbage: true
        )
        let outcome = try? await self.metadata.proposer.create(.manifest(manifest), at: ballot, value)
        return outcome == .created ? .orphans(keeping: [], isPrevented: true) : .postponed
    }

    /// Whether a majority promises this very ballot and has no value.
    private func isEmpty(_ key: RegisterKey, below ballot: Ballot) async -> Bool {
        guard let group = try? self.metadata.proposer.replicas.group(of: key) else { return false }
        let replies = await self.metadata.proposer.replicas.gather(
            .prepare(ballot),
            about: key,
            of: group,
            RoundOptions()
        ) { _ in false }
        let empty = replies.filter { $0.reply == .promised(accepted: .zero, value: nil) }
        return group.quorum.isMet(by: empty.map(\.replica))
    }

    /// False evidence: a value above a reference's ceiling that may not be chosen.
    ///
    /// - Returns: nil if no bug is injected.
    func uncertainFence(
        _ now: RegisterState,
        reference: Reference,
        key: RegisterKey,
        generation: UInt64
    ) async throws(RegisterError) -> RegisterState? {
        let bugs = self.settings.injectedBugs
        if self.trustsPlainRead(about: reference) {
            return RegisterState(
                ballot: Ballot(highestOf: reference.ceiling),
                value: now.value ?? RegisterValue(changeNumber: 0, recentOperations: [], body: nil, hasGarbage: false)
            )
        }
        if bugs.contains(.fenceNotCommitted) {
            let prepared = try await self.metadata.proposer.prepare(key, after: reference.ceiling)
            guard let value = prepared.value ?? now.value else { throw .contended }
            return RegisterState(ballot: prepared.ballot, value: value)
        }
        if bugs.contains(.fenceOnOneReplica) {
            let prepared = try await self.metadata.proposer.prepare(key, after: reference.ceiling)
            let reply = await self.metadata.proposer.replicas.send(
                .accept(prepared.ballot, prepared.recommitValue, generation: .max),
                about: key,
                of: prepared.group,
                replica: 0
            )
            guard reply == .accepted else { throw .contended }
            return RegisterState(ballot: prepared.ballot, value: prepared.recommitValue)
        }
        guard bugs.contains(.orphanSearchLowFence) else { return nil }
        let state = try await self.metadata.proposer.recommit(
            key,
            generation: generation,
            deadline: self.metadata.settings.changeDeadline
        )
        // Above the ceiling that was read only, not above a raised one.
        return RegisterState(ballot: max(state.ballot, reference.ceiling.after), value: state.value)
    }

    /// Whether a reference is released without any evidence.
    private func trustsPlainRead(about reference: Reference) -> Bool {
        if self.settings.injects(.orphanSearchWithoutFence) { return true }
        guard case .upload = reference.owner else { return false }
        return self.settings.injects(.orphanSearchReleasesOpen)
    }

    /// Whether an absent or open manifest counts as deleted.
    func treatsAsDeleted(_ state: RegisterState) -> Bool {
        if state.isAbsent { return self.settings.injects(.absentOwnerIsDeleted) }
        guard self.settings.injects(.borrowReleasedWhileOpen), let body = state.body else { return false }
        return (try? ManifestRecord(decoding: body))?.state == .open
    }
}

extension ObjectRecord {
    /// Whether the record has the entry, whichever manifest it names.
    func hasEntry(_ entry: Entry) -> Bool {
        switch entry {
        case .upload: false
        case .version(let id): self.holders.contains { $0.id == id }
        }
    }
}

#endif
