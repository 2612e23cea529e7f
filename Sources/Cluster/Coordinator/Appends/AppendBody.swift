import NIOCore
import ObjectStore
import StoreModel
import Synchronization
import Wire

/// The body of an append, which computes the CRC64NVME of its bytes.
final class AppendBody: BodySource {
    private let body: any BodySource
    /// Never contended: a body has one reader.
    private let crc64 = Mutex(RunningChecksum(.crc64nvme))

    init(_ body: any BodySource) { self.body = body }

    var sender: String? { self.body.sender }

    /// The checksum of the bytes that have been read.
    var checksum: Checksum { self.crc64.withLock { $0.checksum } }

    func next() async throws -> ByteBuffer? {
        guard let bytes = try await self.body.next() else { return nil }
        self.crc64.withLock { $0.update(bytes) }
        return bytes
    }

    /// Reads the rest without storing it, so that ``checksum`` covers all bytes.
    func drain() async throws(ClusterError) {
        do {
            while try await self.next() != nil {}
        } catch { throw ClusterError(.bodyInvalid, cause: error) }
    }
}

/// Bytes of an object that are stored again, followed by the body of an append.
final class MergedBody: BodySource {
    private let old: Mutex<(any BodyReader)?>
    private let new: AppendBody

    init(old: (any BodyReader)?, new: AppendBody) {
        self.old = Mutex(old)
        self.new = new
    }

    var sender: String? { self.new.sender }

    func next() async throws -> ByteBuffer? {
        if let bytes = try await self.old.withLock({ $0 })?.next() { return bytes }
        self.old.withLock { $0 = nil }
        return try await self.new.next()
    }
}
