/// Idempotency key: names one request of a client, and is equal in all its tries.
///
///     high u64 | low u64
///
/// The first 128 bits of a SHA-256. Source: docs/protocol/idempotency.md.
package struct IdempotencyKey: Hashable, Sendable, BinaryRecord {
    private let high: UInt64
    private let low: UInt64

    package init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.init(high: try reader.read(), low: try reader.read())
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.high)
        writer.write(self.low)
    }
}

/// One try of a request that a client may repeat.
///
///     idempotency key | is first u8
package struct RequestTry: Hashable, Sendable, BinaryRecord {
    package let key: IdempotencyKey
    /// Whether the client says that it has not sent the request before.
    ///
    /// Such a try is always executed: if its key is remembered, two requests have the same id.
    package let isFirst: Bool

    package init(_ key: IdempotencyKey, isFirst: Bool = false) {
        self.key = key
        self.isFirst = isFirst
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.init(try IdempotencyKey(from: &reader), isFirst: try reader.readBool())
    }

    package func encode(into writer: inout ByteWriter) {
        self.key.encode(into: &writer)
        writer.write(self.isFirst)
    }

    /// The key under which an earlier try may be remembered; nil for a first try.
    package var retriedKey: IdempotencyKey? { self.isFirst ? nil : self.key }
}

/// A request that has changed a key, with what its answer needs.
///
///     idempotency key | time u64 | version id | is null u8 | ETag: u8 length, bytes | effect
package struct RecentRequest: Hashable, Sendable, BinaryRecord {
    package enum Effect: Hashable, Sendable {
        /// A version was added; by a copy, of this source version if its bucket names versions.
        case stored(source: VersionName?)
        /// The version moved to another key; `parameters` is a hash of target and conditions.
        case renamed(parameters: UInt64)
        case deleted
        case markerDeleted
        /// A delete marker was added.
        case hidden
        /// An upload got its id: ``RecentRequest/upload``.
        case opened
    }

    package let key: IdempotencyKey
    /// When it took effect; of a stored version, its `Last-Modified`.
    package let time: HybridTime
    /// The version or delete marker that was added, moved or deleted.
    package let version: VersionID
    package let isNull: Bool
    /// The version's, without quotes; empty for deletions.
    package let etag: String
    package let effect: Effect

    package init(_ key: IdempotencyKey, _ effect: Effect, _ version: Version, at time: HybridTime) {
        self.key = key
        self.time = time
        self.version = version.id
        self.isNull = version.isNull
        self.etag = effect == .deleted ? "" : version.etag
        self.effect = effect
    }

    package init(_ key: IdempotencyKey, opened upload: UploadID) {
        self.key = key
        self.time = upload.time
        self.version = VersionID(high: upload.high, low: upload.low)
        self.isNull = false
        self.etag = ""
        self.effect = .opened
    }

    /// The id of the upload that was opened, in the place of a version's.
    package var upload: UploadID { UploadID(high: self.version.high, low: self.version.low) }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.key = try IdempotencyKey(from: &reader)
        self.time = try HybridTime(from: &reader)
        self.version = try VersionID(from: &reader)
        self.isNull = try reader.readBool()
        let count = Int(try reader.read(UInt8.self))
        guard count <= Version.etagBytes else {
            throw .tooLong(bytes: count, limit: Version.etagBytes)
        }
        guard let etag = String(validating: try reader.readRaw(count), as: UTF8.self) else { throw .notUTF8 }
        self.etag = etag
        self.effect = try Effect(from: &reader)
    }

    package func encode(into writer: inout ByteWriter) {
        assert(self.etag.utf8.count <= Version.etagBytes, "An ETag is bounded.")
        self.key.encode(into: &writer)
        self.time.encode(into: &writer)
        self.version.encode(into: &writer)
        writer.write(self.isNull)
        writer.write(UInt8(self.etag.utf8.count))
        writer.writeRaw(self.etag.utf8)
        self.effect.encode(into: &writer)
    }
}

extension RecentRequest.Effect: BinaryRecord {
    package init(from reader: inout ByteReader) throws(RecordError) {
        switch try reader.read(UInt8.self) {
        case 1: self = .stored(source: nil)
        case 2: self = .stored(source: .null)
        case 3: self = .stored(source: .id(try VersionID(from: &reader)))
        case 4: self = .renamed(parameters: try reader.read())
        case 5: self = .deleted
        case 6: self = .markerDeleted
        case 7: self = .hidden
        case 8: self = .opened
        case let tag: throw .unknownTag(tag)
        }
    }

    package func encode(into writer: inout ByteWriter) {
        switch self {
        case .stored(source: nil): writer.write(UInt8(1))
        case .stored(source: .null?): writer.write(UInt8(2))
        case .stored(source: .id(let version)?):
            writer.write(UInt8(3))
            version.encode(into: &writer)
        case .renamed(let parameters):
            writer.write(UInt8(4))
            writer.write(parameters)
        case .deleted: writer.write(UInt8(5))
        case .markerDeleted: writer.write(UInt8(6))
        case .hidden: writer.write(UInt8(7))
        case .opened: writer.write(UInt8(8))
        }
    }
}
