/// The part of an object record that a listing returns.
package enum ListedRecord: Hashable, Sendable {
    /// No current version.
    case absent
    /// A rename to this key is pending.
    case undecided
    /// ``Version/withoutContent`` of the current version, encoded.
    case version([UInt8])
}

extension ObjectRecord {
    /// Reduces an encoded record to its part in a listing.
    ///
    /// Fast path: most records are a single version, whose bytes are copied without decoding. Both paths refuse invalid
    /// records.
    package static func listed(in body: [UInt8]) throws(RecordError) -> ListedRecord {
        if let version = try? Self.onlyVersion(in: body) {
            assert((try? Self.decoded(body)) == .version(version), "The fast path returns what decoding returns.")
            return .version(version)
        }
        return try Self.decoded(body)
    }

    private static func decoded(_ body: [UInt8]) throws(RecordError) -> ListedRecord {
        let record = try ObjectRecord(decoding: body)
        if record.incoming != nil { return .undecided }
        return record.current.map { .version($0.withoutContent.encoded) } ?? .absent
    }

    /// The only version of a simple record, without its content.
    ///
    /// - Returns: nil, or an error, if the record must be decoded.
    private static func onlyVersion(in body: [UInt8]) throws(RecordError) -> [UInt8]? {
        var reader = ByteReader(body)
        // The record has one version, and no other fields than a generation and an import state.
        guard try reader.read(UInt8.self) == Self.formatVersion else { return nil }
        let flags: UInt8 = try reader.read()
        guard flags & ~(Self.snapshotFlag | Self.importStateFlag) == 0 else { return nil }
        if flags & Self.snapshotFlag != 0 {
            // An empty list of revisions is its length and its count.
            guard try reader.read(UInt64.self) > 0, try reader.read(UInt32.self) == 4, try reader.read(UInt32.self) == 0
            else { return nil }
        }
        if flags & Self.importStateFlag != 0 { _ = try ImportState(from: &reader) }
        guard try reader.read(UInt32.self) == 1 else { return nil }
        let start = reader.offset
        guard try Version.skipDescription(&reader) else { return nil }
        let content = reader.offset
        guard try reader.read(UInt8.self) == 1 else { return nil }
        try reader.skipBytes(limit: Limit.inlineBytes)
        let upload = reader.offset
        if try reader.readBool() { try reader.skip(UploadID.byteCount) }
        // Parts, and then tags.
        guard try reader.read(UInt32.self) == 0, try reader.read(UInt32.self) == 0 else { return nil }
        try reader.skipASCII(limit: ACL.ownerBytes)
        let limits = reader.offset
        // Whether the owner is limited, grants, garbage.
        guard try !reader.readBool(), try reader.read(UInt32.self) == 0, try reader.read(UInt32.self) == 0 else {
            return nil
        }
        _ = try HybridTime(from: &reader)
        try reader.finish()
        var writer = ByteWriter(reserving: body.count)
        writer.writeRaw(body[start..<content])
        VersionContent.inline([]).encode(into: &writer)
        // Upload, no parts, no tags, the owner; not limited, no grants.
        writer.writeRaw(body[upload..<limits])
        writer.write(false)
        writer.write(UInt32(0))
        return writer.bytes
    }
}

extension Version {
    /// Skips the fields before the content.
    ///
    /// - Returns: false if the version must be decoded, for example a delete marker.
    static func skipDescription(_ reader: inout ByteReader) throws(RecordError) -> Bool {
        _ = try VersionID(from: &reader)
        let flags: UInt8 = try reader.read()
        guard flags & ~(Self.keptTimeFlag | Self.opaqueETagFlag | Self.millisecondsFlag | Self.replicaFlag) < 2 else {
            return false
        }
        try reader.skipASCII(limit: Self.etagBytes)
        guard try reader.read(UInt64.self) <= Limit.assembledBytes else { return false }
        _ = try StorageClass(from: &reader)
        _ = try HybridTime(from: &reader)
        if flags & Self.keptTimeFlag != 0 { _ = try HybridTime(from: &reader) }
        if flags & Self.replicaFlag != 0 { _ = try RemoteCopyMark(from: &reader) }
        for _ in 0..<ObjectMetadata.headers {
            if try reader.readBool() {
                try reader.skipASCII(limit: ObjectMetadata.storedHeaderBytes)
            }
        }
        let user = Int(try reader.read(UInt32.self))
        guard user <= Limit.userMetadataBytes else { return false }
        for _ in 0..<(2 * user) { try reader.skipASCII(limit: Limit.userMetadataBytes) }
        let checksums = Int(try reader.read(UInt32.self))
        guard checksums <= Limit.checksums else { return false }
        for _ in 0..<checksums { try Checksum.skip(&reader) }
        return true
    }
}
