import Cryptography
import Encryption
import NIOCore
import ObjectStore
import StoreModel
import Synchronization
import TestSupport
import Testing

@testable import EnvironmentSupport

/// Object store in memory, with the errors of a real one and with injected faults.
actor MemoryStore: ObjectStore {
    struct Object {
        var summary: ObjectSummary
        var content: [UInt8]
        var name: VersionName = .null
        var isMarker = false
        /// The upload from which it was completed, and its parts; nil for copies.
        var upload: (id: UploadID, parts: PartList?)?
    }

    /// The event that a copy or a completion waits for.
    enum Delay {
        /// It waits until the test injects other faults, or until it is cancelled.
        case untilReleased
        /// It waits until the gateway has sent keep-alive spaces, or has repeatedly tried to.
        case untilKeptAlive
    }

    /// Injected failures and delays.
    struct Faults {
        var copyDelay: Delay?
        var copyFailure: ClusterError.Code?
        /// Number of bytes after which a read fails.
        var readFailsAfter: Int?
        /// Number of opened objects that are overwritten, and their content deleted, before they are read.
        var overwritten = 0
        var listFailure: ClusterError.Code?
        var openFailure: ClusterError.Code?
        /// The first page of each list ends after this key without entries: all keys before it are deleted.
        var deletedUpTo: [UInt8]?
        /// Received parts are stored only after their clients have disconnected.
        var keepsPartsWaiting = false
    }

    /// An open upload.
    struct OpenUpload {
        let object: ObjectName
        let summary: UploadSummary
        let metadata: ObjectMetadata
        let access: ACL
        var parts: [PartNumber: (summary: PartSummary, content: [UInt8])] = [:]
    }

    /// Counts reads of objects.
    final class Reads: Sendable {
        private let state = Mutex((open: 0, bytes: 0))

        /// Readers that still exist.
        var open: Int { self.state.withLock(\.open) }
        /// Bytes that readers have returned.
        var bytes: Int { self.state.withLock(\.bytes) }

        fileprivate func begin() { self.state.withLock { $0.open += 1 } }
        fileprivate func end() { self.state.withLock { $0.open -= 1 } }
        fileprivate func count(_ bytes: Int) { self.state.withLock { $0.bytes += bytes } }
    }

    nonisolated let reads = Reads()
    /// The clock of the gateway in front of this store.
    nonisolated let gatewayTime: TestTime
    /// The time of the next write, in seconds since 1970.
    var seconds: UInt64
    var faults = Faults()
    /// Number of opened objects.
    private(set) var opens = 0
    /// The versions of each key, newest first.
    private(set) var tree: [BucketName: [ObjectKey: [Object]]] = [:]
    private(set) var settings: [BucketName: BucketSettings] = [:]
    private(set) var copies: [CopyRequest] = []
    /// Number of copies whose caller was cancelled meanwhile.
    private(set) var cancelledCopies = 0
    private(set) var partCopies: [CopyPartRequest] = []
    /// The number of deletions in each call.
    private(set) var deletions: [Int] = []
    /// Smallest part except for the last, in bytes.
    var partBytesMin: UInt64 = 1
    var uploads: [UploadID: OpenUpload] = [:]
    /// Completed uploads, for repeated completions.
    var completed: [UploadID: (parts: [PartClaim], object: ObjectSummary)] = [:]
    private var versions: UInt64 = 0

    init(seconds: UInt64) {
        self.seconds = seconds
        self.gatewayTime = TestTime(seconds: seconds)
    }

    func inject(_ faults: Faults) { self.faults = faults }

    /// Lets the delayed copies continue.
    func releaseCopies() { self.faults.copyDelay = nil }

    /// Returns once so many copies have begun.
    func waitForCopies(_ count: Int) async throws {
        let isReached = try await eventually { self.copies.count >= count }
        try #require(isReached)
    }

    /// Returns once the keep-alive timer of a running operation has expired five times.
    ///
    /// The response begins at the second expiry, and each later one sends spaces.
    func waitForKeepAlive() async throws {
        let goal = self.gatewayTime.sleepCount + 6
        let isReached = try await eventually { self.gatewayTime.sleepCount >= goal }
        try #require(isReached)
    }

    func advance(seconds: UInt64) { self.seconds += seconds }

    func require(partBytes: UInt64) { self.partBytesMin = partBytes }

    func note(_ copy: CopyPartRequest) { self.partCopies.append(copy) }

    func recordDeletions(_ count: Int) { self.deletions.append(count) }

    /// A unique number.
    func nextNumber() -> UInt64 {
        self.versions += 1
        return self.versions
    }

    /// Delays and fails as injected.
    func applyFaults() async throws(ClusterError) {
        do {
            let isReached = try await eventually { self.faults.copyDelay != .untilReleased }
            try #require(isReached)
            if self.faults.copyDelay == .untilKeptAlive { try await self.waitForKeepAlive() }
            try Task.checkCancellation()
        } catch {
            self.cancelledCopies += 1
            throw ClusterError(.cancelled, "copy")
        }
        if let code = self.faults.copyFailure { throw ClusterError(code, "copy") }
    }

    func buckets() async throws(ClusterError) -> [BucketSummary] {
        self.tree.keys.sorted().map { self.summary($0) }
    }

    private func summary(_ name: BucketName) -> BucketSummary {
        BucketSummary(name: name, created: self.time, settings: self.settings[name] ?? BucketSettings())
    }

    func createBucket(_ bucket: some BucketSelector, settings: BucketSettings) async throws(ClusterError) {
        let name = bucket.reference.name
        guard self.tree[name] == nil else { throw ClusterError(.bucketAlreadyOwned, "create") }
        self.tree[name] = [:]
        self.settings[name] = settings
    }

    func set(_ setting: BucketSetting, of bucket: some BucketSelector) async throws(ClusterError) {
        let name = bucket.reference.name
        _ = try self.objects(name)
        self.settings[name, default: BucketSettings()].set(setting)
    }

    func set(_ setting: BucketSetting, of name: BucketName) async throws(ClusterError) {
        try await self.set(setting, of: BucketReference(name, id: nil))
    }

    func usage(of bucket: some BucketSelector) async throws(ClusterError) -> Usage {
        throw ClusterError(.notReady)
    }

    func bucket(_ name: BucketName) async throws(ClusterError) -> BucketSummary {
        _ = try self.objects(name)
        return self.summary(name)
    }

    func deleteBucket(_ bucket: some BucketSelector) async throws(ClusterError) {
        let name = bucket.reference.name
        _ = try self.objects(name)
        guard self.tree[name]?.isEmpty == true, !self.uploads.values.contains(where: { $0.object.bucket.name == name })
        else {
            throw ClusterError(.bucketNotEmpty, "delete")
        }
        self.tree[name] = nil
    }

    func put(_ request: PutRequest, body: any BodySource) async throws(ClusterError) -> ObjectSummary {
        if let wanted = request.encryption { try await self.checkEncryption(wanted) }
        try self.check(request.condition, request.name)
        var content: [UInt8] = []
        do {
            while let buffer = try await body.next() { content += buffer.readableBytesView }
        } catch {
            throw ClusterError(.bodyInvalid, "put \(request.name)", cause: error)
        }
        try self.check(request.condition, request.name)
        return self.store(
            content,
            at: request.name,
            etag: Hexadecimal.text(Digest.md5(of: content)),
            request.attributes.storageClass,
            request.attributes.metadata,
            request.checksums + (await body.checksumsAtEnd()),
            tags: request.attributes.tags,
            access: request.attributes.access
        )
    }

    /// Appends are tested on real clusters, in `cluster/clients/appends`.
    func append(_ request: AppendRequest, body: any BodySource) async throws(ClusterError) -> ObjectSummary {
        throw ClusterError(.notAppendable)
    }

    func edit(
        _ name: ObjectName,
        _ version: VersionName?,
        _ edit: VersionEdit,
        ifStill expected: VersionID?
    ) async throws(ClusterError) -> ObjectSummary {
        var object = try self.find(name, version)
        if let expected, object.summary.version != expected { throw ClusterError(.busy, "edit") }
        switch edit {
        case .tags(let tags): object.summary = object.summary.having(tags: tags)
        case .access(let access): object.summary = object.summary.having(access: access)
        case .retention, .legalHold, .key: throw ClusterError(.lockNotEnabled)
        }
        let edited = object
        self.change(name) { versions in
            for index in versions.indices where versions[index].name == edited.name {
                versions[index] = edited
            }
        }
        return edited.summary
    }

    func open(_ name: ObjectName, version: VersionName?) async throws(ClusterError) -> any ObjectHandle {
        if let code = self.faults.openFailure { throw ClusterError(code, "open") }
        var object = try self.find(name, version)
        object.summary = object.summary.having(expiry: .some(self.expiry(of: object.summary, name)))
        self.opens += 1
        let isGone = self.faults.overwritten > 0
        if isGone { self.faults.overwritten -= 1 }
        return OpenMemory(
            object: object,
            failsAfter: isGone ? 0 : self.faults.readFailsAfter,
            failure: isGone ? .versionGone : .dataUnavailable,
            reads: self.reads
        )
    }

    func copy(_ request: CopyRequest) async throws(ClusterError) -> CopyResult {
        if let wanted = request.encryption { try await self.checkEncryption(wanted) }
        self.copies.append(request)
        _ = try self.objects(request.target.bucket.name)
        let source = try self.findSource(request.source, request.sourceVersion)
        try request.sourceCheck(source.summary)
        try self.check(request.condition, request.target)
        try await self.applyFaults()
        try await request.target.bucket.confirmPermissions()
        var checksums = source.summary.checksums
        if let algorithm = request.checksums.required, checksums[ofContent: algorithm] == nil {
            let body = request.checksums.observe(ArrayBody(source.content))
            _ = try await self.read(body)
            checksums = await body.checksumsAtEnd()
        }
        var metadata = request.metadata ?? source.summary.metadata
        if request.metadata == nil { metadata.websiteRedirect = request.websiteRedirect }
        let summary = self.store(
            source.content,
            at: request.target,
            etag: source.summary.etag,
            request.storageClass,
            metadata,
            checksums,
            tags: request.tags ?? source.summary.tags,
            access: request.access
        )
        let isSame = request.storageClass == source.summary.storageClass
        let mode = request.mode == .automatic ? (isSame ? .reference : .independent) : request.mode
        var result = CopyResult(
            summary: summary,
            mode: mode,
            chunksPulled: mode == .reference ? 0 : 2,
            bytesMoved: mode == .reference ? 0 : summary.size
        )
        result.source = source.summary.name
        return result
    }

    func rename(_ request: RenameRequest) async throws(ClusterError) -> ObjectSummary {
        guard self.settings[request.bucket.name]?.versioning ?? .never == .never else {
            throw ClusterError(.bucketKeepsVersions, "rename")
        }
        let source = ObjectName(request.bucket, request.source)
        let target = ObjectName(request.bucket, request.target)
        let object = try self.findSource(source, nil)
        try request.sourceCheck(object.summary)
        let replaced = try? self.find(target, nil)
        if let refusal = request.targetCheck(replaced?.summary) {
            let isMissing = refusal == .targetMissing
            throw ClusterError(isMissing ? .objectNotFound : .preconditionFailed, "rename")
        }
        guard source != target else { return object.summary }
        self.tree[request.bucket.name]?[request.source] = nil
        self.tree[request.bucket.name]?[request.target] = [object]
        return object.summary
    }

    func list(_ request: ListRequest) async throws(ClusterError) -> ListPage {
        if let code = self.faults.listFailure { throw ClusterError(code, "list") }
        if let next = self.faults.deletedUpTo, request.after != next {
            return ListPage(entries: [], next: next)
        }
        var entries: [ListPage.Entry] = []
        var last: [UInt8]?
        for (key, object) in try self.objects(request.bucket.name).sorted(by: { $0.key < $1.key }) {
            guard key.bytes.starts(with: request.prefix) else { continue }
            let (entry, name) = Self.entry(key, object, request)
            if let after = request.after, !after.lexicographicallyPrecedes(name) { continue }
            if name == last { continue }
            guard entries.count < request.limit else {
                return ListPage(entries: entries, next: last)
            }
            entries.append(entry)
            last = name
        }
        return ListPage(entries: entries, next: nil)
    }

    private static func entry(
        _ key: ObjectKey,
        _ object: Object,
        _ request: ListRequest
    ) -> (ListPage.Entry, name: [UInt8]) {
        let rest = key.bytes.dropFirst(request.prefix.count)
        guard let delimiter = request.delimiter?.first, let end = rest.firstIndex(of: delimiter) else {
            return (.object(key, object.summary), key.bytes)
        }
        let prefix = Array(key.bytes[...end])
        return (.commonPrefix(prefix), prefix)
    }

    var time: HybridTime { HybridTime(microseconds: self.seconds * 1_000_000 + 123_456) }

    /// The current versions.
    func objects(_ name: BucketName) throws(ClusterError) -> [ObjectKey: Object] {
        guard let keys = self.tree[name] else { throw ClusterError(.bucketNotFound, "find") }
        return keys.compactMapValues { versions in
            versions.first.flatMap { $0.isMarker ? nil : $0 }
        }
    }

    func change(_ name: ObjectName, _ change: (inout [Object]) -> Void) {
        var versions = self.tree[name.bucket.name]?[name.key] ?? []
        change(&versions)
        self.tree[name.bucket.name]?[name.key] = versions.isEmpty ? nil : versions
    }

    func check(_ condition: WriteCondition, _ name: ObjectName) throws(ClusterError) {
        let now = try self.objects(name.bucket.name)[name.key]?.summary
        switch condition.refusal(onETag: now?.etag, size: now?.size, modified: now?.modified) {
        case nil: return
        case .targetMissing?: throw ClusterError(.objectNotFound, "write \(name)")
        default: throw ClusterError(.preconditionFailed, "write \(name)")
        }
    }

    func store(
        _ content: [UInt8],
        at name: ObjectName,
        etag: String,
        _ storageClass: StorageClass,
        _ metadata: ObjectMetadata,
        _ checksums: [Checksum],
        parts: [PartRun] = [],
        tags: [StoreModel.Tag] = [],
        access: ACL = ACL()
    ) -> ObjectSummary {
        let version = VersionID(high: 0, low: self.nextNumber())
        let versioning = self.settings[name.bucket.name]?.versioning ?? .never
        let shown: VersionName = versioning == .enabled ? .id(version) : .null
        let summary = ObjectSummary(
            version: version,
            name: versioning == .never ? nil : shown,
            etag: etag,
            size: UInt64(content.count),
            storageClass: storageClass,
            modified: self.time,
            metadata: metadata,
            checksums: Array(checksums.prefix(1)),
            parts: parts,
            tags: tags,
            access: access
        )
        self.change(name) { versions in
            if shown == .null { versions.removeAll { $0.name == .null } }
            versions.insert(Object(summary: summary, content: content, name: shown), at: 0)
        }
        return summary.having(expiry: .some(self.expiry(of: summary, name)))
    }

    private func expiry(of summary: ObjectSummary, _ name: ObjectName) -> LifecycleExpiry? {
        let version = Version(
            id: summary.version,
            etag: summary.etag,
            size: summary.size,
            storageClass: summary.storageClass,
            modified: summary.modified,
            metadata: summary.metadata,
            checksums: [],
            content: .inline([]),
            tags: summary.tags
        )
        return self.settings[name.bucket.name]?.lifecycle?.expiry(
            of: version,
            name.key,
            LifecycleDay(microseconds: 86_400_000_000)
        )
    }
}

struct OpenMemory: ObjectHandle {
    let object: MemoryStore.Object
    var failsAfter: Int?
    var failure = ClusterError.Code.dataUnavailable
    let reads: MemoryStore.Reads

    var summary: ObjectSummary { self.object.summary }

    func parts() async throws(ClusterError) -> PartList? { self.object.upload?.parts }

    func read(_ range: Range<UInt64>, key: CustomerKey?) -> any BodyReader {
        MemoryReader(
            content: self.object.content[Int(range.lowerBound)..<Int(range.upperBound)],
            failsAfter: self.failsAfter,
            failure: self.failure,
            reads: self.reads
        )
    }
}

private actor MemoryReader: BodyReader {
    private var content: ArraySlice<UInt8>
    private var left: Int?
    private let failure: ClusterError.Code
    private let reads: MemoryStore.Reads

    init(content: ArraySlice<UInt8>, failsAfter: Int?, failure: ClusterError.Code, reads: MemoryStore.Reads) {
        self.content = content
        self.left = failsAfter
        self.failure = failure
        self.reads = reads
        reads.begin()
    }

    deinit { self.reads.end() }

    func next() async throws(ClusterError) -> ByteBuffer? {
        guard !self.content.isEmpty else { return nil }
        var count = min(self.content.count, 64 << 10)
        if let left = self.left {
            guard left > 0 else { throw ClusterError(self.failure, "read") }
            count = min(count, left)
            self.left = left - count
        }
        defer { self.content = self.content.dropFirst(count) }
        self.reads.count(count)
        return ByteBuffer(bytes: self.content.prefix(count))
    }
}

/// It has no cluster keys: `cluster/clients/test_encryption.py` tests encryption on real nodes.
extension MemoryStore {
    nonisolated func checkEncryption(_ request: EncryptionRequest) async throws(ClusterError) {
        throw ClusterError(.noClusterKeys)
    }

    nonisolated func keyName(of key: WrappedKey) -> String? { nil }
}

extension MemoryStore {
    func snapshot(behind name: BucketName) -> (bucket: BucketName, snapshot: Snapshot)? { nil }
}
