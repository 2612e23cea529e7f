import Coordinator
import MetadataClient
import NIOCore
import Node
import ObjectStore
import Replication
import Runtime
import SimulatedRuntime
import StoreModel
import Synchronization

/// One story for each rule of recovery points, after the faults have ended.
extension PointClient {
    private struct Fault: Error {
        let text: String
    }

    /// Seconds after which a healthy pair of clusters has done anything that a story waits for.
    private static let patience = 120

    /// Plays the stories, and then ends the second cluster.
    func check() async {
        self.target.hasFaults.store(false, ordering: .relaxed)
        _ = await self.site2.waitUntilReady(within: .seconds(60))
        await self.checkPoints()
        // A cluster that has lost a node for good takes no snapshot.
        if !self.cluster.all.contains(where: \.isRetired) {
            do { try await self.playStories() } catch { self.report(error.text) }
        }
        try? await self.retry("stop") {
            try await $0.set(.document(.replication, nil), of: Self.bucket)
        }
        for member in self.site2.all { _ = member.crash(self.site2.network) }
    }

    private func playStories() async throws(Fault) {
        // From now on only a request begins a round.
        try await self.editRules { $0.pointSeconds = 86_400 }
        try await self.expectEqualPoint(after: "the faults")
        guard await !self.put(Self.name("intruder"), at: self.site2) else {
            throw Fault(text: "a client has written to the target")
        }
        for _ in 0..<3 { await self.writeAndWait(seconds: Self.patience) }
        try await self.deliverLate()
        try await self.changeDuringRound()
        try await self.refuseKey()
        try await self.destroyVersion()
        try await self.addExtraKey()
        if let first = self.firstPoint.withLock({ $0 }), await self.points().first?.snapshot.generation ?? 0 > first {
            throw Fault(text: "the first point of its hour has been displaced")
        }
        try await self.recoverSource()
        try await self.promote()
        try await self.replicateOnwards()
    }

    /// A write arrives again after its object's deletion: once in its epoch, and once after it.
    private func deliverLate() async throws(Fault) {
        let name = Self.name("late")
        let write = try await self.capture(name)
        try await self.retry("delete") { _ = try await $0.delete(DeleteRequest(name: name)) }
        // With skewed clocks the deletion may wait for the round.
        try? await self.expect("", seconds: 10) { await self.targetHas(name) == false }
        for moment in ["a late write", "a write of an earlier epoch"] {
            _ = await self.site2.attempt("points: " + moment, write)
            try await self.write(Self.name("other"))
            try await self.expectEqualPoint(after: moment)
        }
    }

    /// Writes a key, and returns a copy of its request once the key has arrived.
    private func capture(_ name: ObjectName) async throws(Fault) -> ClusterTarget.Request {
        self.target.treatment.withLock { $0.captures = name.key }
        try await self.write(name)
        try await self.expect("\(name) does not arrive") { await self.targetHas(name) == true }
        guard let write = self.target.treatment.withLock({ $0.captured.take() }) else {
            throw Fault(text: "\(name) has arrived without a request")
        }
        return write
    }

    private func changeDuringRound() async throws(Fault) {
        let slow = Self.name("slow")
        self.target.treatment.withLock { $0.slow = [slow.key] }
        try await self.write(slow)
        _ = await self.waitForPoint(seconds: Self.patience) {
            await self.simulator.sleep(nanoseconds: 2_000_000_000)
            await self.put(Self.name("newer"))
            await self.put(slow)
        }
        try await self.expectEqualPoint(after: "changes during a round")
    }

    /// The key fails within a round; that has no point, and holds no other key.
    private func refuseKey() async throws(Fault) {
        let refused = Self.name("slow")
        let behind = Self.name("behind")
        self.target.treatment.withLock { $0.refused = [refused.key] }
        try await self.write(refused)
        guard await !self.waitForPoint(seconds: 8) else {
            throw Fault(text: "a wait has ended although a key is refused")
        }
        try await self.write(behind)
        try await self.expect("a refused key holds a later one", seconds: 60) {
            await self.targetHas(behind) == true
        }
        self.target.treatment.withLock { $0 = ClusterTarget.Treatment() }
        try await self.expectEqualPoint(after: "a refusal")
    }

    private func destroyVersion() async throws(Fault) {
        let name = Self.name("other")
        try await self.write(name)
        try await self.expectEqualPoint(after: "a write")
        try await self.retry("destroy") { try await Self.destroyNewest(of: name, through: $0) }
        try await self.expectEqualPoint(after: "a destruction")
    }

    /// A thief has the source's key, and so its ticket.
    private func addExtraKey() async throws(Fault) {
        let epoch = try await self.retry("read", at: self.site2) {
            try await $0.bucket(Self.bucket).settings.pointTarget?.epoch
        }
        var bucket = BucketReference(Self.bucket, id: nil)
        bucket.ticket = epoch?.ticket ?? 0
        let name = ObjectName(bucket, Self.name("extra").key)
        _ = await self.site2.attempt("points: a thief writes") { [simulator] coordinator in
            var request = PutRequest(name: name, metadata: ObjectMetadata(), announcedBytes: 0)
            let version = Version(
                id: .unstored,
                etag: "stolen",
                size: 0,
                modified: HybridTime(microseconds: 1),
                checksums: [],
                content: .inline([]),
                attributes: request.attributes
            )
            request.replica = RemoteCopyAttributes(of: version, source: 0, replacing: nil)
            _ = try await coordinator.put(request, body: PiecewiseBody(.init(), simulator, pauseMicroseconds: 0))
        }
        try await self.retry("compare") { coordinator in
            let settings = try await coordinator.bucket(Self.bucket).settings
            guard var progress = settings.replication.map(settings.resync) else { return }
            progress.restart()
            try await coordinator.set(.document(.resync, progress.encoded), of: Self.bucket)
        }
        try await self.expect("a key of the target stays") {
            await self.targetHas(Self.name("extra")) == false
        }
        try await self.expectEqualPoint(after: "a resync")
    }

    /// The source starts anew, or returns to an earlier state, and has lost an object.
    private func recoverSource() async throws(Fault) {
        let lost = Self.name("behind")
        if self.seed % 4 < 2 {
            try await self.editRules { $0.succeed(nil, at: HybridTime(microseconds: 2)) }
        } else {
            try await self.forgetEpoch()
        }
        try await self.retry("lose") { _ = try await $0.delete(DeleteRequest(name: lost)) }
        guard await !self.waitForPoint(seconds: 15), await self.targetHas(lost) != false else {
            throw Fault(text: "a recovered source has changed the target without being accepted")
        }
        try await self.retry("accept again", at: self.site2) {
            _ = try await self.site2.features(of: $0).snapshots.acceptAgain(Self.bucket)
        }
        try await self.expectEqualPoint(after: "a recovery")
        for _ in 0..<2 { await self.writeAndWait(seconds: Self.patience) }
        guard await self.points().contains(where: { $0.snapshot.point?.isPinned == true }) else {
            throw Fault(text: "the last point from before the recovery is gone")
        }
    }

    /// Sends a write after a rest, and then gives the source the state of that rest again.
    private func forgetEpoch() async throws(Fault) {
        let resting = try await self.retry("read the rest") { coordinator in
            let bucket = try await coordinator.metadata.bucketRecord(Self.bucket)
            guard let rules = bucket.settings.replication, bucket.phase(of: rules) == .resting else {
                _ = await self.waitForPoint(seconds: 10)
                throw ClusterError(.busy)
            }
            return bucket.settings[.rounds]
        }
        try await self.write(Self.name("forgotten"))
        try await self.expect("a write does not arrive") {
            await self.targetHas(Self.name("forgotten")) == true
        }
        await self.simulator.sleep(nanoseconds: 10_000_000_000)
        try await self.retry("forget") {
            try await $0.set(.document(.rounds, resting), of: Self.bucket)
        }
        await self.simulator.sleep(nanoseconds: 3_000_000_000)
    }

    /// Changes arrive after the newest point; in two of three runs one stays on an absent node.
    private func promote() async throws(Fault) {
        try await self.retry("delete") {
            _ = try await $0.delete(DeleteRequest(name: Self.name("newer")))
        }
        try await self.write(Self.name("slow"))
        let late = try await self.capture(Self.name("late"))
        guard let (point, contents) = await self.points().last else {
            throw Fault(text: "no point is left")
        }
        let absent = self.seed.isMultiple(of: 3) ? nil : await self.leaveWritesOnOneNode()
        try await self.expect("the promotion does not end") {
            let state = await self.site2.attempt("points: promote") { coordinator in
                let bucket = try await coordinator.metadata.bucketRecord(Self.bucket)
                guard bucket.settings.takesOnlyRemoteCopies else { return true }
                guard bucket.freeze == nil else { return false }
                try await self.site2.features(of: coordinator).snapshots.finishPromotion(of: Self.bucket)
                _ = try await self.site2.features(of: coordinator).snapshots.promote(
                    Self.bucket,
                    to: point.label,
                    keepsUndo: absent == nil
                )
                return false
            }
            return (try? state?.get()) == true
        }
        _ = await self.site2.attempt("points: a write of the former source", late)
        try await self.write(Self.name("after"))
        if let absent { self.restart(absent) }
        try await self.expect("the promotion is not settled") {
            let target = try? await self.retry("read", at: self.site2) {
                try await $0.bucket(Self.bucket).settings.pointTarget
            }
            return target != nil && target?.heldPoint == nil
        }
        await self.simulator.sleep(nanoseconds: 5_000_000_000)
        let present = try await self.retry("read", at: self.site2) {
            try await Self.contents(at: nil, through: $0)
        }
        guard present == contents else {
            throw Fault(text: "the promoted bucket has \(present), and its point \(contents)")
        }
        try await self.write(Self.name("after"), at: self.site2)
    }

    /// Lets one node alone accept some writes of the source, and returns it while it is down.
    private func leaveWritesOnOneNode() async -> Member {
        let member = self.site2.members[0]
        let others = self.site2.members.dropFirst()
        if let coordinator = member.coordinator {
            member.machine.setFailpointHandler { [site2, simulator] failpoint in
                guard failpoint == .accept else { return }
                await simulator.sleep(nanoseconds: 100_000_000)
                for other in others { _ = other.crash(site2.network) }
            }
            await member.machine.perform { [simulator] in
                var bucket = BucketReference(Self.bucket, id: nil)
                bucket.ticket = (try? await coordinator.bucket(Self.bucket).settings.pointTarget?.epoch.ticket) ?? 0
                let names = ["slow", "stray0", "stray1", "stray2"].map {
                    ObjectName(bucket, Self.name($0).key)
                }
                _ = await coordinator.metadata.environment.background.map(names, width: names.count) { name in
                    let request = PutRequest(name: name, metadata: ObjectMetadata(), announcedBytes: 0)
                    _ = try? await coordinator.put(
                        request,
                        body: PiecewiseBody(.init(), simulator, pauseMicroseconds: 0)
                    )
                }
            }
            member.machine.setFailpointHandler(nil)
        }
        _ = member.crash(self.site2.network)
        for other in others where !other.machine.isUp { self.restart(other) }
        return member
    }

    private func replicateOnwards() async throws(Fault) {
        self.thirdSite.hasFaults.store(false, ordering: .relaxed)
        let keys = try await self.retry("replicate onwards", at: self.site2) { coordinator in
            var rules = SimulatedTarget.rules
            rules.scope = .objects
            try await coordinator.set(.document(.replication, rules.encoded), of: Self.bucket)
            let id = try await coordinator.bucket(Self.bucket).id
            self.thirdSite.ids.withLock { $0[Self.bucket] = id }
            return try await Self.contents(at: nil, through: coordinator).map {
                String($0.prefix { $0 != " " })
            }
        }
        try await self.expect("a promoted bucket does not send all objects on", seconds: 60) {
            keys.allSatisfy { !self.thirdSite.log(of: Self.name($0)).isEmpty }
        }
    }

    // MARK: - Steps

    /// Waits for a point, which has to equal the bucket, since nothing changes meanwhile.
    private func expectEqualPoint(after event: String) async throws(Fault) {
        // A read completes or excludes the writes whose outcome has stayed unknown.
        for _ in 0..<3 {
            guard await self.waitForPoint(seconds: Self.patience) else {
                throw Fault(text: "there is no point after \(event)")
            }
            let contents = try await self.retry("read") {
                try await Self.contents(at: nil, through: $0)
            }
            if await self.newestPoint() == contents { return }
        }
        throw Fault(text: "the newest point differs from the bucket after \(event)")
    }

    private func editRules(_ edit: @escaping @Sendable (inout ReplicationSettings) -> Void) async throws(Fault) {
        try await self.retry("change the rules") { coordinator in
            guard var rules = try await coordinator.bucket(Self.bucket).settings.replication else { return }
            edit(&rules)
            try await coordinator.set(.document(.replication, rules.encoded), of: Self.bucket)
        }
    }

    /// Nil if the key cannot be read now.
    private func targetHas(_ name: ObjectName) async -> Bool? {
        try? await self.site2.attempt("points: read \(name)") {
            try await $0.newestVersion(of: name)?.isMarker == false
        }?.get()
    }

    private func write(_ name: ObjectName, at site: Cluster? = nil) async throws(Fault) {
        try await self.expect("\(name) cannot be written") { await self.put(name, at: site) }
    }

    private func retry<Value: Sendable>(
        _ title: String,
        at site: Cluster? = nil,
        _ work: @escaping @Sendable (Coordinator) async throws -> Value
    ) async throws(Fault) -> Value {
        for _ in 0..<Self.patience {
            if case .success(let value)? = await (site ?? self.cluster).attempt("points: " + title, work) {
                return value
            }
            await self.simulator.sleep(nanoseconds: 1_000_000_000)
        }
        throw Fault(text: "the step \"\(title)\" keeps failing")
    }

    private func expect(
        _ fault: String,
        seconds: Int = PointClient.patience,
        _ isTrue: () async -> Bool
    ) async throws(Fault) {
        for _ in 0..<seconds * 2 {
            if await isTrue() { return }
            await self.simulator.sleep(nanoseconds: 500_000_000)
        }
        throw Fault(text: fault)
    }
}

#if INJECTED_BUGS
extension Scenario {
    mutating func exposePointBug(_ bug: InjectedBug) -> Bool {
        let bugs: [InjectedBug] = [
            .clientWritesToTarget, .lateRequestAccepted, .pointsDisplaceOldOnes, .roundSendsNewerChange,
            .arrivalNotConfirmed, .roundIgnoresFailedKey, .restingIgnoresPending, .destructionNotMirrored,
            .stuckRoundKept, .extraKeysStay, .recoveredSourceAccepted, .promotionWithoutFence, .promotionNotSettled,
            .promotedMarksCount, .olderSourceGoesOn,
        ]
        guard bugs.contains(bug) else { return false }
        self.faults.kinds = [.lateness]
        self.hasPoints = true
        self.checksCleanup = false
        self.nodes = 3
        return true
    }
}
#endif
