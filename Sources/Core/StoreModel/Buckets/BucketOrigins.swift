/// The names under which the objects of a bucket were known before, so that the denials of users follow them.
///
///     version u8 = 1 | sources of forks: list of text | name at the source of an import: text?
///
/// Source: docs/reference/snapshots.md, "Forks".
package struct BucketOrigins: Hashable, Sendable, BinaryRecord {
    /// The most sources that a chain of forks remembers: the first one, and the latest ones.
    package static let sourcesMax = 32

    /// The buckets of which this one is a fork, directly or through other forks, oldest first.
    package private(set) var sources: [String] = []
    /// The name in the other store, if an import has given the bucket another one.
    package var imported: String?

    package init() {}

    /// The origins of a fork of the bucket that has these origins and this name.
    package func forking(_ source: BucketName) -> Self {
        var origins = self
        if !self.sources.contains(source.text) { origins.sources.append(source.text) }
        if origins.sources.count > Self.sourcesMax { origins.sources.remove(at: 1) }
        return origins
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let version: UInt8 = try reader.read()
        guard version == 1 else { throw .unsupportedVersion(version) }
        self.sources = try reader.readTexts()
        guard self.sources.count <= Self.sourcesMax else { throw .invalid("number of origins") }
        self.imported = try reader.readOptional { reader throws(RecordError) in try reader.readText() }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(UInt8(1))
        writer.writeTexts(self.sources)
        writer.writeOptional(self.imported) { $0.writeString($1) }
    }
}

extension BucketSettings {
    /// Empty unless the bucket is a fork, or was imported under another name; needs ``ClusterFormat/fourth``.
    package var origins: BucketOrigins {
        get { self[.origins].flatMap { try? BucketOrigins(decoding: $0) } ?? BucketOrigins() }
        set { self[.origins] = newValue == BucketOrigins() ? nil : newValue.encoded }
    }
}
