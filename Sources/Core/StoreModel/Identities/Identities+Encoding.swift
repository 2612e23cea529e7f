extension Dictionary where Key == String {
    /// The entries in the order of the bytes of their names, which is the same in every process.
    package var sortedByName: [Element] { self.sorted { ExactText($0.key) < ExactText($1.key) } }
}

/// The fields of ``Identities``, which only the size of the whole record bounds.
extension ByteReader {
    mutating func readText() throws(RecordError) -> String {
        try self.readString(limit: Limit.identityBytes)
    }

    mutating func readTexts() throws(RecordError) -> [String] {
        try self.readList(limit: Limit.identityBytes) { reader throws(RecordError) in
            try reader.readText()
        }
    }

    mutating func readTable<Value: BinaryRecord>() throws(RecordError) -> [String: Value] {
        let entries = try self.readList(limit: Limit.identityBytes) { reader throws(RecordError) in
            (try reader.readString(limit: Limit.userNameBytes), try Value(from: &reader))
        }
        let table = Dictionary(entries) { first, _ in first }
        guard table.sortedByName.map(\.key) == entries.map(\.0) else {
            throw .invalid("order of identities")
        }
        return table
    }
}

extension ByteWriter {
    mutating func writeTexts(_ texts: [String]) { self.writeList(texts) { $0.writeString($1) } }

    mutating func writeTable(_ table: [String: some BinaryRecord]) {
        self.writeList(table.sortedByName) { writer, entry in
            writer.writeString(entry.key)
            entry.value.encode(into: &writer)
        }
    }
}
