package import Content
package import ObjectStore
package import PeerProtocol
package import Register
import Runtime
package import StoreModel

/// The call path of a change, from an operation to the network:
///
///     MetadataClient.change        retries after a fence or a pending rename
///      │ └─ ChangeForwarder        contended keys: the affinity node executes the change
///      ▼
///     RegisterWriter.change        appends to the register's queue, waits for the result
///      ▼  (task of the queue)
///     RegisterWriter.drainQueue    one proposal for all waiting changes
///      ▼
///     RegisterProposer.change      Paxos: prepare (unless a ballot is cached), accept
///      ▼
///     ClusterReplicas.gather       one round: all replicas, until enough have replied
///      ▼
///     RoundExchange.run            sends the requests, collects replies and timer events
///      ▼
///     PeerCaller.send              one message to each remote replica
extension MetadataClient {
    /// Prepares a ballot on a key ahead of the change; nil if that fails.
    package func promise(_ key: RegisterKey) async -> SharedBallot? {
        await self.writer.prepare(key)
    }

    /// Reads the bucket that an operation writes to, and prepares a ballot at the same time.
    ///
    /// An operation on many keys passes the `bucket` that it has read for all of them.
    ///
    /// - Returns: the ballot, too; nil if the change has to prepare one.
    package func prepare(
        _ name: ObjectName,
        in bucket: BucketRecord? = nil
    ) async throws(ClusterError) -> (ObjectLocation, SharedBallot?) {
        if let bucket { return (ObjectLocation(name: name, bucket: bucket), nil) }
        let found = try await self.withCachedBucket(in: name.bucket, revalidate: self.writableBucket) {
            await self.promise(ObjectLocation(name: name, bucket: $0).key)
        }
        return (ObjectLocation(name: name, bucket: found.bucket), found.result ?? nil)
    }

    /// Returns a reference ceiling that should cover the ballot of the key's next proposal, or the `promised` one.
    package func ceiling(for key: RegisterKey, promised: Ballot? = nil) -> Ballot {
        (promised ?? self.ballots.ballot(above: .zero, for: key)).ceiling(at: self.environment.time.wallMicroseconds)
    }

    /// Changes the register of an object or a part.
    ///
    /// Retries with the bucket's new generation after a fence, and ends a rename that is pending at the object.
    package func change<Change: RegisterChange>(
        _ target: ObjectLocation,
        _ change: Change,
        _ terms: WriteTerms
    ) async throws(ClusterError) -> Change.Outcome {
        try await self.change(target, terms) { _ in change }
    }

    /// Changes the register of an object or a part with a change built from the bucket's settings.
    ///
    /// `make` receives the bucket record whose generation the accept carries, and is called again for each new
    /// generation, so no change built from old settings takes effect after a fence. Source: docs/protocol/versions.md.
    package func change<Change: RegisterChange>(
        _ target: ObjectLocation,
        _ terms: WriteTerms,
        making make: (BucketRecord) async throws -> Change
    ) async throws(ClusterError) -> Change.Outcome {
        try await self.retrying(target, terms: terms, making: make) { mutation, retries in
            guard case .object = target.key else {
                // Parts and uploads have neither renames nor snapshots.
                let changed = try await self.writer.change(target.key, mutation.base, retries.terms)
                return .executed(changed.outcome)
            }
            return try await self.writer.change(target.key, mutation, retries.terms).outcome
        }
    }

    /// Changes an object's register, and forwards to the affinity node if the key is contended.
    package func change<Change: ForwardableChange>(
        _ target: ObjectLocation,
        as kind: ChangeRequest.Kind,
        _ terms: WriteTerms,
        making make: (BucketRecord) async throws -> Change
    ) async throws(ClusterError) -> Change.Outcome {
        try await self.retrying(target, terms: terms, making: make) { mutation, retries in
            guard target.job == nil else {
                // Another node could not check the job before its accept.
                return try await self.writer.change(target.key, mutation, retries.terms).outcome
            }
            if let outcome = try await self.forwardIfContended(mutation, as: kind, retries: retries) {
                return outcome
            }
            retries.propose(
                within: self.timeLeft(retries),
                mayYield: self.forwarder.affinityNode(of: target.key) != nil
            )
            return try await self.writer.change(target.key, mutation, retries.terms).outcome
        }
    }

    /// Builds and proposes a change until it has an outcome; ``ChangeRetries`` bounds the loop.
    private func retrying<Change: RegisterChange>(
        _ target: ObjectLocation,
        terms: WriteTerms,
        making make: (BucketRecord) async throws -> Change,
        propose: (ObjectMutation<Change>, inout ChangeRetries) async throws -> ObjectMutation<Change>.Outcome
    ) async throws(ClusterError) -> Change.Outcome {
        var retries = ChangeRetries(target, terms, at: self.environment.time.now)
        while true {
            if self.refusal(at: target, by: retries.bucket, terms) != nil {
                let bucket = try await self.thawedBucket(of: target, terms)
                try retries.fenced(bucket, at: self.environment.time.now)
            }
            do {
                let change = try await make(retries.bucket)
                var context = WriteContext(of: retries.bucket, under: self.clusterFormat)
                if terms.keepsImportState { context.importStates = .kept }
                context.feed = try self.feed(at: target.key, in: retries.bucket, terms: terms)
                #if INJECTED_BUGS
                if self.settings.injects(.renameArrivesWithoutEvent), change is PrepareRenameChange {
                    context.feed = nil
                }
                if self.settings.injects(.deletionNotRemembered), change is DeleteChange {
                    context.importStates = .removed
                }
                #endif
                let mutation = ObjectMutation(change, context: context)
                if retries.needsPermissions { try await target.name.bucket.confirmPermissions() }
                switch try await propose(mutation, &retries) {
                case .executed(let outcome): return outcome
                case .pending(let rename): try await self.end(rename, before: &retries)
                case .full: try await self.prune(before: &retries)
                case .outboxFull:
                    // Other users, and the dead letters that make room, need the places.
                    BatchPlace.current?.giveUp()
                    await self.environment.time.sleep(for: try retries.pauseForOutbox())
                    retries.restart(at: self.environment.time.now)
                }
            } catch { try await self.recover(&retries, from: error) }
        }
    }

    /// Nil unless the register is that of an object which a subscription or replication covers.
    private func feed(
        at register: RegisterKey,
        in bucket: BucketRecord,
        terms: WriteTerms
    ) throws(RecordError) -> FeedContext? {
        guard case .object(_, let key) = register,
            bucket.settings[.notification] ?? bucket.settings[.replication] != nil
        else { return nil }
        let now = HybridTime(microseconds: self.environment.time.wallMicroseconds)
        return FeedContext(
            of: key,
            rules: try bucket.settings.notificationRules(),
            replication: self.replication(of: key, in: bucket, copySource: terms.copySource?()),
            at: now,
            isCopy: terms.isCopy
        )
    }

    private func replication(of key: ObjectKey, in bucket: BucketRecord, copySource: CopiedObject?)
        -> ReplicationContext?
    {
        #if INJECTED_BUGS
        if self.settings.injects(.destructionPassedOn) {
            var context = ReplicationContext(of: key, in: bucket, copySource: copySource)
            context?.hasVersions = false
            return context
        }
        if self.settings.injects(.destructionNotMirrored),
            var context = ReplicationContext(of: key, in: bucket, copySource: copySource)
        {
            if context.scope == .mirror, context.hasVersions { context.scope = .objects }
            return context
        }
        if self.settings.injects(.unsentWriteLeavesNoGap) {
            var context = ReplicationContext(of: key, in: bucket, copySource: copySource)
            context?.ordersDeletions = false
            return context
        }
        #endif
        return ReplicationContext(of: key, in: bucket, copySource: copySource)
    }

    /// Forwards a change to the key's affinity node if the key is contended.
    ///
    /// - Returns: nil if this node has to propose the change.
    private func forwardIfContended<Change: ForwardableChange>(
        _ change: ObjectMutation<Change>,
        as kind: ChangeRequest.Kind,
        retries: ChangeRetries
    ) async throws(RegisterError) -> ObjectMutation<Change>.Outcome? {
        let key = retries.location.key
        let now = self.environment.time.now
        let contended = self.writer.contended
        guard retries.hasYielded || self.settings.forwardAfter == 0 || contended.contains(key, at: now) else {
            return nil
        }
        contended.insert(key, at: now)
        var terms = retries.terms
        terms.deadline = self.timeLeft(retries)
        let outcome = try await self.forwarder.forward(
            key,
            change: change,
            as: kind,
            terms: terms,
            context: change.context
        )
        if outcome != nil { contended.insert(key, at: self.environment.time.now) }
        return outcome
    }

    /// Makes room for a revision, so that the change can be tried again.
    private func prune(before retries: inout ChangeRetries) async throws(ClusterError) {
        let bucket = try await self.sameBucket(retries.location)
        await self.makeRoom(at: retries.location)
        try await self.changeDespiteFence(
            retries.location.key,
            change: PruneChange(by: bucket, under: self.clusterFormat),
            generation: bucket.generation
        )
        try retries.pruned(by: bucket, at: self.environment.time.now)
    }

    /// Forwarding and all proposals share one ``MetadataSettings/changeDeadline``.
    private func timeLeft(_ retries: ChangeRetries) -> Duration {
        self.settings.changeDeadline - self.environment.time.now.elapsed(since: retries.began)
    }

    /// Returns if the change is to be tried again after an error; throws otherwise.
    private func recover(_ retries: inout ChangeRetries, from error: any Error) async throws(ClusterError) {
        switch error {
        case is Yielded: retries.yielded()
        case RegisterError.fenced:
            let bucket = try await self.sameBucket(retries.location)
            try retries.fenced(bucket, at: self.environment.time.now)
        case let error as RegisterError: throw ClusterError(error)
        case let error as ClusterError: throw error
        default: throw ClusterError(.internalError, cause: error)
        }
    }

    /// Reads a location's bucket again, and throws unless it is writable and has the same id.
    func sameBucket(_ target: ObjectLocation) async throws(ClusterError) -> BucketRecord {
        let bucket = try await self.writableBucket(target.name.bucket)
        guard bucket.id == target.bucket.id else { throw ClusterError(.bucketNotFound) }
        return bucket
    }
}
