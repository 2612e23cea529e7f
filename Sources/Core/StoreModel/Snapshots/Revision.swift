/// A former current version of a key that a snapshot may show (multi-version concurrency control).
///
///     first generation u64 | end u64 | flags u8 (bit 0 owner, 1 free of charge) | version
///
/// Source: docs/protocol/snapshots.md, "Revisions".
package struct Revision: Hashable, Sendable, BinaryRecord {
    /// The generations at whose end the version was current; never empty.
    package let generations: Range<UInt64>
    /// Whether the key has dropped the version, so that its revisions keep its content.
    package var isOwner: Bool
    /// False if only helper snapshots show it, so that it counts in no size; that needs ``ClusterFormat/fourth``.
    package var isCharged = true
    /// Never a delete marker; its sequence number is 0.
    package var version: Version

    package init(_ version: Version, in generations: Range<UInt64>, isOwner: Bool) {
        assert(!generations.isEmpty && !version.isMarker, "A revision was a current version.")
        self.generations = generations
        self.isOwner = isOwner
        self.version = version
        self.version.sequence = 0
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.generations = try reader.readGenerations()
        let flags: UInt8 = try reader.read()
        guard flags < 4 else { throw .unknownTag(flags) }
        self.isOwner = flags & 1 != 0
        self.isCharged = flags & 2 == 0
        self.version = try Version(from: &reader)
        guard !self.version.isMarker else { throw .invalid("revision of a delete marker") }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(generations: self.generations)
        writer.write(UInt8(self.isOwner ? 1 : 0) | UInt8(self.isCharged ? 0 : 2))
        self.version.encode(into: &writer)
    }
}

extension [Revision] {
    /// Decodes a list of revisions, which takes all of the bytes.
    package init(decoding bytes: [UInt8]) throws(RecordError) {
        var reader = ByteReader(bytes)
        self = try reader.readList(limit: Limit.revisions, Revision.init(from:))
        try reader.finish()
    }

    package var encoded: [UInt8] {
        var writer = ByteWriter()
        writer.writeList(self)
        return writer.bytes
    }

    /// The versions that only these revisions have, each once.
    package var ownedVersions: [Version] {
        var seen: Set<VersionID> = []
        return self.filter { $0.isOwner && seen.insert($0.version.id).inserted }.map(\.version)
    }

    /// Those of them that count as old versions in sizes and quotas.
    package var chargedVersions: [Version] { self.filter(\.isCharged).ownedVersions }
}

extension ObjectRecord {
    /// The version that the snapshot which closes a generation shows; nil if it has none.
    ///
    /// - Precondition: the caller has resolved a pending rename to this key.
    package func version(at generation: UInt64) -> Version? {
        guard self.since > generation else { return self.current }
        return self.revisions.first { $0.generations.contains(generation) }?.version
    }

    /// What a rollback to a snapshot does with this key; nil if it has nothing to restore.
    ///
    /// A rollback can neither set nor end a lock, so another lock is no difference. Neither is the new id of a version
    /// that an earlier rollback has restored.
    package func difference(from generation: UInt64) -> KeyDifference? {
        guard self.since > generation else { return nil }
        let old = self.version(at: generation)
        switch (old, self.current) {
        case (nil, nil): return nil
        case (let old?, let new?) where new.isSame(as: old, access: old.access): return nil
        default: break
        }
        return KeyDifference(restoredBytes: old?.size, written: self.modified)
    }
}

extension ByteReader {
    /// Reads a range of generations that is not empty: its first one and its end, `u64` each.
    package mutating func readGenerations() throws(RecordError) -> Range<UInt64> {
        let first: UInt64 = try self.read()
        let end: UInt64 = try self.read()
        guard first < end else { throw .invalid("range of generations") }
        return first..<end
    }
}

extension ByteWriter {
    package mutating func write(generations: Range<UInt64>) {
        self.write(generations.lowerBound)
        self.write(generations.upperBound)
    }
}

extension Version {
    /// Whether this version is `old`, or a rollback's copy of it, and has its tags and the given ACL.
    package func isSame(as old: Version, access: ACL) -> Bool {
        (self.id == old.id || self.id.low == old.id.restoredMark) && self.tags == old.tags && self.access == access
    }
}
