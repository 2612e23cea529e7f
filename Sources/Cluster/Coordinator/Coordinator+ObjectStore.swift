package import Encryption
import MetadataClient
package import ObjectStore
package import StoreModel

/// Each operation is executed by the part that its subject belongs to.
extension Coordinator: ObjectStore {
    // MARK: - Buckets

    package func buckets() async throws(ClusterError) -> [BucketSummary] {
        try await self.operations.buckets.buckets(keeping: [])
    }

    /// All buckets with all of their settings, in order of name.
    package func bucketsWithDocuments() async throws(ClusterError) -> [BucketSummary] {
        try await self.operations.buckets.buckets(keeping: BucketDocument.Kind.allCases)
    }

    package func createBucket(_ bucket: some BucketSelector, settings: BucketSettings) async throws(ClusterError) {
        try await self.operations.buckets.createBucket(bucket, settings: settings)
    }

    /// Creates a bucket of a backup; the quota of its owner does not limit that.
    ///
    /// - Throws: `bucketAlreadyOwned`, `storageFull`.
    package func restoreBucket(_ name: BucketName, settings: BucketSettings) async throws(ClusterError) {
        try await self.operations.buckets.create(name, settings: settings)
    }

    package func set(_ setting: BucketSetting, of bucket: some BucketSelector) async throws(ClusterError) {
        try await self.operations.buckets.set(setting, of: bucket)
    }

    package func bucket(_ name: BucketName) async throws(ClusterError) -> BucketSummary {
        try await self.operations.buckets.bucket(name)
    }

    package func snapshot(
        behind name: BucketName
    ) async throws(ClusterError) -> (bucket: BucketName, snapshot: Snapshot)? {
        try await self.operations.buckets.snapshot(behind: name)
    }

    package func usage(of bucket: some BucketSelector) async throws(ClusterError) -> Usage {
        let record =
            if let cached = self.metadata.freshCachedBucket(of: bucket) { cached } else {
                try await self.metadata.bucketRecord(bucket)
            }
        return try await self.metadata.usage(of: [record.id]).buckets[0]
    }

    package func deleteBucket(_ bucket: some BucketSelector) async throws(ClusterError) {
        try await self.operations.buckets.deleteBucket(bucket.reference)
    }

    // MARK: - Encryption

    package func checkEncryption(_ request: EncryptionRequest) async throws(ClusterError) {
        _ = try await self.metadata.keyring.wrapper(for: request)
    }

    package func keyName(of key: WrappedKey) -> String? {
        self.metadata.keyring.keys.version(key.keyID)?.name
    }

    // MARK: - Objects

    package func put(_ request: PutRequest, body: any BodySource) async throws(ClusterError) -> ObjectSummary {
        self.recordRequest()
        return try await self.operations.writer.put(request, body: body)
    }

    package func append(_ request: AppendRequest, body: any BodySource) async throws(ClusterError) -> ObjectSummary {
        self.recordRequest()
        return try await self.operations.appender.append(request, body: body)
    }

    package func open(_ name: ObjectName, version: VersionName?) async throws(ClusterError) -> any ObjectHandle {
        self.recordRequest()
        return try await self.operations.opener.open(name, version: version)
    }

    @discardableResult
    package func delete(_ request: DeleteRequest) async throws(ClusterError) -> DeleteResult {
        self.recordRequest()
        return try await self.operations.deleter.delete(request)
    }

    package func delete(_ requests: [DeleteRequest]) async -> [Result<DeleteResult, ClusterError>] {
        self.recordRequest()
        return await self.operations.deleter.delete(requests)
    }

    package func edit(
        _ name: ObjectName,
        _ version: VersionName?,
        _ edit: VersionEdit,
        ifStill expected: VersionID?
    ) async throws(ClusterError) -> ObjectSummary {
        try await self.operations.writer.edit(name, version, edit, ifStill: expected)
    }

    package func copy(_ request: CopyRequest) async throws(ClusterError) -> CopyResult {
        self.recordRequest()
        return try await self.operations.copier.copy(request)
    }

    package func rename(_ request: RenameRequest) async throws(ClusterError) -> ObjectSummary {
        self.recordRequest()
        return try await self.operations.renamer.rename(request)
    }

    package func list(_ request: ListRequest) async throws(ClusterError) -> ListPage {
        self.recordRequest()
        return try await self.operations.lister.list(request)
    }

    package func listVersions(_ request: ListVersionsRequest) async throws(ClusterError) -> VersionPage {
        self.recordRequest()
        return try await self.operations.lister.listVersions(request)
    }

    // MARK: - Multipart uploads

    package func createUpload(_ request: CreateUploadRequest) async throws(ClusterError) -> UploadSummary {
        try await self.operations.uploads.createUpload(request)
    }

    package func upload(_ name: UploadName) async throws(ClusterError) -> UploadSummary {
        try await self.operations.uploads.upload(name)
    }

    package func putPart(_ request: PutPartRequest, body: any BodySource) async throws(ClusterError) -> PartSummary {
        self.recordRequest()
        return try await self.operations.partWriter.putPart(request, body: body)
    }

    package func copyPart(_ request: CopyPartRequest) async throws(ClusterError) -> CopyPartResult {
        self.recordRequest()
        return try await self.operations.partCopier.copyPart(request)
    }

    package func completeUpload(_ request: CompleteUploadRequest) async throws(ClusterError) -> CompleteUploadOutcome {
        try await self.operations.completer.completeUpload(request)
    }

    package func abortUpload(_ name: UploadName) async throws(ClusterError) {
        try await self.operations.uploads.abortUpload(name)
    }

    package func openPart(_ number: PartNumber, of upload: UploadName) async throws(ClusterError) -> FoundPart {
        try await self.operations.opener.openPart(number, of: upload)
    }

    package func listParts(_ request: ListPartsRequest) async throws(ClusterError) -> PartPage {
        try await self.operations.lister.listParts(request)
    }

    package func listUploads(_ request: ListUploadsRequest) async throws(ClusterError) -> UploadPage {
        try await self.operations.lister.listUploads(request)
    }
}
