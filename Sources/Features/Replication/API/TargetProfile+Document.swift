import ObjectStore
import Replication
import S3Client
import S3Gateway
import S3Protocol
import StoreModel

/// The probe with which a source examines its target.
///
/// A Triolet answers with a description of the bucket, and other stores with a list of objects.
extension TargetProfile {
    private static let root = "ReplicaTarget"

    /// Builds the XML response with which this cluster describes a bucket to another cluster that wants to replicate
    /// into it.
    ///
    /// The response contains the bucket's identity and features, such as versioning, only if the caller may write
    /// replicated objects (`isAllowed`) and the bucket accepts them. Otherwise it says only that replication is not
    /// allowed.
    static func document(of bucket: BucketSummary, isAllowed: Bool) -> [UInt8] {
        let settings = bucket.settings
        let source = isAllowed ? settings.acceptedSource : nil
        return XMLWriter.document(Self.root) { writer in
            writer.element("Allowed", "\(source != nil)")
            guard let source else { return }
            writer.element("Identity", "\(source.identity(of: bucket.id))")
            writer.element("Versioning", "\(settings.versioning == .enabled)")
            writer.element("ObjectLock", "\(settings.hasObjectLock)")
            writer.element("Snapshots", "\(settings.snapshotSchedule != nil)")
            // A bucket that has a target of its own, or has an import, cannot receive recovery points.
            guard settings[.replication] ?? settings[.upstream] == nil else { return }
            writer.element("Points", Base64.text(PointProfile(of: bucket).encoded))
        }
    }

    init(of target: ReplicationTarget, asking client: S3Client) async throws(RemoteError) {
        self.init()
        let list = [("max-keys", "2"), ("prefix", ObjectKey(target.prefix)?.description)]
        var response = try await client.request(.get, target.bucket, query: list + [(RemoteCopyHeader.subresource, "")])
        if [400, 405, 501].contains(response.status) {
            response = try await client.request(.get, target.bucket, query: list)
        }
        let bytes = try await response.content()
        let document = try? XMLNode(parsing: bytes, limits: .remote)
        if let document, document.name == Self.root {
            guard document["Allowed"] == "true" else {
                throw RemoteError(.sourceDenied, "it takes no remote copies from this key")
            }
            self.isTriolet = true
            self.identity = document["Identity"].flatMap { UInt64($0) } ?? 0
            self.keepsVersions = document["Versioning"] == "true"
            self.hasObjectLock = document["ObjectLock"] == "true"
            self.takesSnapshots = document["Snapshots"] == "true"
            self.points = document["Points"].flatMap(Base64.bytes).flatMap {
                try? PointProfile(decoding: $0)
            }
            return
        }
        // Only the beginning of the list is checked, because a listed key may have characters that an XML parser
        // refuses.
        guard bytes.prefix(256).firstRange(of: "<ListBucketResult".utf8) != nil else {
            throw RemoteError(.sourceInvalid, "its answer is no list of a bucket")
        }
        func isEnabled(_ subresource: String, by element: String) async throws(RemoteError) -> Bool {
            let response = try await client.request(.get, target.bucket, query: [(subresource, "")])
            // The probe fails on a 403 or a transient error. Treating such an answer as "not enabled" would make the
            // sender leave out old versions or locks without any warning.
            guard !response.isTransientError, response.status != 403 else {
                let error = await response.failure().error
                throw RemoteError(error.problem, "GET ?\(subresource): \(error)")
            }
            let bytes = try await response.body()
            return (try? XMLNode(parsing: bytes, limits: .remote))?[element] == "Enabled"
        }
        self.keepsVersions = try await isEnabled("versioning", by: "Status")
        if self.keepsVersions {
            self.hasObjectLock = try await isEnabled("object-lock", by: "ObjectLockEnabled")
        }
    }
}
