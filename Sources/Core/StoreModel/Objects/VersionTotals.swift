/// Number and bytes of the versions of a key, without delete markers.
///
///     count u64 | bytes u64
package struct VersionTotals: Hashable, Sendable, BinaryRecord {
    package private(set) var count: UInt64 = 0
    package private(set) var bytes: UInt64 = 0

    package init(of versions: [Version] = []) {
        for version in versions { self.add(version) }
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.count = try reader.read()
        self.bytes = try reader.read()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.count)
        writer.write(self.bytes)
    }

    package mutating func add(_ version: Version) {
        guard !version.isMarker else { return }
        self.count &+= 1
        self.bytes &+= version.size
    }

    package mutating func remove(_ version: Version) {
        guard !version.isMarker else { return }
        self.count &-= 1
        self.bytes &-= version.size
    }
}
