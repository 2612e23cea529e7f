import NIOCore
import Runtime
import StoreModel
import Wire

/// The file that identifies a directory as a disk of one node (rule E28).
///
///     magic u32 | version u8 = 1 | node id | disk u8 | nonce u64 | CRC32C u32 of all before
///
/// A directory without it is never written to, since its disk may not be mounted.
/// Format: docs/format/volumes.md, "Disks".
struct DiskMark: Hashable, Sendable, BinaryRecord {
    private static let magic: UInt32 = 0x5452_4C44  // "TRLD"
    private static let version: UInt8 = 1
    private static let byteCount = 4 + 1 + 16 + 1 + 8 + 4

    let node: NodeID
    let number: UInt8
    /// Random; the disk's row repeats it.
    let nonce: UInt64

    init(node: NodeID, number: UInt8, nonce: UInt64) {
        self.node = node
        self.number = number
        self.nonce = nonce
    }

    /// Reads the mark of a directory; returns nil if it has none, or a damaged one.
    init?(in directory: any Disk) async throws(DiskError) {
        guard try await directory.list().contains(DiskLocation.markName) else { return nil }
        let file = try await directory.open(DiskLocation.markName)
        var bytes: ByteBuffer?
        var failure: DiskError?
        do { bytes = try await file.read(Self.byteCount, at: 0) } catch { failure = error }
        await file.close()
        if let failure, failure == DiskMonitor.failure { throw failure }
        guard let bytes, let mark = try? Self(decoding: Array(bytes.readableBytesView)) else { return nil }
        self = mark
    }

    init(from reader: inout ByteReader) throws(RecordError) {
        guard try reader.read(UInt32.self) == Self.magic else { throw .invalid("magic") }
        let version: UInt8 = try reader.read()
        guard version == Self.version else { throw .unsupportedVersion(version) }
        self.node = try NodeID(from: &reader)
        self.number = try reader.read()
        self.nonce = try reader.read()
        guard try reader.read(UInt32.self) == CRC32C.checksum(of: self.fields) else {
            throw .invalid("checksum of a disk mark")
        }
    }

    private var fields: [UInt8] {
        var writer = ByteWriter()
        writer.write(Self.magic)
        writer.write(Self.version)
        self.node.encode(into: &writer)
        writer.write(self.number)
        writer.write(self.nonce)
        return writer.bytes
    }

    func encode(into writer: inout ByteWriter) {
        writer.writeRaw(self.fields)
        writer.write(CRC32C.checksum(of: self.fields))
    }

    /// Reads and syncs the mark of a directory; returns false if there is none.
    ///
    /// The kernel lists the files of a dead device from its cache, and a disk that is full or idle gets no write that
    /// could fail. A frozen file system reads and syncs, so the probe also punches a hole behind the file's end: that
    /// needs write access, and endangers no byte.
    static func probe(in directory: any Disk) async throws(DiskError) -> Bool {
        guard try await directory.list().contains(DiskLocation.markName) else { return false }
        let file = try await directory.open(DiskLocation.markName)
        do throws(DiskError) {
            _ = try await file.read(Self.byteCount, at: 0, .passing)
            // Only a hang counts here; a disk that is broken fails the sync, too.
            try? await file.punchHole(at: 1 << 20, count: UInt64(RecordShape.pageBytes))
            try await file.sync()
        } catch {
            await file.close()
            throw error
        }
        await file.close()
        return true
    }

    /// Writes the mark durably.
    func write(to directory: any Disk) async throws(DiskError) {
        let file = try await directory.open(DiskLocation.markName)
        try await file.write([ByteBuffer(bytes: self.encoded)], at: 0)
        try await file.sync()
        await file.close()
    }
}

/// A disk that was ever added, in the column family `node` under 0x83 and its number; sealed.
///
///     nonce u64 | state u8 | path
struct DiskRow: Hashable, Sendable, BinaryRecord {
    enum State: UInt8, Sendable { case active, forgotten, draining }

    let nonce: UInt64
    var state = State.active
    /// Where the disk was last found, so that reports can name it while it is missing.
    var path: String

    init(nonce: UInt64, path: String) {
        self.nonce = nonce
        self.path = path
    }

    init(from reader: inout ByteReader) throws(RecordError) {
        self.nonce = try reader.read()
        let tag: UInt8 = try reader.read()
        guard let state = State(rawValue: tag) else { throw .unknownTag(tag) }
        self.state = state
        self.path = try reader.readString(limit: 4_096)
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(self.nonce)
        writer.write(self.state.rawValue)
        writer.writeString(self.path)
    }
}
