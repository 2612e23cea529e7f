import CChecksum
import Cryptography
import NIOCore
import S3Protocol
import StoreModel

/// Digests of a body, computed while it streams, and compared at its end.
struct BodyDigests {
    private let checks: BodyChecks
    private let expected: [UInt8]?
    private var sha256: Digest?
    private var md5: Digest?
    /// By the algorithm that the request declares.
    private var promised: RunningChecksum?
    /// By ``BodyChecks/computed``, if that differs.
    private var computed: RunningChecksum?
    /// See ``BodyChecks/addsCRC64``; nil if one of the others is the CRC64NVME.
    private var crc64: RunningChecksum?

    init(_ checks: BodyChecks, payload: PayloadHash) {
        self.checks = checks
        if case .sha256(let digest) = payload {
            self.expected = digest
            self.sha256 = Digest(.sha256)
        } else {
            self.expected = nil
        }
        if checks.contentMD5 != nil { self.md5 = Digest(.md5) }
        self.promised = checks.promised.map(RunningChecksum.init)
        if checks.computed != checks.promised {
            self.computed = checks.computed.map(RunningChecksum.init)
        }
        if checks.addsCRC64, checks.promised != .crc64nvme, checks.computed != .crc64nvme {
            self.crc64 = RunningChecksum(.crc64nvme)
        }
    }

    mutating func update(_ buffer: ByteBuffer) {
        unsafe buffer.withUnsafeReadableBytes { bytes in
            unsafe self.sha256?.update(bytes)
            unsafe self.md5?.update(bytes)
            unsafe self.promised?.update(bytes)
            unsafe self.computed?.update(bytes)
            unsafe self.crc64?.update(bytes)
        }
    }

    /// Compares all digests with their expected values.
    ///
    /// - Returns: the checksums that are not in the headers: the one in the trailer, and the
    ///   computed ones.
    func check(trailers: [HeaderField]) throws(S3Error) -> [Checksum] {
        if let digest = self.sha256.map({ $0.finalize() }), let expected = self.expected,
            digest != expected
        {
            throw S3Error(
                .contentSHA256Mismatch,
                nil,
                [
                    .init("ClientComputedContentSHA256", Hexadecimal.text(expected)),
                    .init("S3ComputedContentSHA256", Hexadecimal.text(digest)),
                ]
            )
        }
        if let digest = self.md5.map({ $0.finalize() }), let expected = self.checks.contentMD5,
            digest != expected
        {
            throw S3Error(
                .badDigest,
                "The Content-MD5 you specified did not match what we received.",
                [
                    .init("ExpectedDigest", Base64.text(expected)),
                    .init("CalculatedDigest", Base64.text(digest)),
                ]
            )
        }
        return [try self.checkPromised(trailers), self.computed?.checksum, self.crc64?.checksum]
            .compactMap(\.self)
    }

    /// - Returns: the checksum if it is in the trailer.
    private func checkPromised(_ trailers: [HeaderField]) throws(S3Error) -> Checksum? {
        guard let running = self.promised else { return nil }
        let name = BodyChecks.prefix + running.algorithm.headerSuffix
        var trailer: Checksum?
        if self.checks.checksum == nil, let text = trailers.first(name) {
            trailer = try BodyChecks.checksum(running.algorithm.headerSuffix, text)
        }
        guard running.value == (self.checks.checksum ?? trailer)?.value else {
            throw S3Error(
                .badDigest,
                "The \(running.algorithm.name) you specified did not match the calculated checksum."
            )
        }
        return trailer
    }
}

/// Incremental computation of one S3 checksum.
enum RunningChecksum {
    case crc32(UInt32)
    case crc32c(UInt32)
    case crc64nvme(UInt64)
    case digest(Checksum.Algorithm, Digest)
    case xxHash(Checksum.Algorithm, XXHash)

    init(_ algorithm: Checksum.Algorithm) {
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

    var algorithm: Checksum.Algorithm {
        switch self {
        case .crc32: .crc32
        case .crc32c: .crc32c
        case .crc64nvme: .crc64nvme
        case .digest(let algorithm, _), .xxHash(let algorithm, _): algorithm
        }
    }

    mutating func update(_ bytes: UnsafeRawBufferPointer) {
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
    var checksum: Checksum { Checksum(algorithm: self.algorithm, value: self.value) }

    /// The value for all bytes so far, in the byte order of headers.
    var value: [UInt8] {
        switch self {
        case .crc32(let value), .crc32c(let value): value.bigEndianBytes
        case .crc64nvme(let value): value.bigEndianBytes
        case .digest(_, let digest): digest.finalize()
        case .xxHash(_, let hash): hash.finalize()
        }
    }
}
