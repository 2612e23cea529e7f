/// The version id of the S3 API.
package enum VersionName: Hashable, Sendable, CustomStringConvertible {
    /// The version created while versioning was not enabled, if there is one.
    case null
    case id(VersionID)

    /// Parses `null` or 32 hexadecimal digits in lower case; nil for anything else.
    package init?(_ text: String) {
        if text == "null" {
            self = .null
            return
        }
        let digits = text.utf8
        guard digits.count == 32, digits.allSatisfy({ (0x30...0x39).contains($0) || (0x61...0x66).contains($0) }),
            let high = UInt64(text.prefix(16), radix: 16), let low = UInt64(text.dropFirst(16), radix: 16)
        else { return nil }
        self = .id(VersionID(high: high, low: low))
        assert(self.description == text, "Decoding reverses encoding.")
    }

    package var description: String {
        switch self {
        case .null: "null"
        case .id(let id): id.description
        }
    }
}

extension Version {
    package var name: VersionName { self.isNull ? .null : .id(self.id) }
}

extension ObjectRecord {
    /// The version with this id, unless it is archived; it may be a delete marker.
    package subscript(name: VersionName) -> Version? {
        self.versions.first { $0.name == name }
    }
}

/// The versions of one key in a listing, without their content.
///
///     u32 count, each | u8 = 1, if the key has archive pages
package struct VersionList: Hashable, Sendable, BinaryRecord {
    /// Newest first, with delete markers, never empty.
    package let versions: [Version]
    /// Whether further versions are in archive pages.
    package let hasArchive: Bool

    /// - Returns: nil if there is none.
    package init?(_ record: ObjectRecord) {
        guard !record.versions.isEmpty else { return nil }
        self.versions = record.versions.map(\.asListed)
        self.hasArchive = record.archive != nil
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.versions = try reader.readList(limit: Limit.versions)
        guard !self.versions.isEmpty else { throw .invalid("empty list of versions") }
        self.hasArchive = reader.left > 0
        if self.hasArchive, try !reader.readBool() { throw .trailingBytes(1) }
    }

    package func encode(into writer: inout ByteWriter) {
        assert(self.versions.count <= Limit.versions, "Versions are bounded.")
        writer.writeList(self.versions)
        if self.hasArchive { writer.write(true) }
    }
}

extension Version {
    /// Short enough for 1,000 versions in one message.
    fileprivate var asListed: Version {
        var version = self.withoutContent
        version.metadata = ObjectMetadata()
        version.parts = []
        version.encryption?.key.label = KeyLabel()
        version.sequence = 0
        return version
    }
}
