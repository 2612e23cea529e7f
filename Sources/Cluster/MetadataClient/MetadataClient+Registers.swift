import Content
package import ObjectStore
package import PeerProtocol
import Placement
package import Register
import Runtime
package import StoreModel

extension MetadataClient {
    /// Runs `body` for each register, ``MetadataSettings/parallelRepairs`` at the same time.
    ///
    /// - Returns: the outcomes in the order of `keys`; fewer in a cancelled task.
    package func inParallel<Outcome: Sendable>(
        _ keys: [RegisterKey],
        _ body: @escaping @Sendable (RegisterKey) async -> Outcome
    ) async -> [(key: RegisterKey, outcome: Outcome)] {
        let outcomes = await self.environment.background.map(keys, width: self.settings.parallelRepairs, body)
        return zip(keys, outcomes).compactMap { key, outcome in outcome.map { (key, $0) } }
    }

    /// Runs `body` for many items at the same time, whose requests share messages and syncs.
    ///
    /// All callers together run two batches at most, so `body` must not call this again.
    ///
    /// - Returns: the outcomes in the order of `items`; fewer in a cancelled task.
    package func inBatches<Item: Sendable, Outcome: Sendable>(
        _ items: [Item],
        _ body: @escaping @Sendable (Item) async -> Outcome
    ) async -> [(key: Item, outcome: Outcome)] {
        let outcomes = await RequestBatcher.batching {
            await self.environment.background.map(items, width: RequestBatcher.requestsMax) { item in
                let place = BatchPlace(among: self.batchedItems)
                await place.take()
                defer { place.giveUp() }
                return await BatchPlace.$current.withValue(place) { await body(item) }
            }
        }
        return zip(items, outcomes).compactMap { item, outcome in outcome.map { (item, $0) } }
    }

    /// Runs long work of an item without its place in the batches, and then queues for one again.
    ///
    /// Otherwise one job could keep all places from deletions, repair and the other jobs.
    ///
    /// - Precondition: the caller runs in the `body` of ``inBatches(_:_:)``.
    package func outsideBatch<Value, Failure: Error>(
        _ work: () async throws(Failure) -> Value
    ) async throws(Failure) -> Value {
        BatchPlace.current?.giveUp()
        let result: Result<Value, Failure>
        do throws(Failure) { result = .success(try await work()) } catch {
            result = .failure(error)
        }
        await BatchPlace.current?.take()
        return try result.get()
    }

    /// Whether a member responds as release 0.2.0.
    ///
    /// The registers that 0.3.0 has added are then empty, and that member would not understand a read of them.
    ///
    /// An older local ``clusterFormat`` does not prove this: a node without data, or one that was down at the end of
    /// an upgrade, learns the format later than the others. No message is sent once it has learned it.
    package func hasOlderMember() async -> Bool {
        guard self.clusterFormat < .second, let layout = self.layouts.layout else { return false }
        return await gather(
            from: layout.members,
            background: self.environment.background,
            request: { node in
                // A member that does not respond proves nothing.
                try? await self.caller.formats(of: node, within: self.settings.registerTimeout)
            },
            enough: { $0.last?.reply.map { $0.newest < .second || $0.cluster >= .second } ?? false }
        ).contains { $0.reply.map { $0.newest < .second } ?? false }
    }

    /// The active jobs and the last ended ones, oldest first.
    package func jobs() async throws(ClusterError) -> [JobRecord] {
        if await self.hasOlderMember() { return [] }
        let body = try await self.read(.jobs).body
        return try self.records.decoding(.jobs) { try JobsRecord(body: body).jobs }
    }

    /// The descriptions of the other members that are up.
    package func describeMembers() async -> [NodeDescription] {
        await gather(
            from: (self.layouts.layout?.members ?? []).filter { $0 != self.caller.own },
            background: self.environment.background,
            request: { node in
                // Any error means that the node is not up.
                try? await self.caller.describe(node, within: self.settings.registerTimeout)
            },
            enough: { _ in false }
        ).compactMap { $0.reply }
    }

    /// The members that are up, this one included.
    package func nodesUp() async -> Set<NodeID> {
        Set(await self.describeMembers().map(\.node.id) + [self.caller.own])
    }

    /// This node's index among the replicas of a row: the first one collects its garbage.
    package func turn(of key: RegisterKey) -> Int {
        let replicas = self.layouts.layout?.replicaSet(of: key.partition) ?? []
        return replicas.firstIndex(of: self.caller.own) ?? replicas.count
    }

    /// Has the local replica accept what is chosen, if its row lists work that is done already.
    ///
    /// Otherwise each pass would read the row again, and enough such rows would fill whole passes. A chosen accept may
    /// be repeated, behind any fence. If the local row is newer, only a recommit decides whether its value is chosen.
    package func updateOwnReplica(_ key: RegisterKey, to state: RegisterState) async throws {
        guard let value = state.value,
            case .conflict(let newest) = try await self.local.register(
                key,
                .accept(state.ballot, value, generation: .max)
            )
        else { return }
        _ = try await self.completing(key) { generation throws(RegisterError) in
            try await self.proposer.recommit(
                key,
                generation: generation,
                above: newest,
                deadline: self.settings.registerTimeout
            )
        }
    }

    /// Changes an object's register even if the bucket is being deleted, or is deleted: for cleanup after an operation.
    ///
    /// `generation` is the last known one of the bucket.
    @discardableResult
    package func changeDespiteFence<Change: RegisterChange>(
        _ key: RegisterKey,
        change: Change,
        generation: UInt64,
        reference: ReferenceGuard? = nil
    ) async throws(ClusterError) -> Change.Outcome {
        var generation = generation
        for _ in 0..<Self.fencesMax {
            do throws(ClusterError) {
                return try await self.writer.change(key, generation: generation, change, reference: reference).outcome
            } catch {
                guard case .fenced(let least)? = error.cause as? RegisterError else { throw error }
                generation = try await self.generation(of: key, atLeast: least)
            }
        }
        throw ClusterError(.busy)
    }

    /// The generation that allows writes to rows of a bucket whose deletion has begun.
    ///
    /// After the deletion any generation does. A late write that only a minority has is purged first: otherwise it
    /// would be completed and never be collected.
    func generation(of key: RegisterKey, atLeast least: UInt64) async throws(ClusterError) -> UInt64 {
        guard let id = key.bucket else { return least }
        guard let record = try await self.bucket(withID: id, atLeast: least) else {
            if case .object = key {
                _ = try await self.writer.change(key, generation: .max, PurgeKeyChange(writesAlways: true))
            } else if case .upload = key {
                _ = try await self.writer.change(
                    key,
                    generation: .max,
                    UploadRegisterChange.close(at: self.ballots.now())
                )
            }
            return .max
        }
        guard record.state != .deleting else { throw ClusterError(.busy) }
        return record.generation
    }
}
