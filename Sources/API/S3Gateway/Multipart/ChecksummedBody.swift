package import NIOCore
import ObjectStore
import S3Protocol
package import StoreModel
import Wire

/// Body source that computes checksums of the bytes it passes on.
package actor ChecksummedBody: BodySource {
    private let raw: any BodySource
    private var running: [RunningChecksum]

    /// Computes the CRC64NVME, and before it the checksum by `algorithm` if that is another.
    init(_ raw: any BodySource, _ algorithm: Checksum.Algorithm?) {
        self.raw = raw
        let first = algorithm == .crc64nvme ? nil : algorithm
        self.running = [first, .crc64nvme].compactMap { $0.map(RunningChecksum.init) }
    }

    package func next() async throws -> ByteBuffer? {
        guard let buffer = try await self.raw.next() else { return nil }
        for index in self.running.indices {
            unsafe buffer.withUnsafeReadableBytes { unsafe self.running[index].update($0) }
        }
        return buffer
    }

    package func checksumsAtEnd() -> [Checksum] { self.running.map(\.checksum) }
}

extension CopyChecksums {
    /// The algorithms of S3, for a copy that must have a checksum by `algorithm` unless it is nil.
    init(requiring algorithm: Checksum.Algorithm?) {
        self.init()
        self.required = algorithm
        self.combine = { ComposedChecksum.fullObject($0, of: $1) }
        self.observe = { ChecksummedBody($0, algorithm) }
    }
}
