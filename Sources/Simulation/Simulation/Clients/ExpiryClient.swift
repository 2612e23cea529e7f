import Coordinator
import NIOCore
import ObjectStore
import Runtime
import SimulatedRuntime
import StoreModel
import Synchronization

/// Writes to a bucket whose lifecycle rule expires long objects after a day, and checks the result.
///
/// Each key first gets a long object. Most keys then get a short one, at about the time at which the nodes expire the
/// long one. In the end each short object must exist, and no long one.
final class ExpiryClient: Sendable {
    /// The length of a day for the rule.
    static let day = Duration.seconds(1)
    /// Tasks that write at the same time.
    static let writers = 4

    private static let dayMicroseconds = day.wholeMicroseconds
    private static let (shortBytes, longBytes) = (10, 1_000)

    private let cluster: Cluster
    private let history: History
    /// Whether all wall clocks agree, so that an object is known not to be due yet.
    private let areClocksExact: Bool
    /// The keys whose last write was acknowledged, and whether that was of a short object.
    private let acknowledged = Mutex<[(name: ObjectName, isShort: Bool)]>([])

    init(_ cluster: Cluster, history: History, areClocksExact: Bool) {
        self.cluster = cluster
        self.history = history
        self.areClocksExact = areClocksExact
    }

    private var simulator: Simulator { self.cluster.simulator }

    static func name(_ key: String) -> ObjectName {
        guard let bucket = BucketName("expiring"), let key = ObjectKey(key) else {
            preconditionFailure("The names of the simulation are valid.")
        }
        return ObjectName(bucket, key)
    }

    /// - Returns: whether the bucket exists afterwards.
    func createBucket() async -> Bool {
        let rule = LifecycleRule(
            id: "long",
            filter: LifecycleFilter(sizeAbove: UInt64(Self.shortBytes)),
            expiration: .days(1)
        )
        let result = await self.cluster.execute("create the expiring bucket") { coordinator throws(ClusterError) in
            var settings = BucketSettings()
            settings.set(.document(.lifecycle, LifecycleRules([rule]).encoded))
            try await coordinator.createBucket(Self.name("-").bucket.name, settings: self.cluster.subscribing(settings))
        }
        if case .failure(let error)? = result { return error.code == .bucketAlreadyOwned }
        return result != nil
    }

    /// Writes one new key after the other until `end`, in virtual nanoseconds.
    func run(writer: Int, until end: UInt64) async {
        var number = 0
        while self.simulator.nanoseconds < end {
            number += 1
            let name = Self.name("\(writer)-\(number)")
            let start = self.simulator.nanoseconds
            guard await self.put(name, bytes: Self.longBytes) else {
                await self.simulator.sleep(nanoseconds: 100_000_000)
                continue
            }
            if await self.exists(name) == false, self.areClocksExact,
                self.simulator.nanoseconds - start < Self.dayMicroseconds * 1_000
            {
                self.history.report(Violation(.wronglyExpired, "\(name) has expired within a day"))
            }
            // The object is due at the second midnight from now.
            let now = self.cluster.all[0].machine.environment.time.wallMicroseconds
            let due = 2 * Self.dayMicroseconds - now % Self.dayMicroseconds
            let (early, isReplaced) = self.simulator.draw {
                ($0.number(in: 0...20_000), $0.chance(permille: 750))
            }
            await self.simulator.sleep(nanoseconds: (due - UInt64(early)) * 1_000)
            if isReplaced, await !self.put(name, bytes: Self.shortBytes) { continue }
            self.acknowledged.withLock { $0.append((name, isReplaced)) }
        }
    }

    /// Checks all keys.
    ///
    /// - Precondition: the faults have ended many days ago.
    func check(_ inspection: Inspection) async {
        for (name, isShort) in self.acknowledged.withLock({ $0 }) {
            var exists: Bool?
            for _ in 0..<10 where exists == nil { exists = await self.exists(name) }
            switch exists {
            case nil: self.history.report(Violation(.noProgress, "\(name) cannot be read"))
            case false? where isShort:
                self.history.report(Violation(.wronglyExpired, "\(name) is gone, and no rule matches it"))
            case true? where !isShort:
                let bucket = await inspection.bucket(name.bucket.name)
                let ballots = bucket.map { inspection.ballots(of: .object($0, name.key)) } ?? ""
                self.history.report(Violation(.leak, "\(name) is due, and has not expired: \(ballots)"))
            default: break
            }
        }
    }

    /// - Returns: whether the write was acknowledged.
    private func put(_ name: ObjectName, bytes: Int) async -> Bool {
        let body = PiecewiseBody(ByteBuffer(repeating: 7, count: bytes), self.simulator, pauseMicroseconds: 0)
        let request = PutRequest(
            name: name,
            metadata: ObjectMetadata(),
            storageClass: .standard,
            condition: .none,
            announcedBytes: UInt64(bytes)
        )
        let result = await self.cluster.execute("put \(bytes) bytes to \(name)") { coordinator throws(ClusterError) in
            _ = try await coordinator.put(request, body: body)
        }
        if case .success? = result { return true }
        return false
    }

    /// - Returns: nil if the read has failed.
    private func exists(_ name: ObjectName) async -> Bool? {
        let result = await self.cluster.execute("head \(name)") { coordinator throws(ClusterError) in
            _ = try await coordinator.open(name)
        }
        return switch result {
        case .success?: true
        case .failure(let error)? where error.code == .objectNotFound: false
        case .failure?, nil: nil
        }
    }

}

extension Scenario {
    #if INJECTED_BUGS
    /// Makes short objects replace long ones while these expire.
    mutating func exposeExpiryBug(_ bug: InjectedBug) -> Bool {
        guard bug == .expiryTrustsScan else { return false }
        self.expiresObjects = true
        self.faults.kinds = [.lateness]
        return true
    }
    #endif
}
