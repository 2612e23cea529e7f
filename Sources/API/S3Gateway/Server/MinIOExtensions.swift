import HTTPServer
import NIOHTTP1
package import S3Protocol
import StoreModel

/// Requests that only MinIO answers: they get 501, with what to use instead.
///
/// They are recognized before the signature, which `mc` computes in ways of its own for them. Source:
/// docs/tutorials/from-minio.md.
enum MinIOExtensions {
    /// - Throws: `NotImplemented`.
    static func check(_ method: HTTPMethod, target: RequestTarget, headers: [HeaderField]) throws(S3Error) {
        if let version = target["versionId"] {
            try Self.checkReplication(method, of: version, headers: headers)
        }
        guard !method.isHead else { return }
        if !target.query.isEmpty, target["events"]?.hasPrefix("s3:") == true, method == .GET {
            throw .ofMinIO("ListenBucketNotification", instead: "repeated lists")
        }
        // For a bucket it only adds the objects, and `BucketNotEmpty` says that they are there.
        if method == .DELETE, headers.first("x-minio-force-delete").map(ExactText.init) == ExactText("true"),
            target.path.dropFirst().dropLast().contains(0x2F)
        {
            throw .ofMinIO("forced deletion", instead: "`triolet rm --recursive --versions`")
        }
    }

    /// Refuses the writes with which MinIO replicates a version under its own id.
    ///
    /// If the id were ignored, old versions would become current, and deletions would be lost.
    private static func checkReplication(
        _ method: HTTPMethod,
        of version: String,
        headers: [HeaderField]
    ) throws(S3Error) {
        guard headers.contains(where: { $0.name.hasPrefix("x-minio-source-") }) else { return }
        guard method.isRead else {
            throw .ofMinIO(
                "replication of versions",
                instead: "`mc mirror`, `rclone sync`, or a batch job whose target has the type s3"
            )
        }
        // MinIO asks for the version first, and only after a 404 does it get to the message above.
        if VersionName(version) == nil { throw S3Error(.noSuchVersion) }
    }
}

extension S3Error {
    /// An extension of MinIO that this server lacks.
    package static func ofMinIO(_ feature: String, instead: String) -> S3Error {
        S3Error(.notImplemented, "MinIO's \(feature) is not implemented. Use \(instead).")
    }
}
