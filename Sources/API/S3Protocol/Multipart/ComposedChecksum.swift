import Cryptography
package import StoreModel

/// Combines the checksums of parts to that of the object, without reading the content.
///
/// Source: S3 User Guide, "Checking object integrity", "Composite and full object checksums".
package enum ComposedChecksum {
    /// The checksum of a part, and the part's length in bytes.
    package typealias Part = (value: [UInt8], bytes: UInt64)

    /// Whether the full-object checksum follows from those of the parts.
    package static func isLinear(_ algorithm: Checksum.Algorithm) -> Bool {
        switch algorithm {
        case .crc32, .crc32c, .crc64nvme: true
        case .sha1, .sha256, .sha512, .md5, .xxhash64, .xxhash3, .xxhash128: false
        }
    }

    /// The full-object checksum; nil if the algorithm does not allow it or a part's value has the wrong length.
    package static func fullObject(_ algorithm: Checksum.Algorithm, of parts: [Part]) -> [UInt8]? {
        guard parts.allSatisfy({ $0.value.count == algorithm.byteCount }) else { return nil }
        switch algorithm {
        case .crc32: return Self.combined(CRCField.crc32, parts)
        case .crc32c: return Self.combined(CRCField.crc32c, parts)
        case .crc64nvme: return Self.combined(CRCField.crc64nvme, parts)
        default: return nil
        }
    }

    /// The composite checksum, without the dash and the number of parts that S3 appends.
    package static func composite(_ algorithm: Checksum.Algorithm, of values: [[UInt8]]) -> [UInt8] {
        let bytes = values.flatMap(\.self)
        return switch algorithm {
        case .crc32: CRCField.crc32.checksum(of: bytes).bigEndianBytes
        case .crc32c: CRCField.crc32c.checksum(of: bytes).bigEndianBytes
        case .crc64nvme: CRCField.crc64nvme.checksum(of: bytes).bigEndianBytes
        case .sha1: Digest.sha1(of: bytes)
        case .sha256: Digest.sha256(of: bytes)
        case .sha512: Digest.sha512(of: bytes)
        case .md5: Digest.md5(of: bytes)
        case .xxhash64: XXHash.hash(.xxh64, of: bytes)
        case .xxhash3: XXHash.hash(.xxh3, of: bytes)
        case .xxhash128: XXHash.hash(.xxh128, of: bytes)
        }
    }

    private static func combined<Word>(_ field: CRCField<Word>, _ parts: [Part]) -> [UInt8] {
        var whole: Word = 0
        // Cached, since nearly all parts have one length.
        var shift: (bytes: UInt64, factor: Word) = (0, field.shift(bytes: 0))
        for part in parts {
            if part.bytes != shift.bytes { shift = (part.bytes, field.shift(bytes: part.bytes)) }
            let value = part.value.reduce(Word(0)) { $0 << 8 | Word($1) }
            whole = field.combined(whole, value, shift: shift.factor)
        }
        return whole.bigEndianBytes
    }
}
