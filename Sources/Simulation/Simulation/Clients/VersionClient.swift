import Coordinator
import NIOCore
import ObjectStore
import SimulatedRuntime
import StoreModel

/// A client of a versioned bucket of its own: reads, edits, copies and deletes any version by id.
struct VersionClient: Sendable {
    let client: Client
    let model: VersionModel

    private var now: UInt64 { self.client.simulator.nanoseconds }
    private var workload: VersionWorkload { self.client.workload.versions }

    /// Creates the bucket.
    ///
    /// - Returns: False if that fails.
    func createBucket() async -> Bool {
        let result = await self.execute("create the versioned bucket") { coordinator throws(ClusterError) in
            var settings = BucketSettings()
            settings.set(.versioning(.enabled))
            try await coordinator.createBucket(
                VersionWorkload.keys[0].bucket.name,
                settings: self.client.cluster.subscribing(settings)
            )
        }
        if case .failure(let error)? = result { return error.code == .bucketAlreadyOwned }
        return result != nil
    }

    /// Runs random operations until `end`, in virtual nanoseconds.
    func run(until end: UInt64) async {
        while self.now < end {
            let pause = self.client.draw { $0.number(in: 1...self.workload.pauseMicroseconds) }
            await self.client.simulator.sleep(nanoseconds: UInt64(pause) * 1_000)
            let (key, kind) = self.client.draw {
                ($0.pick(VersionWorkload.keys), self.workload.kind(&$0))
            }
            let named = self.model.versions(of: key).filter { $0.name ?? .null != .null }
            let live = named.filter { $0.deletion.end == .max }
            guard !live.isEmpty else {
                await self.put(key)
                continue
            }
            let (one, any, count) = self.client.draw {
                ($0.pick(live), $0.pick(named), $0.number(in: 1...4))
            }
            switch kind {
            case .put: await self.put(key)
            case .getNewest: await self.get(key, nil)
            case .get: await self.get(key, count == 1 ? any : one)
            case .list: await self.list(key, limit: count == 1 ? 3 : Limit.listEntries)
            case .edit: await self.edit(one)
            case .copy: await self.copy(one)
            case .delete: await self.delete([one])
            case .deleteNewest: await self.delete(live.suffix(count).reversed())
            case .deleteAll: await self.delete(live)
            case .setVersioning: await self.set(count == 1 ? .suspended : .enabled)
            }
        }
    }

    /// Lists and reads all versions.
    ///
    /// - Returns: False if that fails.
    func readEverything() async -> Bool {
        guard self.workload.clients > 0 else { return true }
        for key in VersionWorkload.keys {
            guard await self.list(key, limit: 7), await self.get(key, nil) else { return false }
            for version in self.model.versions(of: key) where version.name ?? .null != .null {
                guard await self.get(key, version) else { return false }
            }
        }
        return true
    }

    // MARK: - Writes

    private func put(_ key: ObjectName) async {
        let what = "put a version of \(key)"
        let number = self.client.history.begin(what)
        let isChunked = self.client.draw { $0.chance(permille: self.workload.chunkedPermille) }
        let body = self.client.oracle.body(of: number, bytes: isChunked ? Limit.versionedInlineBytes + 1 : 16)
        self.model.add(.init(number: number, key: key, etag: BodyOracle.etag(of: body), put: .init(begin: self.now)))
        let start = self.now
        let result = await self.execute(what, number) { coordinator throws(ClusterError) in
            try await coordinator.put(
                PutRequest(name: key, metadata: ObjectMetadata(), announcedBytes: nil),
                body: self.client.inPieces(body)
            )
        }
        guard case .success(let stored)? = result else { return }
        self.check([.init(name: stored.name ?? .null, etag: stored.etag)], of: key, since: start) { _ in false }
    }

    private func edit(_ version: VersionModel.Known) async {
        let what = "edit version #\(version.number)"
        let number = self.client.history.begin(what)
        let start = self.now
        self.model.update(version.number) { $0.edits[number] = .init(begin: start) }
        let result = await self.execute(what, number) { coordinator throws(ClusterError) in
            try await coordinator.edit(
                version.key,
                version.name,
                .tags([Tag(key: "edit", value: "\(number)")]),
                ifStill: nil
            )
        }
        if case .success? = result {
            self.model.update(version.number) { $0.edits[number]?.end = self.now }
        }
        self.check(result, version.key, version, since: start)
    }

    private func copy(_ version: VersionModel.Known) async {
        var request = CopyRequest(source: version.key, target: VersionWorkload.copies)
        request.sourceVersion = version.name
        let start = self.now
        let result = await self.execute("copy version #\(version.number)") {
            [request] coordinator throws(ClusterError) in
            try await coordinator.copy(request).summary
        }
        self.check(result, version.key, version, since: start)
    }

    private func delete(_ versions: [VersionModel.Known]) async {
        for version in versions {
            self.model.update(version.number) {
                $0.deletion.begin = min($0.deletion.begin, self.now)
            }
        }
        let requests = versions.map { DeleteRequest(name: $0.key, version: $0.name) }
        let result = await self.execute("delete versions \(versions.map(\.number))") {
            await $0.delete(requests)
        }
        guard case .success(let results)? = result else { return }
        for case (let version, .success) in zip(versions, results) {
            self.model.update(version.number) { $0.deletion.end = min($0.deletion.end, self.now) }
        }
    }

    private func set(_ versioning: Versioning) async {
        _ = await self.execute("set the versioned bucket to \(versioning)") { coordinator throws(ClusterError) in
            try await coordinator.set(.versioning(versioning), of: VersionWorkload.copies.bucket)
        }
    }

    // MARK: - Reads

    /// Reads a version with its content; the newest one if it is nil.
    @discardableResult
    private func get(_ key: ObjectName, _ version: VersionModel.Known?) async -> Bool {
        let start = self.now
        let result = await self.execute("get \(version.map { "version #\($0.number)" } ?? "\(key)")") {
            coordinator throws(ClusterError) in
            let object = try await coordinator.open(key, version: version?.name)
            let body = try await object.read(0..<object.summary.size).next() ?? ByteBuffer()
            if BodyOracle.etag(of: body) != object.summary.etag {
                self.client.history.report(Violation(.wrongBytes, "a version of \(key) has wrong content"))
            }
            return object.summary
        }
        return self.check(result, key, version, since: start)
    }

    @discardableResult
    private func list(_ key: ObjectName, limit: Int) async -> Bool {
        let start = self.now
        let result = await self.execute("list the versions of \(key), \(limit) a page") {
            coordinator throws(ClusterError) in
            var request = ListVersionsRequest(bucket: key.bucket, prefix: key.key.bytes, limit: limit)
            var pages: [[VersionModel.Seen]] = []
            repeat {
                let page = try await coordinator.listVersions(request)
                pages.append(
                    page.entries.compactMap { entry in
                        guard case .version(let version) = entry else { return nil }
                        return .init(name: version.name, etag: version.etag)
                    }
                )
                request.after = page.next
            } while request.after != nil
            return pages
        }
        guard case .success(let pages)? = result else { return false }
        let listed = Set(pages.joined().map(\.etag))
        let deleted = self.model.versions(of: key).filter { $0.deletion.begin < .max }.map(\.etag)
        var run: [VersionModel.Seen] = []
        for page in pages {
            // After a marker that may be gone the listing may repeat versions.
            if let marker = run.last, marker.name == .null || deleted.contains(marker.etag) {
                run = []
            }
            run += page
            self.check(run, of: key, since: start) { !listed.contains($0.etag) }
        }
        return true
    }

    // MARK: - Results

    /// Checks the answer to a request for a version, or for the newest one.
    ///
    /// - Returns: False if the request has failed.
    @discardableResult
    private func check(
        _ result: Result<ObjectSummary, ClusterError>?,
        _ key: ObjectName,
        _ wanted: VersionModel.Known?,
        since start: UInt64
    ) -> Bool {
        var seen: [VersionModel.Seen] = []
        switch result {
        case .success(let found)?:
            seen = [
                .init(
                    name: wanted?.name ?? found.name ?? .null,
                    etag: found.etag,
                    edit: found.tags.first.flatMap { Int($0.value) } ?? 0
                )
            ]
        case .failure(let error)? where [.objectNotFound, .versionNotFound].contains(error.code):
            break
        default: return false
        }
        let found = self.model.versions(of: key).first { $0.etag == seen.first?.etag }
        self.check(seen, of: key, since: start) { version in
            wanted.map { $0.number == version.number } ?? found?.put.precedes(version.put) ?? true
        }
        return true
    }

    private func check(
        _ seen: [VersionModel.Seen],
        of key: ObjectName,
        since start: UInt64,
        covering: (VersionModel.Known) -> Bool
    ) {
        for problem in self.model.check(seen, of: key, during: .init(begin: start, end: self.now), covering: covering) {
            self.client.log.record("c\(self.client.number): \(problem)")
            self.client.history.report(Violation(.wrongVersions, "\(key): \(problem)"))
        }
    }

    /// Executes an operation on any node; nil if there is none, or it crashes.
    private func execute<Value: Sendable>(
        _ what: String,
        _ number: Int? = nil,
        _ body: @escaping @Sendable (Coordinator) async throws(ClusterError) -> Value
    ) async -> Result<Value, ClusterError>? {
        let number = number ?? self.client.history.begin(what)
        let member = self.client.draw { $0.pick(self.client.cluster.members) }
        let result = await self.client.execute(Client.Call(number, what, member, self.now), body)
        if case .success? = result {
            self.client.history.end(number, \.succeeded)
        } else {
            self.client.history.end(number, Client.isUnknown(result) ? \.unknown : \.refused)
        }
        return result
    }
}
