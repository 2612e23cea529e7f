import Synchronization

/// Runs workloads in sequence and measures each.
///
/// Workloads reuse stored objects: in `put:1KiB:16 get:1KiB:16` the second reads those of the first. Missing objects
/// are stored before the measurement.
package final class LoadRun {
    /// Objects up to this size are prepared in hundreds.
    private static let smallBytesMax: UInt64 = 64 << 10
    /// Larger objects are deleted after their run, to bound the disk space.
    static let keptBytesMax: UInt64 = 1 << 20

    /// Maximum number of pages of keys that are deleted at the end.
    private static let emptyingPagesMax = 10_000

    let settings: LoadSettings
    let phase: Phase
    /// By size.
    var objectSets: [UInt64: ObjectSet] = [:]
    /// Numbers of keys for which ``list(_:_:)`` has stored objects.
    var listed: Set<UInt64> = []

    package init(_ settings: LoadSettings) {
        self.settings = settings
        self.phase = Phase(
            origins: settings.origins,
            identity: settings.identity,
            pool: settings.content.map(ContentPool.init(repeating:)) ?? ContentPool(seed: settings.seed),
            seed: settings.seed
        )
    }

    var bucket: String { "/\(self.settings.bucket)" }

    /// Runs all workloads in order, each as often as the settings define.
    ///
    /// - Parameters:
    ///   - workloads: Never empty.
    ///   - report: Receives each result with the first errors of its operations.
    /// - Throws: if the preparation of a workload fails, such as the creation of the bucket.
    package func run(_ workloads: [BenchWorkload], report: (LoadResult, [LoadError]) -> Void) async throws {
        let (bucket, name, isKept) = (self.bucket, self.settings.bucket, self.settings.keepsBucket)
        try await self.prepare(1, clients: 1) { client, _ throws(LoadError) in
            guard try client.createBucket(bucket) || isKept else {
                throw LoadError(
                    "the bucket \(name) exists, and would be deleted at the end: name a new one with --bucket, or pass"
                        + " --keep"
                )
            }
        }
        for workload in workloads {
            for run in 1...self.settings.runs {
                for (measured, errors) in try await self.measure(workload, run) {
                    report(measured, errors)
                }
            }
        }
        if !self.settings.keepsBucket { try await self.empty() }
    }

    typealias Outcome = (LoadResult, [LoadError])

    private func measure(_ workload: BenchWorkload, _ run: Int) async throws -> [Outcome] {
        switch workload.operation {
        case .put: [try await self.put(workload, run)]
        case .overwrite: [try await self.overwrite(workload, run)]
        case .get, .head: [try await self.read(workload, run)]
        case .copy, .independentCopy: [try await self.copy(workload, run)]
        case .delete: [try await self.delete(workload, run)]
        case .copyParts: [try await self.copyParts(workload, run)]
        case .list, .listFolder, .listPrefixes: [try await self.list(workload, run)]
        case .mix: try await self.mix(workload, run)
        }
    }

    // MARK: Shared steps

    func limit(_ workload: BenchWorkload) -> PhaseLimit {
        PhaseLimit(
            clients: workload.clients,
            operations: workload.count ?? self.settings.operations,
            time: workload.count == nil ? self.settings.time : self.settings.time * 10
        )
    }

    /// Runs a phase between two samples of the servers' costs.
    func sampled(
        _ measured: inout LoadResult,
        moved: UInt64,
        stored: UInt64,
        _ run: () async throws -> PhaseResult
    ) async throws -> PhaseResult {
        // Background work of earlier operations can finish.
        try await Task.sleep(for: .milliseconds(200))
        let before = CostSample(self.settings.processes)
        let result = try await run()
        // Work after the last response counts as well.
        try await Task.sleep(for: .milliseconds(100))
        let after = CostSample(self.settings.processes)
        measured.fill(result, bytes: moved)
        measured.fill(before, after, bytes: stored)
        return result
    }

    /// Runs operations without measuring them; throws the first error.
    func prepare(
        _ count: Int,
        clients: Int,
        _ operation: @escaping @Sendable (LoadClient, Int) throws(LoadError) -> Void
    ) async throws {
        let limit = PhaseLimit(clients: max(1, min(clients, count)), operations: count, time: .seconds(3_600))
        let result = await self.phase.run(limit, operation)
        if let error = result.errors.first { throw error }
    }

    /// Stored objects of the size; creates them if there are none.
    func objects(of size: UInt64) async throws -> ObjectSet {
        if let objects = self.objectSets[size], objects.count > 0 { return objects }
        let part: UInt64 = 1 << 30
        if size > part, size % part == 0 { return try await self.composed(size, of: part) }
        let count = size <= Self.smallBytesMax ? 500 : size <= Self.keptBytesMax ? 16 : 1
        let objects = ObjectSet(bucket: self.bucket, prefix: "objects-\(size)", size: size, count: count)
        try await self.prepare(count, clients: 16) { client, number throws(LoadError) in
            try client.put(objects.path(number), objects.content(number))
        }
        self.objectSets[size] = objects
        return objects
    }

    /// An object larger than one request can store, from copied parts.
    private func composed(_ size: UInt64, of part: UInt64) async throws -> ObjectSet {
        let source = try await self.objects(of: part)
        var content = source.content(0)
        content.repeats = Int(size / part)
        let target = "\(self.bucket)/composed-\(size)"
        let multipartCopy = MultipartCopy(source: source, target: target, parts: content.repeats)
        let result = await self.compose(multipartCopy, clients: 1)
        if let error = result.errors.first { throw error }
        var objects = ObjectSet(bucket: self.bucket, prefix: "", size: size, count: 1)
        objects.only = (path: target, content: content)
        self.objectSets[size] = objects
        return objects
    }

    /// Deletes objects larger than ``keptBytesMax``.
    func drop(_ objects: ObjectSet) async throws {
        guard objects.size > Self.keptBytesMax else { return }
        try await self.prepare(objects.count, clients: 8) { client, number throws(LoadError) in
            try client.delete(objects.path(number))
        }
    }

    /// Verifies some objects without measuring it; failures count as errors of the run.
    func check(_ objects: ObjectSet, _ outcome: inout Outcome) async {
        guard objects.count > 0 else { return }
        let count = min(objects.count, objects.size > 256 << 20 ? 1 : 8)
        let pool = self.phase.pool
        let limit = PhaseLimit(clients: 1, operations: count, time: .seconds(600))
        let result = await self.phase.run(limit) { client, index throws(LoadError) in
            let number = index * (objects.count / count)
            let content = objects.content(number)
            try client.get(objects.path(number), bytes: content.bytes, checksum: pool.checksum(of: content))
        }
        outcome.0.errors += result.errorCount
        outcome.1 += result.errors
    }

    /// Deletes the bucket with all objects.
    private func empty() async throws {
        let bucket = self.bucket
        let keys = Mutex<[String]>([])
        for _ in 0..<Self.emptyingPagesMax {
            try await self.prepare(1, clients: 1) { client, _ throws(LoadError) in
                let page = try client.list(bucket, prefix: "", isDelimited: false, after: nil)
                keys.withLock { $0 = page.keys }
            }
            let found = keys.withLock { $0 }
            if found.isEmpty { break }
            try await self.prepare(found.count, clients: 16) { client, number throws(LoadError) in
                try client.delete("\(bucket)/\(found[number])")
            }
        }
        try await self.prepare(1, clients: 1) { client, _ throws(LoadError) in
            try client.deleteBucket(bucket)
        }
    }
}
