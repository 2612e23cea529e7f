import Coordinator
import Jobs
import MetadataClient
import Node
import ObjectStore
import SimulatedRuntime
import Snapshots
import StoreModel
import Synchronization

/// Creates, reads and deletes snapshots, and restores from them.
extension SnapshotClient {
    /// Snapshots above which one is deleted with each new one.
    private static let keptMax = 4

    func takeSnapshot() async {
        let start = self.simulator.nanoseconds
        let result = await self.cluster.execute("snapshot") { coordinator throws(ClusterError) in
            try await self.cluster.features(of: coordinator).snapshots.create(SnapshotRequest(of: self.bucket)).snapshot
        }
        guard case .success(let snapshot)? = result else { return }
        let index = self.state.withLock { state in
            state.taken.append(Taken(snapshot: snapshot, window: start...self.simulator.nanoseconds))
            return state.taken.count - 1
        }
        await self.verify(index, keys: [])
        let kept = self.kept
        guard kept.count > Self.keptMax else { return }
        let victim = self.simulator.draw { $0.pick(kept) }
        self.state.withLock { $0.taken[victim].isDeleted = true }
        await self.delete(self.state.withLock { $0.taken[victim].snapshot })
    }

    /// The indices of the snapshots whose deletion has not been sent.
    private var kept: [Int] {
        self.state.withLock { state in state.taken.indices.filter { !state.taken[$0].isDeleted } }
    }

    @discardableResult
    private func delete(_ snapshot: Snapshot) async -> Bool {
        let result = await self.cluster.execute("delete the snapshot \(snapshot.generation)") {
            coordinator throws(ClusterError) in
            try await self.cluster.features(of: coordinator).snapshots.delete(
                snapshot.version,
                of: self.bucket,
                asAdministrator: true
            )
        }
        return (try? result?.get()) != nil
    }

    func useSnapshot() async {
        let kept = self.kept
        guard !kept.isEmpty else { return }
        let (index, key) = self.simulator.draw { ($0.pick(kept), $0.pick(Self.keys)) }
        await self.verify(index, keys: [key])
    }

    /// Lists a snapshot and reads some keys; reports any difference from earlier reads.
    ///
    /// - Returns: false if a read fails.
    @discardableResult
    private func verify(_ index: Int, keys: [ObjectKey]) async -> Bool {
        let (generation, window) = self.state.withLock {
            ($0.taken[index].snapshot.generation, $0.taken[index].window)
        }
        let listed = await self.list(self.bucket, at: generation)
        if case .failure(let error)? = listed, error.code == .snapshotNotFound, self.kept.contains(index) {
            self.report("snapshot \(generation) is gone")
        }
        guard case .success(let view)? = listed else { return false }
        let (first, isCut) = self.state.withLock { state in
            let cut = (Self.restoredKeys + Self.editedKeys).map { ($0, view[$0]) }
            defer { state.taken[index].view = state.taken[index].view ?? view }
            return (state.taken[index].view ?? view, state.writes.allows(cut, during: window))
        }
        if view != first {
            self.report("snapshot \(generation) has changed from \(first.text) to \(view.text)")
        }
        if !isCut { self.report("snapshot \(generation) is no consistent cut: \(view.text)") }
        if self.renames, Self.renamedKeys.count(where: { view[$0] != nil }) != 1,
            self.state.withLock({ $0.writes.count(of: Self.renamedKeys[0]) }) == 1
        {
            self.report("snapshot \(generation) has the renamed object twice, or not at all")
        }
        for key in keys {
            guard case .success(let object)? = await self.get(ObjectName(self.bucket, key, snapshot: generation)) else {
                return false
            }
            let tags = self.state.withLock { state in
                state.taken[index].tags[key] = state.taken[index].tags[key] ?? object?.tags ?? []
                return state.taken[index].tags[key]
            }
            if object?.etag != first[key] || object?.tags ?? [] != tags {
                self.report("\(key) has changed in snapshot \(generation)")
            }
        }
        return true
    }

    // MARK: - Rollbacks and forks

    /// Now and then rolls back or forks, and waits for the job until `end`.
    func restore(until end: UInt64) async {
        let known = self.kept.map { index in self.state.withLock { $0.taken[index] } }.filter {
            $0.view != nil
        }
        guard !known.isEmpty, self.simulator.draw({ $0.chance(permille: 200) }) else { return }
        let (taken, kind) = self.simulator.draw { ($0.pick(known), $0.number(in: 0...4)) }
        let forks = self.state.withLock { $0.forksStarted }
        guard kind == 0, forks + 1 < Self.buckets.count else {
            return await self.rollBack(to: taken, keepsUndo: kind > 2, until: end)
        }
        self.state.withLock { $0.forksStarted += 1 }
        await self.fork(taken, as: Self.buckets[forks + 1], until: end)
    }

    private func rollBack(to taken: Taken, keepsUndo: Bool, until end: UInt64) async {
        guard let prefix = KeyPrefix("k/", in: self.bucket) else { return }
        let start = self.simulator.nanoseconds
        let indices = self.state.withLock { state in
            Self.restoredKeys.map {
                state.writes.begin(.init(value: taken.view?[$0], start: start, isRollback: true), of: $0)
            }
        }
        func update(_ change: (inout WriteHistory.Write) -> Void) {
            self.state.withLock { state in
                for (key, index) in zip(Self.restoredKeys, indices) {
                    state.writes.update(index, of: key, change)
                }
            }
        }
        let result = await self.cluster.execute("roll back to \(taken.snapshot.generation), undo: \(keepsUndo)") {
            coordinator throws(ClusterError) in
            try await self.cluster.features(of: coordinator).snapshots.rollBack(
                prefix,
                to: taken.snapshot.version,
                keepsUndo: keepsUndo
            )
        }
        if case .failure(let error)? = result, error.code != .outcomeUnknown {

            return update { $0.isVoid = true }
        }
        guard case .success(let started)? = result else { return }
        update { $0.ordered = self.simulator.nanoseconds }
        if self.simulator.draw({ $0.chance(permille: 250) }) {
            await self.cancel(started.job)
        } else if await self.succeeds(started.job, until: end) {
            update { $0.done = self.simulator.nanoseconds }
        }
        if let undo = started.undo { await self.delete(undo) }
    }

    /// Cancels a rollback and writes its keys at once, while its runner may still be at work.
    private func cancel(_ job: JobRecord) async {
        await self.simulator.sleep(nanoseconds: UInt64(self.simulator.draw { $0.number(in: 1...100) }) * 1_000_000)
        _ = await self.cluster.execute("cancel the rollback") { coordinator throws(ClusterError) in
            _ = try await self.cluster.features(of: coordinator).jobs.cancel(job.id)
            try await self.cluster.features(of: coordinator).snapshots.thawIfOver(self.bucket)
        }
        for key in Self.restoredKeys { await self.put(key) }
    }

    private func fork(_ taken: Taken, as name: BucketName, until end: UInt64) async {
        let result = await self.cluster.execute("fork \(taken.snapshot.generation)") {
            coordinator throws(ClusterError) in
            try await self.cluster.features(of: coordinator).snapshots.fork(
                self.bucket,
                at: taken.snapshot.version,
                as: name,
                for: .administrator,
                policy: { _, _ in nil }
            )
        }
        guard case .success(let job)? = result, await self.succeeds(job, until: end), var view = taken.view else {
            return
        }
        // No late step of the job may bring this key back.
        while self.simulator.nanoseconds < end {
            let deleted = await self.cluster.execute("delete from \(name)") { coordinator throws(ClusterError) in
                try await coordinator.delete(DeleteRequest(name: ObjectName(name, Self.keys[0])))
            }
            guard case .success? = deleted else {
                await self.simulator.sleep(nanoseconds: 50_000_000)
                continue
            }
            view[Self.keys[0]] = nil
            return self.state.withLock { $0.forks.append((name, view)) }
        }
    }

    /// Whether a job has done all its keys before `end`; reports a write beside a rollback.
    private func succeeds(_ job: JobRecord, until end: UInt64) async -> Bool {
        var running = self.simulator.nanoseconds...self.simulator.nanoseconds
        while self.simulator.nanoseconds < end {
            await self.simulator.sleep(nanoseconds: 40_000_000)
            let asked = self.simulator.nanoseconds
            guard let now = await self.jobs()?.first(where: { $0.id == job.id }) else { continue }
            guard !now.state.isActive else {
                running = running.lowerBound...asked
                continue
            }
            guard now.state == .done, now.progress.failed.keys == 0 else { return false }
            let writes = self.state.withLock { $0.acknowledged }
            if job.definition.operation == .rollback,
                writes.contains(where: {
                    running.contains($0.lowerBound) && running.contains($0.upperBound)
                })
            {
                self.report("a client has written a key during the rollback \(job.id)")
            }
            return true
        }
        return false
    }

    private func jobs() async -> [JobRecord]? {
        try? await self.cluster.execute("list jobs") { coordinator throws(ClusterError) in
            try await self.cluster.features(of: coordinator).jobs.jobs()
        }?.get()
    }

    // MARK: - Without faults

    /// Waits for the jobs, and reads the bucket, all snapshots and all forks: nothing may fail.
    func check() async {
        await self.expect("the jobs do not end") {
            await self.jobs()?.contains { $0.state.isActive && $0.definition.snapshot != nil } == false
        }
        for key in Self.restoredKeys + Self.editedKeys {
            await self.expect("\(key) cannot be read") { await self.read(key) }
        }
        await self.expect("a freeze has outlived its rollback") {
            let result = await self.cluster.execute("read the freeze") { coordinator throws(ClusterError) in
                try await coordinator.metadata.bucketRecord(self.bucket).freeze == nil
            }
            return (try? result?.get()) == true
        }
        for index in self.kept {
            await self.expect("a snapshot cannot be read") {
                await self.verify(index, keys: Self.keys)
            }
        }
        for (name, view) in self.state.withLock({ $0.forks }) {
            await self.expect("\(name) cannot be read") {
                guard case .success(let found)? = await self.list(name) else { return false }
                if found != view { self.report("\(name) has \(found.text), and not \(view.text)") }
                for key in Self.keys {
                    guard case .success? = await self.get(ObjectName(name, key)) else { return false }
                }
                return true
            }
        }
    }

    /// Deletes all snapshots, also those whose creation was not acknowledged.
    func deleteAll() async {
        await self.expect("snapshots cannot be deleted") {
            let result = await self.cluster.execute("list snapshots") { coordinator throws(ClusterError) in
                try await coordinator.bucket(self.bucket).snapshots
            }
            guard case .success(let snapshots)? = result else { return false }
            for snapshot in snapshots { guard await self.delete(snapshot) else { return false } }
            return true
        }
    }

    /// Repeats a step for up to 90 s; it may find a layout change, or a job of a crashed node.
    private func expect(_ problem: String, _ step: () async -> Bool) async {
        for _ in 0..<90 {
            if await step() { return }
            await self.simulator.sleep(nanoseconds: 1_000_000_000)
        }
        self.history.report(Violation(.noProgress, problem))
    }
}

extension SnapshotClient.View {
    fileprivate var text: String {
        self.sorted { $0.key < $1.key }.map { "\($0)=\($1.prefix(6))" }.joined(separator: " ")
    }
}
