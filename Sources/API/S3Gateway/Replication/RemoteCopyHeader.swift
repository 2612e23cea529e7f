import Encryption
import HTTPServer
import ObjectStore
package import S3Protocol
package import StoreModel

/// The header between two Triolets, in Base64: `RemoteCopyAttributes` in a write, the mark in a read.
///
/// An edit has the mark of the remote copy for which it is meant. A step of a round has its `RoundRequest`.
package enum RemoteCopyHeader {
    package static let name = "x-triolet-replica"
    /// The `Epoch.ticket` of a write to a bucket with recovery points, as a decimal number.
    package static let ticket = "x-triolet-replica-ticket"
    /// It lets the sender choose times and ETags, so only an `AcceptedSource` may perform it.
    package static let action = "s3:ReplicateObject"

    /// The subresource with which a source probes its target, and executes the steps of a round.
    package static let subresource = "replica-target"

    package static func mark(in headers: [HeaderField]) -> RemoteCopyMark? {
        headers.first(Self.name).flatMap(Base64.bytes).flatMap { try? RemoteCopyMark(decoding: $0) }
    }
}

extension GatewayRequest {
    /// What the request's header says of its remote copy; nil for the request of a client.
    ///
    /// - Throws: `AccessDenied` without the permission; `InvalidArgument`.
    func replica(isDeletion: Bool = false) throws(S3Error) -> RemoteCopyAttributes? {
        guard let text = self.headers.first(RemoteCopyHeader.name), !self.isForm else { return nil }
        try self.authorizeReplica(at: self.object.key)
        guard let attributes = Base64.bytes(text).flatMap({ try? RemoteCopyAttributes(decoding: $0) }),
            isDeletion ? attributes.condition != .absent : RemoteObject.etag(in: attributes.etag) == attributes.etag,
            attributes.checksums.allSatisfy({
                $0.value.count == $0.algorithm.byteCount && $0.parts <= Limit.parts
            }), !self.target.contains("versionId"), self.headers.first(EncryptionHeaders.customer + "key") == nil
        else { throw .invalidArgument("The remote copy's description is not valid.", RemoteCopyHeader.name, "") }
        // A policy has judged the request by its own condition, so that has to hold as well.
        guard attributes.condition == .absent || self.headers.first("if-none-match") == nil else {
            throw .preconditionFailed("If-None-Match")
        }
        return attributes
    }

    /// 0 without the header.
    var replicaTicket: UInt64 {
        self.headers.first(RemoteCopyHeader.ticket).flatMap { UInt64($0) } ?? 0
    }

    /// Tells the former source of a promoted bucket why it is refused (rule POINT-10).
    func checkIsNoFormerSource(of bucket: BucketSummary) throws(S3Error) {
        guard let user = bucket.settings.pointTarget?.promotion?.user, user == self.sender.user?.recordID,
            self.target.contains(RemoteCopyHeader.subresource) || self.replicaTicket != 0
        else { return }
        throw S3Error(.accessDenied, PointTarget.promotedMessage + ", and takes no remote copies.")
    }

    package func authorizeReplica(at key: ObjectKey?) throws(S3Error) {
        guard self.access?.isReplicating == true else { throw S3Error(.accessDenied) }
        try self.authorize(
            .init(name: RemoteCopyHeader.action, authority: .bucketOwner),
            key: key,
            context: try self.policyContext(version: nil)
        )
    }
}

extension ResponseHeaders {
    mutating func addReplication(of summary: ObjectSummary) {
        guard let status = summary.replicationStatus else { return }
        self.add(name: "x-amz-replication-status", value: status.rawValue)
        if let mark = summary.replica {
            self.add(name: RemoteCopyHeader.name, value: Base64.text(mark.encoded))
        }
    }
}
