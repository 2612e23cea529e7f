package import Encryption
package import StoreModel

/// A part as a client names it when it completes an upload.
package struct PartClaim: Hashable, Sendable {
    package let number: PartNumber
    /// Without quotes.
    package let etag: String
    /// Each must match the part's checksum by that algorithm, if the part has one.
    package let checksums: [Checksum]

    package init(_ number: PartNumber, etag: String, checksums: [Checksum] = []) {
        self.number = number
        self.etag = etag
        self.checksums = checksums
    }
}

package struct CompleteUploadRequest: Sendable {
    package let upload: UploadName
    /// In the client's order.
    package let parts: [PartClaim]
    package var condition: WriteCondition
    package var token: ClientToken?
    /// Set if replication sends the request; ``condition`` is then its condition.
    package var replica: RemoteCopyAttributes?
    package var accessCheck: AccessCheck = { _, _ in }
    /// Whether parts before the last one may be smaller than ``Limit/partBytesMin``.
    package var allowsSmallParts = false
    /// If set, only an object with the tags of the upload is replaced, and only if it passes this check.
    package var tagsCheck: (@Sendable (ObjectSummary) throws(ClusterError) -> Void)?
    /// Returns the checksum for which the parts that lack it have to be read; nil if none has to.
    package var partChecksums: @Sendable (UploadSummary, [PartSummary]) -> CopyChecksums? = { _, _ in nil }
    /// The key of SSE-C, for such a read.
    package var customerKey: CustomerKey?
    /// The size that the object must have, in bytes; nil if the client did not send one.
    package var size: UInt64?
    /// Computes the object's checksums from the listed parts, in order; its errors fail the completion.
    package var checksums: @Sendable (UploadSummary, [PartSummary]) throws(ClusterError) -> [Checksum]

    package init(
        upload: UploadName,
        parts: [PartClaim],
        condition: WriteCondition = .none,
        size: UInt64? = nil,
        checksums: @escaping @Sendable (UploadSummary, [PartSummary]) throws(ClusterError) -> [Checksum] = { _, _ in []
        }
    ) {
        self.upload = upload
        self.parts = parts
        self.condition = condition
        self.size = size
        self.checksums = checksums
    }
}

/// The outcome of a completion.
package enum CompleteUploadOutcome: Hashable, Sendable {
    case completed(ObjectSummary)
    /// The list of parts is invalid.
    ///
    /// Nothing was written, and the upload stays open.
    case refused(PartRefusal)
}

/// Why a list of parts is invalid.
package enum PartRefusal: Hashable, Sendable {
    case noParts
    /// The part numbers do not ascend.
    case notAscending
    /// The part does not exist, or has another ETag or checksum.
    case invalid(PartClaim)
    /// The content of the part is lost, so the client has to upload it again.
    case lost(PartClaim)
    /// A part that is not the last has fewer bytes than `least`.
    case tooSmall(PartClaim, size: UInt64, least: UInt64)
    /// The parts have this size together, not the one that the client sent.
    case otherSize(UInt64)
}
