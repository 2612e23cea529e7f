/// A data format whose files are named by absolute paths, or by a catalog outside the bucket.
///
/// A copy of such data still points at the original, so a clean-up in the copy deletes the original's files. Source:
/// docs/reference/tables.md.
package enum PathBoundFormat: UInt8, CaseIterable, Hashable, Sendable, BinaryRecord {
    case iceberg = 1
    case duckLake = 2
    case tileDBGroup = 3
    case juiceFS = 4

    /// The format that a key looks like; nil for all other keys.
    package init?(of key: ObjectKey) {
        let path = key.bytes.split(separator: UInt8(ascii: "/"))
        guard let file = path.last else { return nil }
        let found = Self.patterns.first { _, folder, start, end in
            file.starts(with: start.utf8) && file.suffix(end.utf8.count).elementsEqual(end.utf8)
                && (folder.isEmpty || path.dropLast().last?.elementsEqual(folder.utf8) == true)
        }
        guard let found else { return nil }
        self = found.format
    }

    /// The folder of a typical file, and both ends of its name; an empty text matches all.
    private static let patterns: [(format: Self, folder: String, start: String, end: String)] = [
        (.iceberg, "", "", ".metadata.json"),
        (.iceberg, "", "", ".metadata.json.gz"),
        (.duckLake, "", "ducklake-", ".parquet"),
        (.tileDBGroup, "", "__tiledb_group.tdb", ""),
        (.tileDBGroup, "__group", "__", ""),
        (.juiceFS, "", "juicefs_uuid", ""),
        (.juiceFS, "meta", "dump-", ".json.gz"),
    ]

    private var subject: String {
        switch self {
        case .iceberg: "an Iceberg table, which has absolute paths and a catalog"
        case .duckLake: "a DuckLake, whose catalog has the paths"
        case .tileDBGroup: "a TileDB group, whose members may have absolute paths"
        case .juiceFS: "a JuiceFS volume, whose database names the bucket"
        }
    }

    /// What a user has to know about this operation on such keys; nil if it is harmless.
    package func warning(about operation: JobDefinition.Operation) -> String? {
        let effect: String
        switch operation {
        case .delete, .import: return nil
        case .copy, .fork:
            effect = "The copy still points at the original: a clean-up in it deletes the" + " original's files."
        case .move:
            effect =
                "It still points at the old place: it cannot be read after a move, and a clean-up"
                + " deletes files there."
        case .rollback:
            effect = "What lies outside these keys is not rolled back, and may then name deleted files."
        }
        return "Some keys look like \(self.subject). \(effect) See docs/reference/tables.md."
    }
}

extension [PathBoundFormat] {
    /// Adds the formats that the keys look like, each once.
    package mutating func add(of keys: some Sequence<ObjectKey>) {
        for key in keys {
            if let format = PathBoundFormat(of: key), !self.contains(format) { self.append(format) }
        }
    }
}
