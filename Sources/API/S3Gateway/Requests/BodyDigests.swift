import Cryptography
import NIOCore
import S3Protocol
import StoreModel
import Wire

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
    /// - Returns: the checksums that are not in the headers: the one in the trailer, and the computed ones.
    func check(trailers: [HeaderField]) throws(S3Error) -> [Checksum] {
        if let digest = self.sha256.map({ $0.finalize() }), let expected = self.expected, digest != expected {
            throw S3Error(
                .contentSHA256Mismatch,
                nil,
                [
                    .init("ClientComputedContentSHA256", Hexadecimal.text(expected)),
                    .init("S3ComputedContentSHA256", Hexadecimal.text(digest)),
                ]
            )
        }
        if let digest = self.md5.map({ $0.finalize() }), let expected = self.checks.contentMD5, digest != expected {
            throw S3Error(
                .badDigest,
                "The Content-MD5 you specified did not match what we received.",
                [.init("ExpectedDigest", Base64.text(expected)), .init("CalculatedDigest", Base64.text(digest))]
            )
        }
        return [try self.checkPromised(trailers), self.computed?.checksum, self.crc64?.checksum].compactMap(\.self)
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
