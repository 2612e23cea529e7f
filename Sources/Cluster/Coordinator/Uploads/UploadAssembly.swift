import Cryptography
import ObjectStore
import StoreModel

/// Validates a completion's list of parts, and determines the object that they become; pure.
///
/// Source: S3 API Reference, "CompleteMultipartUpload".
struct UploadAssembly: Hashable, Sendable {
    /// The parts of the object, in order; never empty.
    let parts: [PartSummary]
    /// The parts as they are stored, in the same order.
    let records: [PartRecord]
    /// What has to be copied before the object can exist.
    let plan: ReferencePlan
    /// Empty while ``plan`` is not.
    let segments: [SegmentRun]
    /// The manifests that keep chunks of other objects among the segments: sorted, each once.
    let borrows: [ManifestID]
    let size: UInt64

    /// Validates a list of parts.
    ///
    /// - Parameters:
    ///   - request: The list, and the size that the object must have.
    ///   - stored: The upload's parts, by number.
    ///   - least: Smallest part that may be followed by another, in bytes.
    ///   - keptBytes: See ``ReferencePlan``.
    /// - Throws: why the list is invalid.
    init(
        _ request: CompleteUploadRequest,
        of stored: [PartNumber: PartRecord],
        least: UInt64,
        keptBytes: [ManifestID: UInt64] = [:]
    ) throws(PartRefusal) {
        guard let last = request.parts.last else { throw .noParts }
        guard zip(request.parts, request.parts.dropFirst()).allSatisfy({ $0.number < $1.number })
        else { throw .notAscending }
        var found: [(claim: PartClaim, part: PartRecord)] = []
        for claim in request.parts {
            guard let part = stored[claim.number], claim.matches(part) else {
                throw .invalid(claim)
            }
            found.append((claim, part))
        }
        for (claim, part) in found {
            guard part.size >= least || claim.number == last.number else {
                throw .tooSmall(claim, size: part.size, least: least)
            }
        }
        let parts = found.map { PartSummary($0.claim.number, $0.part) }
        let records = found.map(\.part)
        self.parts = parts
        self.records = records
        self.plan = ReferencePlan(records, keptBytes: keptBytes)
        self.segments = self.plan.isEmpty ? Self.segments(of: records) : []
        self.borrows = Set(records.compactMap(\.source)).sorted()
        self.size = parts.reduce(0) { $0 + $1.size }
        if let size = request.size, size != self.size { throw .otherSize(self.size) }
    }

    /// The chunks of all parts, in order; a chunk that adjacent parts share is listed once.
    private static func segments(of parts: [PartRecord]) -> [SegmentRun] {
        var segments: [SegmentRun] = []
        for part in parts {
            guard let range = part.range else {
                segments += part.segments
                continue
            }
            let isCut = range.skippedBytes > 0
            segments.join(isCut ? part.segments.droppingFirstChunk() : part.segments)
        }
        return segments
    }

    /// The ETag of a multipart object: the MD5 of its parts' MD5s, and their number.
    ///
    /// - Returns: nil if one of the ETags is not that of a part.
    static func etag(of parts: some Collection<String>) -> String? {
        var digest = Digest(.md5)
        for etag in parts {
            guard let bytes = Hexadecimal.bytes(etag), bytes.count == 16 else { return nil }
            digest.update(bytes)
        }
        return Hexadecimal.text(digest.finalize()) + "-\(parts.count)"
    }
}

extension UploadAssembly {
    /// The parts for the object's manifest, with their checksums by the object's algorithm.
    func list(with algorithm: Checksum.Algorithm?, format: ClusterFormat) -> PartList? {
        PartList(
            self.parts.map { part in
                PartList.Part(
                    number: part.number,
                    size: part.size,
                    etag: part.etag,
                    checksum: part.checksums.first { $0.algorithm == algorithm },
                    crc64: format < .second ? nil : part.checksums[ofContent: .crc64nvme]
                )
            }
        )
    }
}

extension PartRefusal: Error {}

extension PartClaim {
    /// Whether the part has the claimed ETag and checksums.
    ///
    /// Checksums by algorithms that the part does not have are ignored.
    func matches(_ part: PartRecord) -> Bool {
        self.etag == part.etag
            && self.checksums.allSatisfy { claimed in
                part.checksums.allSatisfy {
                    $0.algorithm != claimed.algorithm || $0.value == claimed.value
                }
            }
    }
}
