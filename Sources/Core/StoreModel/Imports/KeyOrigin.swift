/// Says who has changed a key while its bucket moves in from another store.
///
///     0 | writes u32, or 1 (local)
///
/// A record that has an origin is no tombstone, even without versions: that is how a deletion is remembered. Source:
/// docs/protocol/imports.md.
package enum KeyOrigin: Hashable, Sendable, BinaryRecord {
    /// Only the import has changed the key, and has done so this many times.
    case imported(writes: UInt32)
    /// A client has changed or deleted the key, so the import never writes it again.
    case local

    /// The origin of a key that nothing has changed.
    package static let untouched = KeyOrigin.imported(writes: 0)

    package init(from reader: inout ByteReader) throws(RecordError) {
        self = try reader.readBool() ? .local : .imported(writes: try reader.read())
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self == .local)
        if case .imported(let writes) = self { writer.write(writes) }
    }

    /// The origin after one more write of the import.
    package var next: KeyOrigin {
        if case .imported(let writes) = self { .imported(writes: writes &+ 1) } else { .local }
    }
}

extension ObjectRecord {
    /// The origin during a move; a version without one is a client's write from before the move.
    package var effectiveOrigin: KeyOrigin {
        self.origin ?? (self.versions.isEmpty ? .untouched : .local)
    }

    /// Whether the import has written the key, and no client has.
    package var isAsImported: Bool { ![.untouched, .local].contains(self.effectiveOrigin) }

    /// What a list of a live move gets: the current version without its content, no bytes for a deleted key, and nil if
    /// the source answers for the key.
    package var listedDuringMove: [UInt8]? {
        self.effectiveOrigin == .untouched ? nil : self.current?.withoutContent.encoded ?? []
    }
}

extension VersionID {
    /// No stored version has this id; it stands for an object that only a move's source has.
    package static let unstored = VersionID(high: 0, low: 0)
}

/// What a scan reports of a record that has an origin.
///
///     origin | has no versions u8
package struct ListedOrigin: Hashable, Sendable, BinaryRecord {
    package let origin: KeyOrigin
    package let isEmpty: Bool

    /// Nil if the record has no origin.
    package init?(of record: ObjectRecord) {
        guard let origin = record.origin else { return nil }
        self.origin = origin
        self.isEmpty = record.versions.isEmpty
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.origin = try KeyOrigin(from: &reader)
        self.isEmpty = try reader.readBool()
    }

    package func encode(into writer: inout ByteWriter) {
        self.origin.encode(into: &writer)
        writer.write(self.isEmpty)
    }
}
