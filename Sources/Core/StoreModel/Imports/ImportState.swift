/// Says who has changed a key while its bucket moves in from another store.
///
///     0 | writes u32, or 1 (local)
///
/// A record that has an import state is no tombstone, even without versions: that is how a deletion is remembered.
/// Source: docs/protocol/imports.md.
package enum ImportState: Hashable, Sendable, BinaryRecord {
    /// Only the import has changed the key, and has done so this many times.
    case imported(writes: UInt32)
    /// A client has changed or deleted the key, so the import never writes it again.
    case local

    /// The import state of a key that nothing has changed.
    package static let untouched = ImportState.imported(writes: 0)

    package init(from reader: inout ByteReader) throws(RecordError) {
        self = try reader.readBool() ? .local : .imported(writes: try reader.read())
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self == .local)
        if case .imported(let writes) = self { writer.write(writes) }
    }

    /// The import state after one more write of the import.
    package var next: ImportState {
        if case .imported(let writes) = self { .imported(writes: writes &+ 1) } else { .local }
    }
}

extension ObjectRecord {
    /// The import state during an import; a version without one is a client's write from before the import.
    package var effectiveImportState: ImportState {
        self.importState ?? (self.versions.isEmpty ? .untouched : .local)
    }

    /// Whether the import has written the key, and no client has.
    package var isAsImported: Bool { ![.untouched, .local].contains(self.effectiveImportState) }

    /// What a list of a live import gets: the current version without its content, no bytes for a deleted key, and nil
    /// if the source answers for the key.
    package var listedDuringImport: [UInt8]? {
        self.effectiveImportState == .untouched ? nil : self.current?.withoutContent.encoded ?? []
    }
}

extension VersionID {
    /// No stored version has this id; it stands for an object that only an import's source has.
    package static let unstored = VersionID(high: 0, low: 0)
}

/// What a scan reports of a record that has an import state.
///
///     import state | has no versions u8
package struct ListedImportState: Hashable, Sendable, BinaryRecord {
    package let importState: ImportState
    package let isEmpty: Bool

    /// Nil if the record has no import state.
    package init?(of record: ObjectRecord) {
        guard let importState = record.importState else { return nil }
        self.importState = importState
        self.isEmpty = record.versions.isEmpty
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.importState = try ImportState(from: &reader)
        self.isEmpty = try reader.readBool()
    }

    package func encode(into writer: inout ByteWriter) {
        self.importState.encode(into: &writer)
        writer.write(self.isEmpty)
    }
}
