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
    /// Where the object is in its segments; empty unless a part has extents.
    let extents: [Extent]
    /// The manifests that keep chunks of other objects among the segments.
    let sources: Set<ManifestID>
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
        guard zip(request.parts, request.parts.dropFirst()).allSatisfy({ $0.number < $1.number }) else {
            throw .notAscending
        }
        var found: [(claim: PartClaim, part: PartRecord)] = []
        for claim in request.parts {
            guard let part = stored[claim.number], claim.matches(part) else { throw .invalid(claim) }
            found.append((claim, part))
        }
        for (claim, part) in found {
            guard part.size >= least || request.allowsSmallParts || claim.number == last.number else {
                throw .tooSmall(claim, size: part.size, least: least)
            }
        }
        let parts = found.map { PartSummary($0.claim.number, $0.part) }
        let records = found.map(\.part)
        self.parts = parts
        self.records = records
        self.plan = ReferencePlan(records, keptBytes: keptBytes)
        (self.segments, self.extents) = self.plan.isEmpty ? Self.content(of: records) : ([], [])
        self.sources = Set(records.compactMap(\.source))
        self.size = parts.reduce(0) { $0 + $1.size }
        if let size = request.size, size != self.size { throw .otherSize(self.size) }
    }

    /// The chunks and extents of all parts; a chunk that adjacent parts share is listed once.
    private static func content(of parts: [PartRecord]) -> ([SegmentRun], [Extent]) {
        var segments = [SegmentRun]()
        var extents = [Extent]()
        var stored = UInt64(0)
        for part in parts where part.size > 0 {
            let own =
                part.extents.isEmpty
                ? [Extent(key: nil, storedOffset: part.content.lowerBound, length: part.size)] : part.extents
            // The chunk in which the last part has ended is listed, perhaps under another name.
            let isListed =
                own[0].storedOffset > 0 && (part.extents.isEmpty || extents.last?.isContinued(by: own[0]) == true)
            let added = isListed ? part.segments.droppingFirstChunk() : part.segments
            if part.range == nil { segments += added } else { segments.join(added) }
            stored &+= added.bytes ?? 0
            let start = stored &- (part.segments.bytes ?? 0)
            for var extent in own {
                extent.storedOffset &+= start
                extents.join(extent)
            }
        }
        // Also unencrypted extents are needed: the chunks of their part may hold other bytes.
        return (segments, parts.contains { !$0.extents.isEmpty } ? extents : [])
    }

    /// Whether one manifest can list the object.
    func fits(_ format: ClusterFormat) -> Bool { format.holds(runs: self.segments.count, extents: self.extents.count) }

    /// The encryption of the object; nil if it needs neither a key nor extents.
    func encryption(of upload: Upload) -> VersionEncryption? {
        guard let key = upload.key, upload.isEncrypted || !self.extents.isEmpty else { return nil }
        var encryption = VersionEncryption(key, extent: self.extents.count == 1 ? self.extents[0] : nil)
        encryption.isPartial = self.extents.contains { $0.key == nil }
        return encryption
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
        var list = PartList(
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
        if self.extents.count > 1 { list?.extents = self.extents }
        return list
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
