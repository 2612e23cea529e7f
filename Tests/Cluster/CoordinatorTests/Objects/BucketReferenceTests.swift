import Jobs
import MetadataClient
import Node
import ObjectStore
import Snapshots
import StoreModel
import Testing

@testable import ClusterSupport
@testable import Coordinator

/// Source: docs/protocol/authorization.md, rules AUTH-1 and AUTH-3.
struct BucketReferenceTests {
    enum Operation: CaseIterable {
        case open, openSnapshot, list, listVersions, listUploads, listParts, openPart, upload, usage
        case copyFrom, copyPartFrom, startJob
        case put, copy, rename, edit, delete, deleteMany, createUpload, putPart, copyPart, complete
        case abort, set, deleteBucket, createSnapshot, deleteSnapshot, fork

        static let changes = Array(Self.allCases.drop { $0 != .startJob })
    }

    private final class EndedPermissions: RevocablePermissions {
        let isAbandoned = false

        func confirm() throws(ClusterError) { throw ClusterError(.notAuthorized) }
    }

    /// The bucket `photos` with an object, an upload of one part, and a snapshot.
    private struct Scene {
        let store: Coordinator
        let features: NodeFeatures
        let upload: UploadID
        let part: PartSummary
        let snapshot: Snapshot

        init(on cluster: TestCluster) async throws {
            let store = cluster[0]
            self.store = store
            self.features = cluster.features(0)
            try await store.put(object("a"), content(100))
            self.upload = try await store.createUpload(
                CreateUploadRequest(name: object("a"), metadata: ObjectMetadata())
            ).id
            let copy = CopyPartRequest(
                source: object("a"),
                upload: UploadName(object("a"), self.upload),
                number: try #require(PartNumber(1))
            )
            self.part = try await store.copyPart(copy).part
            self.snapshot = try await self.features.snapshots.create(SnapshotRequest(of: photos)).snapshot
        }

        func perform(_ operation: Operation, in bucket: BucketReference) async throws {
            let store = self.store
            let name = ObjectName(bucket, object("a").key)
            let upload = UploadName(name, self.upload)
            let number = self.part.number
            switch operation {
            case .open: _ = try await store.open(name)
            case .openSnapshot:
                _ = try await store.open(ObjectName(bucket, name.key, snapshot: self.snapshot.generation))
            case .list: _ = try await store.list(ListRequest(bucket: bucket))
            case .listVersions:
                _ = try await store.listVersions(ListVersionsRequest(bucket: bucket))
            case .listUploads: _ = try await store.listUploads(ListUploadsRequest(bucket: bucket))
            case .listParts: _ = try await store.listParts(ListPartsRequest(upload: upload))
            case .openPart: _ = try await store.openPart(number, of: upload)
            case .upload: _ = try await store.upload(upload)
            case .usage: _ = try await store.usage(of: bucket)
            case .copyFrom: _ = try await store.copy(CopyRequest(source: name, target: object("b")))
            case .copyPartFrom:
                let own = UploadName(object("a"), self.upload)
                _ = try await store.copyPart(CopyPartRequest(source: name, upload: own, number: number))
            case .startJob:
                let job = JobDefinition(.delete, try #require(KeyPrefix("", in: photos)))
                _ = try await self.features.jobs.start(job, in: bucket, for: .administrator)
            case .put: try await store.put(name, content(200))
            case .copy: _ = try await store.copy(CopyRequest(source: object("a"), target: name))
            case .rename:
                _ = try await store.rename(RenameRequest(name.key, to: object("b").key, in: bucket))
            case .edit: _ = try await store.edit(name, nil, .tags([]), ifStill: nil)
            case .delete: try await store.delete(DeleteRequest(name: name))
            case .deleteMany:
                let request = DeleteRequest(name: name, version: .null)
                _ = try await store.delete([request, request])[0].get()
            case .createUpload:
                _ = try await store.createUpload(CreateUploadRequest(name: name, metadata: ObjectMetadata()))
            case .putPart:
                _ = try await store.putPart(
                    PutPartRequest(upload: upload, number: number),
                    body: TestBody(content(200))
                )
            case .copyPart:
                _ = try await store.copyPart(CopyPartRequest(source: object("a"), upload: upload, number: number))
            case .complete:
                _ = try await store.completeUpload(
                    CompleteUploadRequest(upload: upload, parts: [PartClaim(number, etag: self.part.etag)])
                )
            case .abort: try await store.abortUpload(upload)
            case .set: try await store.set(.versioning(.enabled), of: bucket)
            case .deleteBucket: try await store.deleteBucket(bucket)
            case .createSnapshot: _ = try await self.features.snapshots.create(SnapshotRequest(of: bucket))
            case .deleteSnapshot:
                try await self.features.snapshots.delete(self.snapshot.version, of: bucket, asAdministrator: false)
            case .fork:
                _ = try await self.features.snapshots.fork(
                    bucket,
                    at: nil,
                    as: try #require(BucketName("fork")),
                    for: .administrator,
                    policy: { _, _ in nil }
                )
            }
        }
    }

    @Test("No operation reaches another bucket of the name for which it was authorized")
    func laterBucket() throws {
        try TestCluster.run { cluster in
            let old = BucketReference(photos, id: try await cluster[0].bucket(photos).id)
            try await cluster[1].deleteBucket(photos)
            try await cluster[1].createBucket(photos)
            let scene = try await Scene(on: cluster)
            for operation in Operation.allCases {
                let isSource = [.copyFrom, .copyPartFrom, .startJob].contains(operation)
                let found = await code { try await scene.perform(operation, in: old) }
                #expect(found == (isSource ? .sourceBucketNotFound : .bucketNotFound), "\(operation)")
            }
        }
    }

    @Test("No change is made after the permissions of its request have ended")
    func endedPermissions() throws {
        try TestCluster.run { cluster in
            let scene = try await Scene(on: cluster)
            let before = try await cluster[0].bucket(photos)
            let version = try await cluster[0].open(object("a")).summary
            let bucket = BucketReference(photos, id: before.id, permissions: EndedPermissions())
            for operation in Operation.changes {
                let found = await code { try await scene.perform(operation, in: bucket) }
                #expect(found == .notAuthorized, "\(operation)")
            }
            let new = BucketReference(try #require(BucketName("new")), id: nil, permissions: EndedPermissions())
            #expect(await code { try await cluster[0].createBucket(new, settings: BucketSettings()) } == .notAuthorized)
            #expect(try await cluster[0].bucket(photos) == before)
            #expect(try await cluster[0].open(object("a")).summary == version)
            // The upload still takes parts.
            try await scene.perform(.putPart, in: photos.reference)
        }
    }
}
