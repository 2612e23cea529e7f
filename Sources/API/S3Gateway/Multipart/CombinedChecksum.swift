import ObjectStore
import S3Protocol
import StoreModel

/// Checksum of an object, combined from the stored checksums of its parts without reading a byte.
///
/// Source: docs/reference/s3.md, "Multipart uploads".
extension [PartSummary] {
    /// The CRC64NVME if each part has one, otherwise by an algorithm that all parts have; nil if there is none.
    var checksum: Checksum? {
        let algorithms = [Checksum.Algorithm.crc64nvme] + Checksum.Algorithm.allCases
        return algorithms.lazy.compactMap { self.checksum(by: $0) }.first
    }

    /// The full-object checksum; nil if it does not follow from those of the parts.
    ///
    /// Consecutive ranges that together are a complete source have the source's checksum.
    func checksum(by algorithm: Checksum.Algorithm) -> Checksum? {
        var pieces: [ComposedChecksum.Part] = []
        var rest = self[...]
        while let part = rest.first {
            if let source = part.source, let whole = source.checksum, whole.algorithm == algorithm,
                let count = rest.countOfWholeSource
            {
                pieces.append((whole.value, source.objectBytes))
                rest = rest.dropFirst(count)
            } else if let own = part.checksums[ofContent: algorithm] {
                pieces.append((own.value, part.size))
                rest = rest.dropFirst()
            } else {
                return nil
            }
        }
        let value = pieces.count == 1 ? pieces[0].value : ComposedChecksum.fullObject(algorithm, of: pieces)
        return value.map { Checksum(algorithm: algorithm, value: $0) }
    }
}

extension ArraySlice<PartSummary> {
    /// The number of leading parts that together are the complete source of the first one; nil if none.
    fileprivate var countOfWholeSource: Int? {
        var bytes: UInt64 = 0
        for (index, part) in self.enumerated() {
            guard let source = part.source, source.manifest == self.first?.source?.manifest, source.offset == bytes
            else { return nil }
            bytes += part.size
            if bytes == source.objectBytes { return index + 1 }
        }
        return nil
    }
}
