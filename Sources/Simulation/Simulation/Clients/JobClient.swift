import Coordinator
import Jobs
import NIOCore
import Node
import ObjectStore
import Runtime
import SimulatedRuntime
import StoreModel
import Synchronization

/// Runs jobs on folders while clients write to their sources and targets, and checks each key.
///
/// A round fills a folder, starts a job, and lets one client interfere with each key in one of several ways. All rounds
/// are judged when the faults are over and the jobs have ended.
final class JobClient: Sendable {
    /// What a client does to one key of a job.
    enum Interference: CaseIterable, Sendable {
        case none
        case overwritesSource
        /// It changes the tags of the source, which keeps its version id.
        case tagsSource
        /// It waits until the target has the job's copy, and then overwrites that.
        case overwritesCopy
        case deletesCopy
    }

    /// An object, by what clients see of it.
    struct Content: Hashable, Sendable {
        let etag: String
        var tags: [Tag] = []
    }

    /// A key of a round, all of whose writes before the job were acknowledged.
    struct Key: Sendable {
        let source: ObjectName
        let target: ObjectName
        /// The versions of the source before the job, oldest first.
        var originals: [Content] = []
        var oldTarget: Content?
        var interference = Interference.none
        /// What the client has written; the outcome of that is unknown unless it `isAcknowledged`.
        var written: Content?
        var isAcknowledged = false
    }

    struct Round: Sendable {
        let id: JobID
        let definition: JobDefinition
        let keys: [Key]
    }

    static let buckets = ["job-plain", "job-versions", "job-versions-too"].compactMap(BucketName.init)
    private static let keysPerRound = 8

    let cluster: Cluster
    let history: History
    let scenario: Scenario
    let rounds = Mutex<[Round]>([])
    /// Keys with a write of unknown outcome, which may take effect until another one follows.
    let unsettled = Mutex<[ObjectName]>([])
    private let bodies = Mutex(0)

    init(_ cluster: Cluster, history: History, scenario: Scenario) {
        self.cluster = cluster
        self.history = history
        self.scenario = scenario
    }

    var simulator: Simulator { self.cluster.simulator }

    /// - Returns: whether all buckets exist afterwards.
    func createBuckets() async -> Bool {
        for bucket in Self.buckets {
            let settings = BucketSettings(
                versioning: bucket == Self.buckets[0] ? .never : .enabled,
                access: ACL()
            )
            let result = await self.cluster.execute("create \(bucket)") { coordinator throws(ClusterError) in
                try await coordinator.createBucket(bucket, settings: self.cluster.subscribing(settings))
            }
            if case .failure(let error)? = result, error.code != .bucketAlreadyOwned {
                return false
            }
            if result == nil { return false }
        }
        return true
    }

    /// Plays one round after the other until `end`, in virtual nanoseconds.
    func run(until end: UInt64) async {
        var number = 0
        while self.simulator.nanoseconds < end {
            number += 1
            let definition = self.simulator.draw { self.definition(ofRound: number, random: &$0) }
            let keys = await self.inParallel(Array(0..<Self.keysPerRound)) {
                await self.prepare(key: $0, of: definition)
            }
            if let id = await self.start(definition) {
                let played = await self.inParallel(keys) {
                    await self.interfere(with: $0, in: definition, until: end)
                }
                self.rounds.withLock {
                    $0.append(Round(id: id, definition: definition, keys: played))
                }
            }
            await self.simulator.sleep(nanoseconds: 200_000_000)
        }
    }

    private func definition(ofRound number: Int, random: inout SplitMix64) -> JobDefinition {
        var operation = random.pick([JobDefinition.Operation.copy, .move, .move, .delete])
        #if INJECTED_BUGS
        if self.scenario.injectedBug == .moveIgnoresSourceChange { operation = .move }
        if self.scenario.injectedBug == .jobComparesClocks { operation = .delete }
        #endif
        let source = random.pick(Self.buckets)
        let target = random.pick(Self.buckets)
        guard let from = KeyPrefix("\(number)/source/", in: source) else {
            preconditionFailure("The prefix is short.")
        }
        var definition = JobDefinition(
            operation,
            from,
            to: operation == .delete ? nil : KeyPrefix("\(number)/target/", in: target)
        )
        definition.includesVersions =
            source != Self.buckets[0] && target != Self.buckets[0] && random.chance(permille: 600)
        definition.existing = random.pick([.replace, .replace, .keep, .replaceIfDifferent])
        if random.chance(permille: 200) { definition.storageClass = .reducedRedundancy }
        return definition
    }

    /// - Returns: nil if a write has failed: the key is not judged then.
    private func prepare(key number: Int, of definition: JobDefinition) async -> Key? {
        let target = definition.target ?? definition.source
        guard let sourceKey = ObjectKey(definition.source.text + "\(number)"),
            let targetKey = ObjectKey(target.text + "\(number)")
        else { return nil }
        var key = Key(
            source: ObjectName(definition.source.bucket, sourceKey),
            target: ObjectName(target.bucket, targetKey)
        )
        let (versions, hasTarget) = self.simulator.draw {
            (definition.includesVersions ? $0.pick([1, 2, 6]) : 1, $0.chance(permille: 300))
        }
        for _ in 0..<versions {
            let (content, isAcknowledged) = await self.put(key.source)
            guard isAcknowledged else { return nil }
            key.originals.append(content)
        }
        guard hasTarget, definition.target != nil else { return key }
        let (content, isAcknowledged) = await self.put(key.target)
        key.oldTarget = content
        return isAcknowledged ? key : nil
    }

    /// - Returns: nil unless the start was acknowledged.
    func start(_ definition: JobDefinition) async -> JobID? {
        guard let sender = JobSender(accessKey: "simulation", user: "") else { return nil }
        let result = await self.cluster.execute("\(definition.operation) \(definition.source)") {
            coordinator throws(ClusterError) in
            try await self.cluster.features(of: coordinator).jobs.start(
                definition,
                in: definition.source.bucket,
                for: sender
            )
        }
        return try? result?.get().get().id
    }

    private func interfere(with key: Key, in definition: JobDefinition, until end: UInt64) async -> Key {
        var key = key
        let (kind, delay) = self.simulator.draw {
            ($0.pick(Interference.allCases), $0.number(in: 0...$0.pick([10_000, 100_000])))
        }
        await self.simulator.sleep(nanoseconds: UInt64(delay) * 1_000)
        switch kind {
        case .none: return key
        case .overwritesSource: (key.written, key.isAcknowledged) = await self.put(key.source)
        case .tagsSource:
            guard definition.operation != .delete else { return key }
            let tags = [Tag(key: "edited", value: "yes")]
            let result = await self.cluster.execute("tag \(key.source)") {
                [name = key.source] coordinator throws(ClusterError) in
                try await coordinator.edit(name, nil, .tags(tags), ifStill: nil)
            }
            key.written = key.originals.last.map { Content(etag: $0.etag, tags: tags) }
            key.isAcknowledged = (try? result?.get()) != nil
        case .overwritesCopy, .deletesCopy:
            guard definition.target != nil, await self.waitForCopy(of: key, until: end) else { return key }
            if kind == .overwritesCopy {
                (key.written, key.isAcknowledged) = await self.put(key.target)
            } else {
                let result = await self.cluster.execute("delete \(key.target)") {
                    [name = key.target] coordinator throws(ClusterError) in
                    try await coordinator.delete(DeleteRequest(name: name))
                }
                key.isAcknowledged = (try? result?.get()) != nil
            }
        }
        key.interference = kind
        return key
    }

    /// - Returns: whether the target has had the job's copy within about a second.
    private func waitForCopy(of key: Key, until end: UInt64) async -> Bool {
        for attempt in 1...15 where self.simulator.nanoseconds < end {
            let result = await self.cluster.execute("head \(key.target)") { coordinator throws(ClusterError) in
                try await coordinator.open(key.target).summary.etag
            }
            if (try? result?.get()) == key.originals.last?.etag { return true }
            await self.simulator.sleep(nanoseconds: UInt64(attempt) * 8_000_000)
        }
        return false
    }

    /// Writes a body that no other write has; one in three is in a chunk.
    func put(_ name: ObjectName) async -> (Content, isAcknowledged: Bool) {
        let number = self.bodies.withLock { count in
            count += 1
            return count
        }
        let body = BodyOracle(seed: self.scenario.seed).body(
            of: number,
            bytes: number % 3 == 0 ? Limit.inlineBytes + 1 : number % 3 == 1 ? 100 : 3_000
        )
        let request = PutRequest(name: name, metadata: ObjectMetadata(), announcedBytes: UInt64(body.readableBytes))
        let result = await self.cluster.execute("put \(name)") { coordinator throws(ClusterError) in
            try await coordinator.put(request, body: PiecewiseBody(body, self.simulator, pauseMicroseconds: 0))
        }
        let isAcknowledged = (try? result?.get()) != nil
        if !isAcknowledged { self.unsettled.withLock { $0.append(name) } }
        return (Content(etag: BodyOracle.etag(of: body)), isAcknowledged)
    }

    private func inParallel<Item: Sendable>(
        _ items: [Item],
        _ work: @escaping @Sendable (Item) async -> Key?
    ) async -> [Key] {
        await self.simulator.environment().background.map(items, width: Self.keysPerRound, work).compactMap {
            $0 ?? nil
        }
    }
}

extension Scenario {

    #if INJECTED_BUGS
    /// Makes jobs slow, and crashes their nodes, while clients write to their keys.
    mutating func exposeJobBug(_ bug: InjectedBug) -> Bool {
        guard [.moveIgnoresSourceChange, .jobReplacesLaterWrite, .jobComparesClocks].contains(bug) else { return false }
        self.hasJobs = true
        self.nodes = 3
        self.faults.kinds = bug == .jobReplacesLaterWrite ? [.lateness, .crashes] : [.lateness]
        if bug == .jobComparesClocks { self.skewsFromStart = true }
        self.delay(at: .job, 300, 1_000...300_000, crashPermille: bug == .jobReplacesLaterWrite ? 60 : 0)
        return true
    }
    #endif
}
