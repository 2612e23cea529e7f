/// The name of a register.
///
/// Its binary form orders the rows on disk, so that the keys of a bucket and all buckets are each one range:
///
///     object   0x10 | bucket u64 | key bytes
///     upload   0x14 | bucket u64 | key and upload id (``UploadRowName``)
///     part     0x18 | bucket u64 | upload id (16 bytes) | part number u16 | key bytes
///     manifest 0x20 | partition u16 | creation ballot (16 bytes)
///     dead letter 0x30 | id of the event (43 bytes)
///     bucket   0x40 | name bytes
///     layout   0x50
///     access keys 0x60
///     quotas   0x61
///     jobs     0x62
///     sign-outs 0x63
///     cluster keys 0x64
package enum RegisterKey: Hashable, Comparable, Sendable, BinaryRecord, CustomStringConvertible {
    case object(BucketID, ObjectKey)
    /// A multipart upload: in the partition of its object, on the same replicas.
    case upload(BucketID, ObjectKey, UploadID)
    /// A part of an upload: in the partition of its object, on the same replicas.
    case part(BucketID, ObjectKey, UploadID, PartNumber)
    case manifest(ManifestID)
    indirect case deadLetter(EventID)
    case bucket(BucketName)
    case layout
    /// All access keys created while the cluster runs, in one value.
    case accessKeys
    /// The quotas of all buckets and users, in one value.
    case quotas
    /// All jobs, in one value.
    case jobs
    /// The sessions of the console that have ended early, in one value.
    case signOuts
    /// The versions of the keys that encrypt content, in one value.
    case clusterKeys
    /// All remotes and webhooks, in one value.
    case servers

    /// First byte of an object's binary form.
    private static let objectTag: UInt8 = 0x10

    /// The rows of all objects are from the first of these on, and before the second.
    package static let objectRows = (start: [Self.objectTag], end: [Self.objectTag + 1])

    /// A row that sorts after all objects of a bucket, and before those of the next bucket.
    package static func endOfObjects(in bucket: BucketID) -> [UInt8] {
        // Keys are UTF-8, which never has the byte 0xFF.
        [Self.objectTag] + bucket.encoded + [0xFF]
    }

    /// Longest binary form: that of a part of the longest object key.
    package static let longestRow = 1 + 8 + UploadID.byteCount + PartNumber.byteCount + Limit.keyBytes

    /// The key of the row on disk; sorts like the register keys.
    package var row: [UInt8] {
        var writer = ByteWriter(reserving: 64)
        switch self {
        case .object(let bucket, let key):
            Self.writeObject(bucket, key, into: &writer)
        case .upload(let bucket, let key, let upload):
            writer.write(UInt8(0x14))
            bucket.encode(into: &writer)
            writer.writeRaw(UploadRowName.name(key.bytes, upload))
        case .part(let bucket, let key, let upload, let number):
            writer.write(UInt8(0x18))
            bucket.encode(into: &writer)
            upload.encode(into: &writer)
            number.encode(into: &writer)
            writer.writeRaw(key.bytes)
        case .manifest(let manifest):
            writer.write(UInt8(0x20))
            manifest.encode(into: &writer)
        case .deadLetter(let event):
            writer.write(UInt8(0x30))
            event.encode(into: &writer)
        case .bucket(let name):
            writer.write(UInt8(0x40))
            writer.writeRaw(name.text.utf8)
        case .layout:
            writer.write(UInt8(0x50))
        case .accessKeys:
            writer.write(UInt8(0x60))
        case .quotas:
            writer.write(UInt8(0x61))
        case .jobs:
            writer.write(UInt8(0x62))
        case .signOuts:
            writer.write(UInt8(0x63))
        case .clusterKeys:
            writer.write(UInt8(0x64))
        case .servers:
            writer.write(UInt8(0x65))
        }
        assert(writer.bytes.count <= Self.longestRow, "The key of a row is bounded.")
        return writer.bytes
    }

    /// Decodes the key of a row.
    package init(row: [UInt8]) throws(RecordError) {
        guard row.count <= Self.longestRow else {
            throw .tooLong(bytes: row.count, limit: Self.longestRow)
        }
        var reader = ByteReader(row)
        switch try reader.read(UInt8.self) {
        case Self.objectTag:
            let bucket = try BucketID(from: &reader)
            self = .object(bucket, try Self.key(&reader))
        case 0x14:
            let bucket = try BucketID(from: &reader)
            let name = UploadRowName.parts(of: try reader.readRaw(reader.left))
            guard let key = ObjectKey(name.key), let upload = name.upload else {
                throw .invalid("name of an upload")
            }
            self = .upload(bucket, key, upload)
        case 0x18:
            let bucket = try BucketID(from: &reader)
            let upload = try UploadID(from: &reader)
            let number = try PartNumber(from: &reader)
            self = .part(bucket, try Self.key(&reader), upload, number)
        case 0x20:
            self = .manifest(try ManifestID(from: &reader))
        case 0x30:
            self = .deadLetter(try EventID(from: &reader))
        case 0x40:
            guard let name = BucketName(try Self.text(&reader)) else { throw .invalid("bucket name") }
            self = .bucket(name)
        case 0x50:
            self = .layout
        case 0x60:
            self = .accessKeys
        case 0x61:
            self = .quotas
        case 0x62:
            self = .jobs
        case 0x63:
            self = .signOuts
        case 0x64:
            self = .clusterKeys
        case 0x65:
            self = .servers
        case let tag:
            throw .unknownTag(tag)
        }
        try reader.finish()
        assert(self.row == row, "A register key has one row key.")
    }

    private static func key(_ reader: inout ByteReader) throws(RecordError) -> ObjectKey {
        let bytes = try reader.readRaw(reader.left)
        if let key = ObjectKey(bytes) { return key }
        throw UTF8.isText(bytes) ? .invalid("object key") : .notUTF8
    }

    private static func text(_ reader: inout ByteReader) throws(RecordError) -> String {
        guard let text = String(validating: try reader.readRaw(reader.left), as: UTF8.self) else { throw .notUTF8 }
        return text
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        try self.init(row: try reader.readBytes(limit: Self.longestRow))
    }

    package func encode(into writer: inout ByteWriter) {
        guard case .object(let bucket, let key) = self else {
            writer.writeBytes(self.row)
            return
        }
        let count = 1 + 8 + key.bytes.count
        writer.write(UInt32(count))
        Self.writeObject(bucket, key, into: &writer)
        assert(writer.bytes.suffix(count) == self.row[...], "A register key has one binary form.")
    }

    private static func writeObject(_ bucket: BucketID, _ key: ObjectKey, into writer: inout ByteWriter) {
        writer.write(Self.objectTag)
        bucket.encode(into: &writer)
        writer.writeRaw(key.bytes)
    }

    /// The partition whose replica set stores the register.
    package var partition: PartitionID {
        switch self {
        case .object(let bucket, let key):
            var hash = StableHash()
            hash.combine(byte: Self.objectTag)
            hash.combine(bigEndian: bucket.number)
            hash.combine(key.bytes)
            return PartitionID(hash: hash.value)
        case .upload(let bucket, let key, _), .part(let bucket, let key, _, _):
            return RegisterKey.object(bucket, key).partition
        case .manifest(let manifest): return manifest.partition
        case .deadLetter(let event):
            return PartitionID(hash: StableHash.value(ofWords: event.encoded))
        case .bucket, .layout, .accessKeys, .quotas, .jobs, .signOuts, .clusterKeys, .servers: return .system
        }
    }

    package static func < (left: Self, right: Self) -> Bool {
        if case .object(let bucket, let key) = left, case .object(let otherBucket, let otherKey) = right,
            bucket == otherBucket
        {
            return key < otherKey
        }
        return left.row.lexicographicallyPrecedes(right.row)
    }

    /// The bucket whose generation accepts must carry; nil for other registers.
    package var bucket: BucketID? {
        switch self {
        case .object(let bucket, _), .upload(let bucket, _, _), .part(let bucket, _, _, _): bucket
        case .manifest, .deadLetter, .bucket, .layout, .accessKeys, .quotas, .jobs, .signOuts, .clusterKeys, .servers:
            nil
        }
    }

    /// The register of an upload of this object.
    package func register(of upload: UploadID) -> RegisterKey {
        guard case .object(let bucket, let key) = self else { return self }
        return .upload(bucket, key, upload)
    }

    package var description: String {
        switch self {
        case .object(let bucket, let key): "object \(bucket)/\(key)"
        case .upload(let bucket, let key, let upload): "upload \(upload) of \(bucket)/\(key)"
        case .part(let bucket, let key, let upload, let number):
            "part \(number) of upload \(upload) of \(bucket)/\(key)"
        case .manifest(let manifest): "manifest \(manifest)"
        case .bucket(let name): "bucket \(name)"
        case .deadLetter(let event): "dead letter \(event)"
        case .layout: "layout"
        case .accessKeys: "access keys"
        case .quotas: "quotas"
        case .jobs: "jobs"
        case .signOuts: "sign-outs"
        case .servers: "remotes and webhooks"
        case .clusterKeys: "cluster keys"
        }
    }
}
