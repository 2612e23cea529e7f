package import ObjectStore
import PeerProtocol
package import Register
import Runtime
package import StoreModel
import Synchronization

/// Changes registers for this coordinator: one proposal at a time for each register, with all changes that have arrived
/// meanwhile, and with as few rounds as possible.
package final class RegisterWriter: Sendable {
    package let proposer: RegisterProposer<ClusterReplicas>
    let settings: MetadataSettings
    let contended = ContendedKeys()
    private let environment: Environment
    private let instruments: MetadataInstruments
    private let queue = ChangeQueue()
    private let ballots = PreparedBallotCache()
    private let observer = Mutex(Observer())

    private struct Observer {
        weak var compactor: (any RecordCompactor)?
        weak var client: MetadataClient?
        weak var dispatcher: (any OutboxObserver)?
    }

    init(
        proposer: RegisterProposer<ClusterReplicas>,
        environment: Environment,
        settings: MetadataSettings,
        instruments: MetadataInstruments
    ) {
        self.proposer = proposer
        self.environment = environment
        self.settings = settings
        self.instruments = instruments
    }

    /// The compactor that is notified of each object record that this node writes; held weakly.
    package var compactor: (any RecordCompactor)? {
        get { self.observer.withLock { $0.compactor } }
        set { self.observer.withLock { $0.compactor = newValue } }
    }

    /// The dispatcher that gets the outboxes which this node writes; held weakly.
    package var dispatcher: (any OutboxObserver)? {
        get { self.observer.withLock { $0.dispatcher } }
        set { self.observer.withLock { $0.dispatcher = newValue } }
    }

    /// The client that this writer belongs to, which reads buckets; held weakly.
    var client: MetadataClient? {
        get { self.observer.withLock { $0.client } }
        set { self.observer.withLock { $0.client = newValue } }
    }

    private var now: MonotonicInstant { self.environment.time.now }

    /// Number of attempts lost to other coordinators after which a change yields, if it may.
    private var lostMax: Int { max(1, self.settings.forwardAfter) }

    /// A random operation id.
    package func newOperation() -> OperationID { OperationID(self.environment.random.next()) }

    /// Prepares a ballot ahead of a change.
    ///
    /// - Returns: nil if that fails or is not needed: there is one already, or it would preempt another change.
    func prepare(_ key: RegisterKey) async -> SharedBallot? {
        let now = self.now
        if self.queue.isBusy(key) || self.contended.contains(key, at: now) { return nil }
        guard self.ballots.beginPrepare(key, at: now) else { return nil }
        let prepared = await self.proposer.prepareOnce(key)
        return self.ballots.endPrepare(key, prepared: prepared, at: self.now)
    }

    /// Changes one register: see ``RegisterProposer``.
    ///
    /// - Throws: `RegisterError`, ``Yielded``, or the error of the reference's `raise`.
    package func change<Change: RegisterChange>(
        _ key: RegisterKey,
        _ change: Change,
        _ terms: WriteTerms
    ) async throws -> Changed<Change.Outcome> {
        let started = self.now
        defer { self.instruments.finished("change", key, in: self.now.elapsed(since: started)) }
        let deadline = started.advanced(by: terms.deadline ?? self.settings.changeDeadline)
        var proposed: any RegisterChange = change
        #if INJECTED_BUGS
        proposed = self.withRevisionBugs(change, at: key, generation: terms.generation) ?? self.withBugs(change)
        var terms = terms
        if self.settings.injects(.abandonedWriteProposed) { terms.isAbandoned = nil }
        #endif
        let queued = QueuedChange(proposed, terms, deadline: deadline)
        switch self.queue.append(queued, of: key) {
        // The queue drains in a separate task, so that cancelling one change does not end others.
        case .first: self.environment.background.run { await self.drainQueue(key) }
        case .waiting: break
        case .refused: throw RegisterError.contended
        }
        let changed = try await queued.result.value.get()
        guard let outcome = changed.outcome as? Change.Outcome else {
            preconditionFailure("A change has outcomes of one type.")
        }
        return Changed(outcome: outcome, state: changed.state)
    }

    /// Changes one register, and converts all errors to `ClusterError`.
    package func change<Change: RegisterChange>(
        _ key: RegisterKey,
        generation: UInt64 = 0,
        _ change: Change,
        reference: ReferenceGuard? = nil,
        beforeAccept: (@Sendable () async throws -> Void)? = nil,
        isAbandoned: (@Sendable () -> Bool)? = nil
    ) async throws(ClusterError) -> Changed<Change.Outcome> {
        var terms = WriteTerms(generation: generation, reference: reference)
        terms.beforeAccept = beforeAccept
        terms.isAbandoned = isAbandoned
        do {
            return try await self.change(key, change, terms)
        } catch let error as ClusterError {
            throw error
        } catch let error as RegisterError {
            throw ClusterError(error)
        } catch {
            throw ClusterError(.internalError, cause: error)
        }
    }

    /// Proposes the waiting changes of a register, batch after batch, until there are none.
    private func drainQueue(_ key: RegisterKey) async {
        while let changes = self.queue.next(key) {
            let now = self.now
            for change in changes where change.deadline <= now {
                change.fail(RegisterError.contended)
            }
            let open = changes.filter { $0.deadline > now }
            guard let deadline = open.map(\.deadline).max() else { continue }
            // The messages of a batch carry the request id of its first change.
            let rest = await RequestContext.$current.withValue(open[0].context) {
                var batch = Batch(key, open)
                let own = self.ballots.takeOwnChange(of: key, at: now)
                var options = ChangeOptions(
                    prepared: await self.preparedBallot(for: batch, after: own),
                    deadline: now.duration(to: deadline),
                    ownLastOperation: own?.operation,
                    lostMax: batch.mayYield ? self.lostMax : nil
                )
                if let id = key.bucket {
                    options.generationBehindFence = { least in
                        let bucket = try? await self.client?.bucket(withID: id, atLeast: least)
                        return bucket?.state == .active ? bucket?.generation : nil
                    }
                }
                var ballots: [Ballot] = []
                let result = await self.proposer.change(
                    key,
                    operation: self.newOperation(),
                    generation: batch.generation,
                    options,
                    CombinedChange(open.map(\.change), checkingRecordOf: key)
                ) { ballot, outcome in
                    ballots.append(ballot)
                    #if INJECTED_BUGS
                    if self.settings.injects(.combinedCeilingNotRaised) {
                        return await batch.prepareFirst(outcome, at: ballot)
                    }
                    #endif
                    return await batch.prepare(outcome, at: ballot)
                }
                self.learn(from: result, key, generation: batch.generation)
                if case .object = key, case .success(let changed?) = result.result, let body = changed.state.body,
                    ObjectRecord.hasOutbox(in: body)
                {
                    self.dispatcher?.recordChosen(body, at: key, proposedAt: ballots)
                }
                return batch.finish(result)
            }
            self.instruments.proposed(open.count - rest.count)
            self.queue.putBack(rest, of: key)
        }
    }

    /// The ballot to begin with; nil if the change has to prepare one.
    ///
    /// The ballot promised with this coordinator's last change is preferred, since it is newer than any prepared before
    /// it. Otherwise the highest ballot prepared ahead is used. The value that a prepare returned counts as a fresh
    /// read only for the operation that sent the prepare.
    private func preparedBallot(for batch: Batch, after own: PreparedBallotCache.OwnChange?) async -> PreparedBallot? {
        if let next = own?.next { return next }
        var shared = batch.changes.compactMap(\.promised)
        if let other = await self.ballots.takeEarlyBallot(of: batch.key) { shared.append(other) }
        shared.sort { $0.ballot > $1.ballot }
        for candidate in shared {
            guard let prepared = candidate.take() else { continue }
            let isOwn = batch.changes.count == 1 && batch.changes[0].promised === candidate
            #if INJECTED_BUGS
            if self.settings.injects(.earlyBallotIsEvidence) { return prepared }
            #endif
            return isOwn ? prepared : prepared.asCached
        }
        return nil
    }

    /// Records the ballot for the next change, and whether the register is contended or suspect.
    private func learn(from result: CombinedResult, _ key: RegisterKey, generation: UInt64) {
        if case .success(let changed?) = result.result, let operation = changed.name {
            let change = PreparedBallotCache.OwnChange(operation: operation, next: changed.next)
            self.ballots.insert(change, of: key, at: self.now)
            if case .object = key, let body = changed.state.body {
                self.compactor?.recordChanged(key, to: body, generation: generation)
            }
        }
        if case .failure(.damaged) = result.result { self.client?.local.suspects.insert(key) }
        if result.lost >= self.lostMax { self.contended.insert(key, at: self.now) }
    }
}
