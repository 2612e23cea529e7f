package import Encryption
package import StoreModel

package struct PutPartRequest: Sendable {
    package let upload: UploadName
    package let number: PartNumber
    /// Checksums that the body source will have verified when it ends.
    ///
    /// Others follow the body: ``BodySource/checksumsAtEnd()``.
    package var checksums: [Checksum]
    /// The client's Content-Length; nil if it has sent none.
    package var announcedBytes: UInt64?
    /// The key of an upload under SSE-C.
    package var key: CustomerKey?
    /// The upload, if this request has read it already.
    package var records: UploadRecords?

    package init(upload: UploadName, number: PartNumber, checksums: [Checksum] = []) {
        self.upload = upload
        self.number = number
        self.checksums = checksums
    }
}

/// A stored part.
package struct PartSummary: Hashable, Sendable {
    package let number: PartNumber
    /// Without quotes: the MD5 of the part's bytes; 32 other digits if it was copied and no node has read them all.
    package let etag: String
    package let size: UInt64
    package let modified: HybridTime
    /// The client's and computed ones; for a copy those that follow from the source's.
    package let checksums: [Checksum]
    /// The range of another object that the part references; nil if it has chunks of its own.
    package let source: SourceRange?

    package init(_ number: PartNumber, _ record: PartRecord) {
        self.number = number
        self.etag = record.etag
        self.size = record.size
        self.modified = record.modified
        self.checksums = record.checksums
        self.source = record.range
    }
}

package struct CopyPartRequest: Sendable {
    package let source: ObjectName
    /// The version that is copied; nil for the current one.
    package var sourceVersion: VersionName?
    package let upload: UploadName
    package let number: PartNumber
    /// Range of the source, in bytes; nil for all of it.
    ///
    /// ``sourceCheck`` rejects every source that it does not lie within.
    package var range: Range<UInt64>?
    /// Whether chunks of the source may be shared; never if it is `independent`.
    package var mode: CopyRequest.Mode
    /// Checks the source version before anything is written; its errors fail the copy.
    package var sourceCheck: @Sendable (ObjectSummary) throws(ClusterError) -> Void
    package var checksums = CopyChecksums()
    /// The keys of an upload and of a source under SSE-C.
    package var key: CustomerKey?
    package var sourceKey: CustomerKey?
    /// The upload, if this request has read it already.
    package var records: UploadRecords?

    package init(
        source: ObjectName,
        upload: UploadName,
        number: PartNumber,
        range: Range<UInt64>? = nil,
        mode: CopyRequest.Mode = .automatic,
        sourceCheck: @escaping @Sendable (ObjectSummary) throws(ClusterError) -> Void = { _ in }
    ) {
        self.source = source
        self.upload = upload
        self.number = number
        self.range = range
        self.mode = mode
        self.sourceCheck = sourceCheck

    }
}

package struct CopyPartResult: Sendable {
    package let part: PartSummary
    /// The version of the source that was copied.
    package let source: ObjectSummary
    /// By reference if whole chunks of the source are shared; never `automatic`.
    package let mode: CopyRequest.Mode
    /// Chunks that were pulled.
    package let chunksPulled: Int
    /// Content bytes sent between nodes for the copy, as stored.
    package let bytesMoved: UInt64

    package init(
        part: PartSummary,
        source: ObjectSummary,
        mode: CopyRequest.Mode,
        chunksPulled: Int,
        bytesMoved: UInt64
    ) {
        self.part = part
        self.source = source
        self.mode = mode
        self.chunksPulled = chunksPulled
        self.bytesMoved = bytesMoved
    }
}

package struct ListPartsRequest: Hashable, Sendable {
    package let upload: UploadName
    /// Only parts with higher numbers.
    package var after: PartNumber?
    /// 1 to ``Limit/listEntries``.
    package var limit: Int

    package init(upload: UploadName, after: PartNumber? = nil, limit: Int = Limit.listEntries) {
        self.upload = upload
        self.after = after
        self.limit = limit
    }
}

package struct PartPage: Hashable, Sendable {
    package let upload: UploadSummary
    package let parts: [PartSummary]
    /// Where the next page starts (``ListPartsRequest/after``); nil at the end.
    package let next: PartNumber?

    package init(upload: UploadSummary, parts: [PartSummary], next: PartNumber?) {
        self.upload = upload
        self.parts = parts
        self.next = next
    }
}
