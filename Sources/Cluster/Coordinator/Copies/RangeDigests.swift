import Cryptography
import NIOCore
import ObjectStore
import StoreModel

/// The ETag and the checksums of a range of an object.
///
/// Source: docs/protocol/content.md, "Part copies".
struct RangeDigests: Hashable, Sendable {
    /// The ETag that the range has as a part; nil if it is not known.
    var etag: String?
    /// Of the bytes of the range, one for each algorithm that is known.
    var checksums: [Checksum] = []

    /// Derives the digests of a range that is the whole object, or whole parts of it; pure.
    init(of range: Range<UInt64>, in version: Version, parts: PartList?, by algorithms: CopyChecksums) {
        if range == 0..<version.size {
            self.checksums = version.checksums.filter { $0.parts == 0 }
            if !version.isMultipart, !version.hasOpaqueETag { self.etag = version.etag }
        }
        guard let parts, let indices = parts.indices(equalTo: range) else { return }
        let covered = indices.map { parts[$0] }
        if covered.count == 1 { self.etag = covered[0].etag }
        for column in [covered.compactMap(\.checksum), covered.compactMap(\.crc64)] {
            guard let algorithm = column.first?.algorithm, self.checksums[ofContent: algorithm] == nil else { continue }
            let pieces = zip(column, covered).map { ($0.value, $1.size) }
            let value = pieces.count == 1 ? pieces[0].0 : algorithms.combine(algorithm, pieces)
            if let value { self.checksums.append(Checksum(algorithm: algorithm, value: value)) }
        }
    }

    /// Reads a range to compute its checksums, and its MD5 if it `needsETag`.
    ///
    /// - Returns: nil if the object's content is gone.
    init?(reading body: any BodySource, by algorithms: CopyChecksums, needsETag: Bool) async throws(ClusterError) {
        let observed = algorithms.observe(body)
        var md5 = needsETag ? Digest(.md5) : nil
        do {
            while let buffer = try await observed.next() {
                unsafe buffer.withUnsafeReadableBytes { unsafe md5?.update($0) }
            }
        } catch let error as ClusterError {
            if error.code == .versionGone { return nil }
            throw error
        } catch {
            throw ClusterError(.internalError, cause: error)
        }
        self.etag = md5.map { Hexadecimal.text($0.finalize()) }
        self.checksums = await observed.checksumsAtEnd()
    }

    /// Whether the range has to be read for the checksum that a copy requires.
    func lacks(_ wanted: CopyChecksums) -> Bool {
        wanted.required.map { self.checksums[ofContent: $0] == nil } ?? false
    }
}
