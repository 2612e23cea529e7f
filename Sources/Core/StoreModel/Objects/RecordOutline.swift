/// The beginning of an encoded object record: what each write checks without decoding versions.
package struct RecordOutline: Sendable {
    package let archive: ArchiveRoot?
    /// Versions in the record.
    package let versions: Int
    /// Bytes of the record that revisions and events take; no compaction moves those.
    package let fixedBytes: Int
    private let revisions: [UInt8]?
    /// At the first version.
    private let reader: ByteReader

    package init(of body: [UInt8]) throws(RecordError) {
        var reader = ByteReader(body)
        let head = try ObjectRecord.Head(from: &reader)
        self.archive = head.archive
        self.revisions = head.revisions
        self.fixedBytes = (head.revisions?.count ?? 0) + (head.outbox?.count ?? 0)
        self.versions = Int(try reader.read(UInt32.self))
        self.reader = reader
    }

    /// The sizes of the key's versions; for most records it needs no memory.
    func usage() throws(RecordError) -> Usage {
        var reader = self.reader
        var usage = Usage()
        var all: (count: Int64, bytes: Int64) = (0, 0)
        // Versions and delete markers: those in the pages, and those that only the record has.
        var entries = self.archive?.archivedCount ?? 0
        let archived = self.archive?.highestArchived ?? 0
        for index in 0..<self.versions {
            let sequence: UInt64 = self.archive == nil ? .max : try reader.read()
            let isNull = try Version.isNull(at: reader)
            if sequence > archived || isNull { entries &+= 1 }
            let (size, isInline) = try Version.size(at: reader)
            if index + 1 < self.versions { try Version.skip(&reader) }
            guard let size else { continue }
            if index == 0 {
                usage.objects = 1
                usage.bytes = size
            }
            if isInline { usage.ownedBytes &+= size }
            all = (all.count + 1, all.bytes &+ size)
        }
        if let totals = self.archive?.totals {
            all = (Int64(bitPattern: totals.count), Int64(bitPattern: totals.bytes))
        }
        usage.oldVersions = all.count &- usage.objects
        usage.oldBytes = all.bytes &- usage.bytes
        usage.markers = entries &- all.count
        guard let revisions = self.revisions else { return usage }
        // Otherwise each snapshot would multiply a quota (rule S9).
        let kept = try [Revision](decoding: revisions)
        for version in kept.chargedVersions {
            usage.oldVersions &+= 1
            usage.oldBytes &+= Int64(version.size)
        }
        for version in kept.ownedVersions {
            if case .inline = version.content { usage.ownedBytes &+= Int64(version.size) }
        }
        return usage
    }
}

extension Version {
    /// Whether an encoded version is the null version, which is never archived.
    fileprivate static func isNull(at start: ByteReader) throws(RecordError) -> Bool {
        var reader = start
        _ = try VersionID(from: &reader)
        return try reader.read(UInt8.self) & 1 != 0
    }

    /// The size of an encoded version; nil for a delete marker.
    fileprivate static func size(at start: ByteReader) throws(RecordError) -> (bytes: Int64?, isInline: Bool) {
        var reader = start
        var content = start
        guard (try? Self.skipDescription(&content)) == true else {
            let version = try Version(from: &reader)
            let isInline = if case .inline = version.content { true } else { false }
            return (version.isMarker ? nil : Int64(version.size), isInline)
        }
        _ = try VersionID(from: &reader)
        try reader.skip(1)
        try reader.skipBytes(limit: Self.etagBytes)
        return (Int64(try reader.read(UInt64.self)), try content.read(UInt8.self) == 1)
    }

    /// Skips an encoded version; most need no memory.
    fileprivate static func skip(_ reader: inout ByteReader) throws(RecordError) {
        var start = reader
        // Decoding reports the error, if it is one.
        guard (try? Self.skipDescription(&reader)) == true else {
            _ = try Version(from: &start)
            reader = start
            return
        }
        var content = reader
        if try content.read(UInt8.self) == 1 {
            try content.skipBytes(limit: Limit.inlineBytes)
            reader = content
        } else {
            _ = try VersionContent(from: &reader)
        }
        if try reader.readBool() { try reader.skip(UploadID.byteCount) }
        _ = try reader.readList(limit: Limit.partSizes, PartRun.init(from:))
        _ = try reader.readList(limit: Limit.objectTags, Tag.init(from:))
        _ = try ACL(from: &reader)
        assert((try? Version(from: &start)) == nil || start.left == reader.left, "Decoding reads the same bytes.")
    }
}
