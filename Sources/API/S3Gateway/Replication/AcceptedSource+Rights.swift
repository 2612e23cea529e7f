import ObjectStore
import S3Protocol
package import StoreModel

/// What the user of an accepted source may do in the bucket, unless a policy denies it.
///
/// It destroys no version, changes no setting, and writes, edits and deletes only replicas. The permissions stand in no
/// policy, so they end with the consent and with the bucket.
extension AcceptedSource {
    static let actions = [
        RemoteCopyHeader.action, "s3:PutObject", "s3:DeleteObject", "s3:AbortMultipartUpload", "s3:PutObjectTagging",
        "s3:PutObjectVersionTagging", "s3:PutObjectRetention", "s3:PutObjectLegalHold", "s3:GetObject",
        "s3:GetObjectVersion", "s3:GetObjectTagging", "s3:GetObjectVersionTagging", "s3:GetObjectRetention",
        "s3:GetObjectLegalHold", "s3:ListBucket", "s3:ListBucketVersions",
    ]

    /// The policy of a key that is made for a source: it refuses all other actions.
    package static var keyPolicy: String {
        let actions = Self.actions.map { "\"\($0)\"" }.joined(separator: ", ")
        return """
            {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": [\(actions)], \
            "Resource": "arn:aws:s3:::*"}]}
            """
    }
}

extension GatewayRequest {
    /// Refuses the accepted source an edit of a client's object, unless it owns the bucket.
    ///
    /// It also refuses a late edit, which was meant for an earlier replica.
    func checkMayEdit(_ object: ObjectSummary) throws(S3Error) {
        if let mark = RemoteCopyHeader.mark(in: self.headers), mark != object.replica {
            throw .preconditionFailed(RemoteCopyHeader.name)
        }
        guard let access = self.access, access.isReplicating, object.replica == nil,
            !access.isOwned(by: self.sender.user)
        else { return }
        throw S3Error(.accessDenied, "The source of a replication edits only its replicas.")
    }

    /// Whether the sender of a replication makes such a request.
    ///
    /// Each request that adds or deletes an object has to have the header of replicas.
    func mayBeOfReplication(_ operation: S3Operation) -> Bool {
        if [.putObject, .copyObject, .completeMultipartUpload, .deleteObject].contains(operation) {
            return self.headers.first(RemoteCopyHeader.name) != nil
        }
        return [.createMultipartUpload, .uploadPart, .uploadPartCopy].contains(operation)
            || !["s3:PutObject", "s3:DeleteObject"].contains(operation.action(hasVersion: false))
    }
}
