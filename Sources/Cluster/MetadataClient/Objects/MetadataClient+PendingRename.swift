import Content
package import ObjectStore
import Register
import Runtime
package import StoreModel

/// Pending renames: a coordinator that finds one ends it.
///
/// Source: docs/protocol/renaming.md.
extension MetadataClient {
    /// Maximum attempts of a read that finds a different pending rename at its key each time.
    private static let readsMax = 10

    /// Ends the rename that a change has found, so that the change can be tried again.
    func end(_ rename: PendingRename, before retries: inout ChangeRetries) async throws(ClusterError) {
        // Random backoff prevents a livelock of two renames that keep aborting each other.
        if retries.renames > 0 { await self.proposer.replicas.pause(upTo: .milliseconds(50)) }
        do throws(ClusterError) {
            try await self.end(rename, at: retries.location.key, generation: retries.bucket.generation)
        } catch {
            // Only the rename's outcome is unknown; the caller's change certainly had no effect.
            guard error.code == .outcomeUnknown else { throw error }
            throw ClusterError(.quorumUnavailable, cause: error)
        }
        try retries.renameEnded(at: self.environment.time.now)
    }

    /// Ends a rename that is pending at a key: commits or aborts it.
    package func end(_ rename: PendingRename, at key: RegisterKey, generation: UInt64) async throws(ClusterError) {
        guard case .object(let bucket, _) = key else { return }
        switch rename {
        case .incoming(let incoming):
            let decide = ResolveRenameChange(incoming)
            let source = RegisterKey.object(bucket, incoming.source)
            let isCommitted = try await self.changeDespiteFence(source, change: decide, generation: generation)
            await self.environment.failpoint(.rename)
            let arrive = ApplyRenameChange(incoming.version.id, isCommitted: isCommitted)
            try await self.arrive(arrive, at: key, generation: generation)
        case .moved(let arrival, let target):
            let arrive = ApplyRenameChange(arrival, isCommitted: true)
            let target = RegisterKey.object(bucket, target)
            try await self.arrive(arrive, at: target, generation: generation)
            let forget = ForgetRenameChange(arrival)
            try await self.changeDespiteFence(key, change: forget, generation: generation)
        }
    }

    private func arrive(_ change: ApplyRenameChange, at key: RegisterKey, generation: UInt64) async throws(ClusterError)
    {
        switch try await self.changeDespiteFence(key, change: change, generation: generation) {
        case .done: return
        case .refused(let refusal): throw ClusterError(refusal)
        }
    }

    /// The record that readers see at the target of a pending rename.
    ///
    /// The version has moved if the source's record says so. Otherwise the target is read again: if the rename is still
    /// pending there, the version had not moved, because the source forgets a rename only after the target has applied
    /// it.
    func resolve(
        _ record: ObjectRecord,
        incoming: IncomingVersion,
        target: ObjectLocation
    ) async throws(ClusterError) -> ObjectRecord {
        var record = record
        var incoming = incoming
        for _ in 0..<Self.readsMax {
            let name = ObjectName(target.name.bucket, incoming.source)
            let source = ObjectLocation(name: name, bucket: target.bucket)
            await self.environment.failpoint(.rename)
            let there = try await self.recordWithPendingRename(source)
            if case .moved(incoming.version.id, _)? = there.pending { return record.arrived }
            #if INJECTED_BUGS
            if self.settings.injects(.renameWithoutSecondRead) {
                return record.withoutPendingRename
            }
            #endif
            record = try await self.recordWithPendingRename(target)
            guard let now = record.incoming else { return record }
            guard now.version.id != incoming.version.id else {
                record.pending = nil
                return record
            }
            incoming = now
        }
        throw ClusterError(.busy, facts: ["renames": "\(Self.readsMax)"])
    }
}
