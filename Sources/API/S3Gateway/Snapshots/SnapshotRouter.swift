import HTTPServer
import ObjectStore
import S3Protocol
import StoreModel

/// The headers of snapshots and forks, which are those of Tigris.
///
/// Source: docs/reference/snapshots.md; tigris-boto3-ext 0.8.0.
package enum SnapshotHeaders {
    static let prefix = "x-tigris-"
    package static let snapshot = "x-tigris-snapshot"
    package static let version = "x-tigris-snapshot-version"
    package static let forkSource = "x-tigris-fork-source-bucket"
    package static let forkVersion = "x-tigris-fork-source-bucket-snapshot"
    /// It has no effect: every bucket can have snapshots.
    static let enable = "x-tigris-enable-snapshot"
}

/// The snapshot that a request reads.
final class ReadSnapshot: Sendable {
    let generation: UInt64
    /// The bucket as the client has named it.
    let addressed: BucketName

    init(_ snapshot: Snapshot, as addressed: BucketName) {
        self.generation = snapshot.generation
        self.addressed = addressed
    }
}

extension GatewayRequest {
    /// False for nearly all requests, which then need no further work.
    var mayConcernSnapshot: Bool {
        self.resource.bucket?.asSnapshot != nil
            || self.headers.indices.contains {
                self.headers[$0].name.hasPrefix(SnapshotHeaders.prefix)
            }
            || self.target.query.contains {
                $0.name.hasPrefix("X-Tigris-") || $0.name.hasPrefix(SnapshotHeaders.prefix)
            }
    }

    /// The same request for a snapshot of a bucket.
    fileprivate func reading(_ snapshot: Snapshot, of bucket: BucketName) -> GatewayRequest {
        GatewayRequest(
            method: self.method,
            target: self.target,
            headers: self.headers,
            resource: self.resource.key.map { .object(bucket, $0) } ?? .bucket(bucket),
            sender: self.sender,
            exchange: self.exchange,
            record: self.record,
            permissions: self.permissions,
            received: self.received,
            region: self.region,
            receivedBody: self.receivedBody,
            recognizesRetries: self.recognizesRetries,
            snapshot: ReadSnapshot(snapshot, as: self.bucket)
        )
    }

    /// The value of a header of snapshots, or of a query parameter with its name.
    package func snapshotParameter(_ name: String) -> String? {
        self.target.query.first { $0.name.lowercased() == name }?.value ?? self.headers.first(name)
    }
}

/// Finds the snapshot that a request reads, and the operation that the headers of snapshots select.
final class SnapshotRouter: StoreClient {
    /// All that a snapshot answers.
    private static let reads: Set<S3Operation> = [
        .getObject, .headObject, .getObjectAttributes, .getObjectTagging, .listObjects, .listObjectsV2, .headBucket,
        .getBucketLocation, .preflight,
    ]

    let store: any ObjectStore
    private let operations: OperationTable

    init(store: any ObjectStore, operations: OperationTable) {
        self.store = store
        self.operations = operations
    }

    /// The operation that the headers of snapshots select, and the request with its snapshot.
    ///
    /// - Throws: `AccessDenied` for a write to a snapshot, which clients do not retry; `NotImplemented` for a header
    ///   that the operation would ignore.
    func route(
        _ request: GatewayRequest,
        as operation: S3Operation
    ) async throws(S3Error) -> (S3Operation, GatewayRequest) {
        let names = Set(
            (request.headers.map(\.name) + request.target.query.map { $0.name.lowercased() }).filter {
                $0.hasPrefix(SnapshotHeaders.prefix)
            }
        ).subtracting([SnapshotHeaders.enable])
        if !names.isEmpty, case .user(let verified, _) = request.sender, verified.isVersion2 {
            throw S3Error(.accessDenied, "The headers of snapshots need a signature of version 4.")
        }
        if let name = request.resource.bucket, let (bucket, snapshot) = try await self.snapshot(behind: name) {
            try Self.checkReads(operation, isPlain: names.isEmpty)
            return (operation, request.reading(snapshot, of: bucket))
        }
        if names.isEmpty { return (operation, request) }
        if let selected = self.operations.operation(replacing: operation, withSnapshotHeaders: names) {
            return (selected, request)
        }
        guard names == [SnapshotHeaders.version], request.resource.bucket != nil else {
            throw .notImplemented("\(operation.name) with \(names.sorted().joined(separator: " and "))")
        }
        try Self.checkReads(operation, isPlain: true)
        let label = request.snapshotParameter(SnapshotHeaders.version)
        let snapshots = try await self.bucket(request).snapshots
        guard let snapshot = snapshots.first(where: { $0.version == label || $0.name?.text == label }) else {
            throw S3Error(ClusterError(.snapshotNotFound), about: request.subject)
        }
        return (operation, request.reading(snapshot, of: request.bucket))
    }

    private static func checkReads(_ operation: S3Operation, isPlain: Bool) throws(S3Error) {
        if operation == .listObjectVersions {
            throw .notImplemented("ListObjectVersions of a snapshot")
        }
        guard isPlain, Self.reads.contains(operation) else {
            throw S3Error(.accessDenied, "This is a snapshot: only its objects can be read and listed.")
        }
    }

    /// The bucket that the source of a copy names, and the generation of its snapshot if any.
    func bucket(of source: CopySource) async throws(S3Error) -> (name: BucketName, snapshot: UInt64?) {
        let found = try await self.snapshot(behind: source.bucket)
        return (found?.bucket ?? source.bucket, found?.snapshot.generation)
    }

    private func snapshot(behind name: BucketName) async throws(S3Error) -> (bucket: BucketName, snapshot: Snapshot)? {
        guard name.asSnapshot != nil else { return nil }
        return try await self.withS3Errors(ErrorSubject(bucket: name.text)) { () throws(ClusterError) in
            try await self.store.snapshot(behind: name)
        }
    }
}

extension ResponseHeaders {
    /// Says that a bucket can have snapshots, and what it is a fork of.
    mutating func addSnapshotHeaders(of bucket: BucketSummary) {
        self.add(name: SnapshotHeaders.enable, value: "true")
        guard let forkSource = bucket.forkSource else { return }
        self.add(name: SnapshotHeaders.forkSource, value: forkSource.bucket.text)
        self.add(name: SnapshotHeaders.forkVersion, value: forkSource.created.snapshotVersion)
    }
}
