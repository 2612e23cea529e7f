import Content
package import ObjectStore
import Register
import Runtime
package import StoreModel

/// Reads, completes and aborts multipart uploads in their registers.
///
/// Each `target` is the location of the upload's object. Source: docs/protocol/uploads.md.
package struct UploadRegisters: Sendable {
    /// Maximum attempts of a change that finds another completion of the upload in progress.
    private static let attemptsMax = 8

    private let metadata: MetadataClient

    package init(_ metadata: MetadataClient) { self.metadata = metadata }

    /// Reads an upload; nil unless it is open.
    package func find(_ id: UploadID, of target: ObjectLocation) async throws(ClusterError) -> Upload? {
        guard let record = try await self.record(id, of: target), !record.isClosed else { return nil }
        if record.state == .open { return record.upload }
        if try await self.metadata.recordWithPendingRename(target).hasClosed(id) { return nil }
        // The key forgets a completion only after the upload is closed (rule U4).
        return try await self.record(id, of: target)?.isClosed == false ? record.upload : nil
    }

    /// Records a completion in the upload's register, after resolving any other (rules U2 and U5).
    ///
    /// - Returns: a guard that raises the entry's ceiling to cover the ballots of the key's change, or throws an error
    ///   caused by ``Preempted``; nil if the upload is closed.
    package func enter(
        _ completion: UploadRecord.Completion,
        _ id: UploadID,
        of target: ObjectLocation
    ) async throws(ClusterError) -> ReferenceGuard? {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.completionWithoutEntry) {
            return ReferenceGuard(ceiling: completion.ceiling) { _ in }
        }
        #endif
        guard try await self.changeOpen(id, of: target, { _ in .enter(completion) }) else { return nil }
        return ReferenceGuard(ceiling: completion.ceiling) { ballot in
            let higher = UploadRecord.Completion(version: completion.version, ceiling: ballot.ceiling)
            guard try await self.change(id, of: target, change: .enter(higher)).isApplied else {
                throw ClusterError(.busy, cause: Preempted())
            }
        }
    }

    /// Another completion, or an abort, has removed the entry of a completion.
    package struct Preempted: Error {}

    /// Aborts an upload unless it is completed (rule U6), if the bucket's settings allow it.
    ///
    /// - Returns: whether it was aborted.
    package func abort(
        _ id: UploadID,
        of target: ObjectLocation,
        if isAllowed: (BucketRecord) -> Bool = { _ in true }
    ) async throws(ClusterError) -> Bool {
        let now = self.metadata.ballots.now()
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.abortOfACompletingUpload) {
            return try await self.change(id, of: target, change: .close(at: now)).isApplied
        }
        #endif
        return try await self.changeOpen(id, of: target) { isAllowed($0) ? .abort(at: now) : .keep }
    }

    /// Closes an upload that a chosen record of its key has in its garbage list (rule U4).
    package func close(_ id: UploadID, of key: RegisterKey, generation: UInt64) async throws(ClusterError) {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.entryRemovedBeforeUploadIsClosed) { return }
        #endif
        let close = UploadRegisterChange.close(at: self.metadata.ballots.now())
        try await self.metadata.changeDespiteFence(key.register(of: id), change: close, generation: generation)
    }

    /// Applies a change to an open upload, after awaiting or resolving a completion in progress.
    private func changeOpen(
        _ id: UploadID,
        of target: ObjectLocation,
        _ make: (BucketRecord) -> UploadRegisterChange
    ) async throws(ClusterError) -> Bool {
        var awaited: VersionID?
        for attempt in 1...Self.attemptsMax {
            let outcome = try await self.metadata.change(target.upload(id), WriteTerms(), making: make)
            guard !outcome.isApplied, case .completing(let other)? = outcome.record?.state else {
                return outcome.isApplied
            }
            if other.version == awaited {
                try await self.decide(other, id: id, of: target)
            } else {
                // Most completions finish in this time.
                awaited = other.version
                await self.metadata.proposer.replicas.pause(upTo: .milliseconds(50) * attempt)
            }
        }
        throw ClusterError(.busy, "other requests are completing the upload")
    }

    /// Closes the upload if a completion has added its version; otherwise prevents that (rule U5).
    private func decide(
        _ completion: UploadRecord.Completion,
        id: UploadID,
        of target: ObjectLocation
    ) async throws(ClusterError) {
        let value = try await self.fence(completion, at: target).value
        let isCompleted = try self.metadata.records.decoding(target.key) { try ObjectRecord(value) }.hasClosed(id)
        _ = try await self.change(
            id,
            of: target,
            change: isCompleted ? .close(at: self.metadata.ballots.now()) : .reopen(completion)
        )
    }

    /// Recommits the key above the completion's ceiling, so that no late accept of it can succeed.
    private func fence(
        _ completion: UploadRecord.Completion,
        at target: ObjectLocation
    ) async throws(ClusterError) -> RegisterState {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.completionJudgedWithoutFence) {
            return try await self.metadata.state(target)
        }
        #endif
        return try await self.metadata.recommit(
            target.key,
            generation: target.bucket.generation,
            above: completion.ceiling
        )
    }

    private func change(
        _ id: UploadID,
        of target: ObjectLocation,
        change: UploadRegisterChange
    ) async throws(ClusterError) -> UploadRegisterChange.Outcome {
        try await self.metadata.change(target.upload(id), change, WriteTerms())
    }

    private func record(_ id: UploadID, of target: ObjectLocation) async throws(ClusterError) -> UploadRecord? {
        let value = try await self.metadata.state(target.upload(id)).value
        return try self.metadata.records.decoding(target.upload(id).key) { try UploadRecord(value) }
    }
}

extension MetadataClient {
    package var uploads: UploadRegisters { UploadRegisters(self) }
}
