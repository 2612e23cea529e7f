/// A host name in lower case, without a port: labels of letters, digits and hyphens, with dots between them.
///
/// Source: RFC 1123, section 2.1.
package struct DomainName: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The longest name, in bytes.
    package static let bytesMax = 253

    package let text: String

    /// Converts the name to lower case, and drops a final dot; nil if it is not a host name.
    package init?(_ text: String) {
        guard text.utf8.count <= Self.bytesMax + 1 else { return nil }
        var bytes = text.utf8.map { (0x41...0x5A).contains($0) ? $0 + 0x20 : $0 }
        if bytes.last == 0x2E { bytes.removeLast() }
        let labels = bytes.split(separator: 0x2E, omittingEmptySubsequences: false)
        guard bytes.count <= Self.bytesMax, labels.allSatisfy(Self.isLabel) else { return nil }
        self.text = String(decoding: bytes, as: UTF8.self)
    }

    private static func isLabel(_ bytes: ArraySlice<UInt8>) -> Bool {
        (1...63).contains(bytes.count) && bytes.first != 0x2D && bytes.last != 0x2D
            && bytes.allSatisfy { (0x61...0x7A).contains($0) || (0x30...0x39).contains($0) || $0 == 0x2D }
    }

    package static func < (left: Self, right: Self) -> Bool {
        left.text.utf8.lexicographicallyPrecedes(right.text.utf8)
    }

    package var description: String { self.text }
}

/// A domain that an administrator has given to the web site of one bucket.
///
///     domain text | bucket name text | bucket id u64
///
/// The id keeps a later bucket of the same name from inheriting the domain. Source: docs/protocol/websites.md.
package struct SiteDomain: Hashable, Sendable, BinaryRecord {
    /// The most domains of a cluster.
    package static let countMax = 1_000

    package let name: DomainName
    package let bucket: BucketName
    package let bucketID: BucketID

    package init(_ name: DomainName, bucket: BucketName, bucketID: BucketID) {
        self.name = name
        self.bucket = bucket
        self.bucketID = bucketID
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let text = try reader.readString(limit: DomainName.bytesMax)
        guard let name = DomainName(text), name.text == text else { throw .invalid("domain") }
        self.name = name
        self.bucket = try BucketName(from: &reader)
        self.bucketID = try BucketID(from: &reader)
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeString(self.name.text)
        self.bucket.encode(into: &writer)
        self.bucketID.encode(into: &writer)
    }
}
