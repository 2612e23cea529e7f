import HTTPServer
import NIOHTTP1
import ObjectStore
import Replication
import Runtime
package import S3Gateway
import S3Protocol
import StoreModel

/// The S3 operations of replication: a source bucket's rules, and the requests with which a source probes its target
/// and creates recovery points there.
extension ReplicationFeature {
    package var operations: [S3Operation] {
        [
            self.putBucketReplication, self.deleteBucketReplication, self.getReplicaTarget, self.postReplicaTarget,
            .reading("replication", as: "ReplicationConfiguration", missing: .replicationConfigurationNotFound) {
                _,
                bucket in
                bucket.settings.replication.flatMap { $0.rules.isEmpty ? nil : .xml($0.document) }
            },
        ]
    }

    private var putBucketReplication: S3Operation {
        S3Operation(
            "PutBucketConfiguration",
            route: .bucket(.PUT, "replication"),
            action: "s3:PutReplicationConfiguration",
            authority: .bucketOwner,
            effect: .none
        ) { gateway, request, _ throws(S3Error) in
            let body = try await request.wholeBody(bytesMax: Limit.bucketDocumentBytes)
            try await gateway.buckets.setReplicationRules(in: body, for: request)
            return .empty(.ok)
        }
    }

    private var deleteBucketReplication: S3Operation {
        S3Operation(
            "DeleteBucketConfiguration",
            route: .bucket(.DELETE, "replication"),
            action: "s3:PutReplicationConfiguration",
            authority: .bucketOwner,
            effect: .none
        ) { gateway, request, _ throws(S3Error) in
            try await gateway.buckets.setReplicationRules(in: nil, for: request)
            return .empty(.noContent)
        }
    }

    private var getReplicaTarget: S3Operation {
        S3Operation(
            "GetBucketConfiguration",
            route: .bucket(.GET, RemoteCopyHeader.subresource),
            parameters: ["prefix", "max-keys"],
            action: "s3:ListBucket",
            authority: .bucket(.read),
            effect: .none
        ) { gateway, request, _ throws(S3Error) in
            let key = ObjectKey((request.target["prefix"] ?? "") + "-")
            let isAllowed = (try? request.authorizeReplica(at: key)) != nil
            return .xml(TargetProfile.document(of: try await gateway.buckets.bucket(request), isAllowed: isAllowed))
        }
    }

    private var postReplicaTarget: S3Operation {
        S3Operation(
            "PutBucketConfiguration",
            route: .bucket(.POST, RemoteCopyHeader.subresource),
            action: RemoteCopyHeader.action,
            authority: .bucketOwner,
            effect: .none
        ) { gateway, request, _ throws(S3Error) in
            try request.authorizeReplica(at: nil)
            guard let bytes = request.headers.first(RemoteCopyHeader.name).flatMap(Base64.bytes),
                let step = try? RoundRequest(decoding: bytes)
            else {
                throw .invalidArgument("The step of the round is not valid.", RemoteCopyHeader.name, "")
            }
            try await gateway.buckets.withS3Errors(request.subject) { () throws(ClusterError) in
                try await self.replicator.snapshots.perform(step, in: request.authorizedBucket)
            }
            return .empty(.noContent)
        }
    }
}

extension BucketOperations {
    /// Replaces the rules by those of a document, or removes them; the target and the options that the administrator
    /// has set are kept.
    fileprivate func setReplicationRules(in document: [UInt8]?, for request: GatewayRequest) async throws(S3Error) {
        guard let old = try await self.bucket(request).settings.replication else {
            guard document != nil else { return }
            throw S3Error(
                .invalidRequest,
                "An administrator has to allow a target for this bucket first: "
                    + "triolet replication set \(request.bucket) --to REMOTE/BUCKET --delegate"
            )
        }
        guard old.isDelegated else {
            throw S3Error(.accessDenied, "Only an administrator changes this bucket's replication.")
        }
        var new = old
        new.rules = []
        if let document { try new.readRules(document) }
        new.succeed(old, at: HybridTime(microseconds: request.record.time.wallMicroseconds))
        let change = BucketSetting.replacement(.replication, of: old.encoded, by: new.encoded)
        try await self.withS3Errors(request.subject) { () throws(ClusterError) in
            try await self.store.set(change, of: request.authorizedBucket)
            guard try await self.bucket(request.bucket, for: request).settings.replication?.rules == new.rules else {
                throw ClusterError(.busy, "the replication has changed meanwhile")
            }
        }
    }
}
