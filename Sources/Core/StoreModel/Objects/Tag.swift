/// A tag of an object or a bucket.
///
///     key text | value text
///
/// Source: S3, "Categorizing your storage using tags": keys of 1 to 128 characters, values of up to 256, distinct keys;
/// at most four bytes a character.
package struct Tag: Hashable, Sendable, BinaryRecord {
    /// Longest key, in characters.
    package static let keyCharacters = 128
    /// Longest value, in characters.
    package static let valueCharacters = 256

    private let exactKey: ExactText
    private let exactValue: ExactText

    package var key: String { self.exactKey.text }
    package var value: String { self.exactValue.text }

    package init(key: String, value: String) {
        self.exactKey = ExactText(key)
        self.exactValue = ExactText(value)
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.exactKey = ExactText(try reader.readString(limit: 4 * Self.keyCharacters))
        self.exactValue = ExactText(try reader.readString(limit: 4 * Self.valueCharacters))
    }

    package func encode(into writer: inout ByteWriter) {
        assert(self.key.utf8.count <= 4 * Self.keyCharacters, "The key of a tag is bounded.")
        assert(self.value.utf8.count <= 4 * Self.valueCharacters, "The value of a tag is bounded.")
        writer.writeString(self.key)
        writer.writeString(self.value)
    }
}
