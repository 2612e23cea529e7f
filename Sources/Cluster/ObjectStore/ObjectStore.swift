package import Encryption
package import StoreModel

/// The operations of the object store, independent of a client protocol.
///
/// All operations on one key are linearizable. Errors: ``ClusterError``; all operations throw `quorumUnavailable`,
/// `busy` and `notReady`, those on a bucket `bucketNotFound`, and those that write `outcomeUnknown` and
/// `notAuthorized`.
package protocol ObjectStore: Sendable {
    // MARK: - Buckets

    /// All buckets, sorted by name; their settings may lack the documents.
    func buckets() async throws(ClusterError) -> [BucketSummary]

    /// - Throws: `bucketAlreadyOwned` if the bucket exists.
    func createBucket(_ bucket: some BucketSelector, settings: BucketSettings) async throws(ClusterError)

    /// Changes a setting of a bucket; it applies to every operation that starts after this returns.
    func set(_ setting: BucketSetting, of bucket: some BucketSelector) async throws(ClusterError)

    /// The bucket that has this name now; all other operations need its ``BucketReference``.
    func bucket(_ name: BucketName) async throws(ClusterError) -> BucketSummary

    /// The snapshot that a name of the form `BUCKET--LABEL` stands for.
    ///
    /// - Returns: nil if there is none, or if a bucket has that name.
    func snapshot(behind name: BucketName) async throws(ClusterError) -> (bucket: BucketName, snapshot: Snapshot)?

    /// The sizes of a bucket, with the writes that have reached all replicas.
    ///
    /// - Throws: `notReady` while all replicas of a partition count their rows after a crash.
    func usage(of bucket: some BucketSelector) async throws(ClusterError) -> Usage

    /// Deletes an empty bucket.
    ///
    /// A concurrent put either keeps the bucket, or fails.
    ///
    /// - Throws: `bucketNotEmpty`.
    func deleteBucket(_ bucket: some BucketSelector) async throws(ClusterError)

    // MARK: - Encryption

    /// Checks that new objects can have this encryption.
    ///
    /// - Throws: `noClusterKeys`, `unknownKey`, `keyUnavailable`, `olderRelease`.
    func checkEncryption(_ request: EncryptionRequest) async throws(ClusterError)

    /// The name of the cluster key that has wrapped a key; nil if this node does not know it.
    func keyName(of key: WrappedKey) -> String?

    // MARK: - Objects

    /// Stores an object; it is not visible before this returns.
    func put(_ request: PutRequest, body: any BodySource) async throws(ClusterError) -> ObjectSummary

    /// Adds bytes to the end of an object in one change; of two appends at one offset one succeeds.
    ///
    /// - Throws: `invalidWriteOffset` if the object has another size, or is replaced meanwhile; `objectNotFound` for an
    ///   offset above 0; `notAppendable`; `tooFragmented`; `olderRelease`.
    func append(_ request: AppendRequest, body: any BodySource) async throws(ClusterError) -> ObjectSummary

    /// Opens a version of an object for reading; the current one if `version` is nil.
    ///
    /// - Throws: `objectNotFound`; for a named version `versionNotFound` or `versionIsMarker`. The error has the delete
    ///   marker that was found.
    func open(_ name: ObjectName, version: VersionName?) async throws(ClusterError) -> any ObjectHandle

    /// Deletes an object, or one version of it.
    ///
    /// Succeeds if there is none.
    ///
    /// - Throws: `locked` or `timeUnconfirmed` for a version with a lock.
    @discardableResult
    func delete(_ request: DeleteRequest) async throws(ClusterError) -> DeleteResult

    /// Executes delete requests: those of one key in order, those of different keys in batches.
    ///
    /// - Returns: the results, in the order of the requests.
    func delete(_ requests: [DeleteRequest]) async -> [Result<DeleteResult, ClusterError>]

    /// Changes tags, ACL or lock of a version; of the newest one for nil.
    ///
    /// `expected` is the version for which the request was authorized.
    ///
    /// - Throws: `objectNotFound` if there is none, or only a delete marker; `busy` if another version than `expected`
    ///   is found; `lockNotEnabled`, `locked` or `timeUnconfirmed`.
    func edit(
        _ name: ObjectName,
        _ version: VersionName?,
        _ edit: VersionEdit,
        ifStill expected: VersionID?
    ) async throws(ClusterError) -> ObjectSummary

    func copy(_ request: CopyRequest) async throws(ClusterError) -> CopyResult

    /// Moves an object to another key atomically, and replaces the object there.
    ///
    /// - Throws: `sourceNotFound`, `bucketKeepsVersions`, and the errors of the request's checks.
    func rename(_ request: RenameRequest) async throws(ClusterError) -> ObjectSummary

    func list(_ request: ListRequest) async throws(ClusterError) -> ListPage

    /// Versions and delete markers of a bucket, in the order of keys, and newest first for one key.
    func listVersions(_ request: ListVersionsRequest) async throws(ClusterError) -> VersionPage

    // MARK: - Multipart uploads

    /// Opens an upload, which is not visible as an object until it is completed.
    func createUpload(_ request: CreateUploadRequest) async throws(ClusterError) -> UploadSummary

    /// - Throws: `uploadNotFound` if the upload is not open, or has another key.
    func upload(_ name: UploadName) async throws(ClusterError) -> UploadSummary

    /// Stores a part; replaces one with the same number.
    ///
    /// - Throws: `uploadNotFound` if the upload is not open, or was closed meanwhile; `entityTooLarge` above
    ///   ``Limit/partBytesMax``; and as ``put(_:body:)``.
    func putPart(_ request: PutPartRequest, body: any BodySource) async throws(ClusterError) -> PartSummary

    /// Creates a part from an object, or from a range of it.
    ///
    /// Its bytes are those of the source version that was current during the request, whatever happens to the source
    /// afterwards.
    ///
    /// - Throws: as ``putPart(_:body:)``, and for the source as ``copy(_:)``.
    func copyPart(_ request: CopyPartRequest) async throws(ClusterError) -> CopyPartResult

    /// Creates an object from parts, replaces the existing one, and closes the upload.
    ///
    /// Idempotent: as long as the object exists, the same list of parts returns the same result.
    ///
    /// - Throws: `uploadNotFound`; `preconditionFailed` and `objectNotFound` for the condition; `uploadConflict` if an
    ///   interrupted completion has sealed another list of parts: repeat that one, or abort; and the errors of
    ///   ``CompleteUploadRequest/checksums``. The upload stays open then.
    func completeUpload(_ request: CompleteUploadRequest) async throws(ClusterError) -> CompleteUploadOutcome

    /// Closes an upload and deletes its parts.
    ///
    /// - Throws: `uploadNotFound` if it is not open.
    func abortUpload(_ name: UploadName) async throws(ClusterError)

    /// Opens a part for reading: of an open upload, or of the object that it was completed to.
    ///
    /// - Throws: `uploadNotFound` if the upload was aborted, or its object is deleted.
    func openPart(_ number: PartNumber, of upload: UploadName) async throws(ClusterError) -> FoundPart

    /// Parts in the order of their numbers.
    ///
    /// - Throws: `uploadNotFound` if the upload is not open.
    func listParts(_ request: ListPartsRequest) async throws(ClusterError) -> PartPage

    /// Open uploads of a bucket, in the order of keys, and of ids for one key.
    func listUploads(_ request: ListUploadsRequest) async throws(ClusterError) -> UploadPage
}

extension ObjectStore {
    /// Creates a bucket of the root user, with default settings.
    package func createBucket(_ name: BucketName) async throws(ClusterError) {
        try await self.createBucket(BucketReference(name, id: nil), settings: BucketSettings())
    }

    /// Opens the current version of an object for reading.
    package func open(_ name: ObjectName) async throws(ClusterError) -> any ObjectHandle {
        try await self.open(name, version: nil)
    }

    /// Deletes an object as the root user.
    @discardableResult
    package func delete(_ name: ObjectName, condition: WriteCondition) async throws(ClusterError) -> DeleteResult {
        try await self.delete(DeleteRequest(name: name, condition: condition))
    }
}
