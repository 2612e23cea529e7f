import CChecksum
package import Cryptography
package import NIOCore
package import StoreModel

/// Incremental computation of one S3 checksum.
package enum RunningChecksum {
    case crc32(UInt32)
    case crc32c(UInt32)
    case crc64nvme(UInt64)
    case digest(Checksum.Algorithm, Digest)
    case xxHash(Checksum.Algorithm, XXHash)

    package init(_ algorithm: Checksum.Algorithm) {
        switch algorithm {
        case .crc32: self = .crc32(0)
        case .crc32c: self = .crc32c(0)
        case .crc64nvme: self = .crc64nvme(0)
        case .sha1: self = .digest(algorithm, Digest(.sha1))
        case .sha256: self = .digest(algorithm, Digest(.sha256))
        case .sha512: self = .digest(algorithm, Digest(.sha512))
        case .md5: self = .digest(algorithm, Digest(.md5))
        case .xxhash64: self = .xxHash(algorithm, XXHash(.xxh64))
        case .xxhash3: self = .xxHash(algorithm, XXHash(.xxh3))
        case .xxhash128: self = .xxHash(algorithm, XXHash(.xxh128))
        }
    }

    package var algorithm: Checksum.Algorithm {
        switch self {
        case .crc32: .crc32
        case .crc32c: .crc32c
        case .crc64nvme: .crc64nvme
        case .digest(let algorithm, _), .xxHash(let algorithm, _): algorithm
        }
    }

    package mutating func update(_ buffer: ByteBuffer) {
        unsafe buffer.withUnsafeReadableBytes { unsafe self.update($0) }
    }

    package mutating func update(_ bytes: UnsafeRawBufferPointer) {
        guard let start = bytes.baseAddress else { return }
        let first = unsafe start.assumingMemoryBound(to: UInt8.self)
        switch self {
        case .crc32(let value):
            self = unsafe .crc32(triolet_crc32(value, first, bytes.count))
        case .crc32c(let value):
            self = unsafe .crc32c(triolet_crc32c(value, first, bytes.count))
        case .crc64nvme(let value):
            self = unsafe .crc64nvme(triolet_crc64nvme(value, first, bytes.count))
        case .digest(let algorithm, var digest):
            unsafe digest.update(bytes)
            self = .digest(algorithm, digest)
        case .xxHash(let algorithm, var hash):
            unsafe hash.update(bytes)
            self = .xxHash(algorithm, hash)
        }
    }

    /// The checksum of all bytes so far.
    package var checksum: Checksum { Checksum(algorithm: self.algorithm, value: self.value) }

    /// The value for all bytes so far, in the byte order of headers.
    package var value: [UInt8] {
        switch self {
        case .crc32(let value), .crc32c(let value): value.bigEndianBytes
        case .crc64nvme(let value): value.bigEndianBytes
        case .digest(_, let digest): digest.finalize()
        case .xxHash(_, let hash): hash.finalize()
        }
    }
}
