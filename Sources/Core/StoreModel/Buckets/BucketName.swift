/// A bucket name that is valid in S3.
package struct BucketName: Hashable, Comparable, Sendable, BinaryRecord, CustomStringConvertible {
    package let text: String

    /// Validates the name.
    ///
    /// 3 to 63 of `a-z 0-9 . -`, a letter or digit at both ends, no `..`, and not an IPv4 address. Source: S3, "General
    /// purpose bucket naming rules".
    package init?(_ text: String) {
        let bytes = text.utf8
        func isAlphanumeric(_ byte: UInt8) -> Bool {
            (0x61...0x7A).contains(byte) || (0x30...0x39).contains(byte)
        }
        guard (3...Limit.bucketNameBytes).contains(bytes.count), let first = bytes.first, let last = bytes.last,
            isAlphanumeric(first), isAlphanumeric(last),
            bytes.allSatisfy({ isAlphanumeric($0) || $0 == 0x2E || $0 == 0x2D }),
            !bytes.contains(0x2E) || Self.hasValidDots(text)
        else { return nil }
        self.text = text
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        guard let name = Self(try reader.readString(limit: Limit.bucketNameBytes)) else {
            throw .invalid("bucket name")
        }
        self = name
    }

    /// Whether a dash stands beside a dot, as in no host name; only old buckets have such names.
    package var hasDashBesideDot: Bool {
        zip(self.text, self.text.dropFirst()).contains { $0 == ("-", ".") || $0 == (".", "-") }
    }

    /// Whether no label between the dots is empty, and the labels are not an IPv4 address.
    private static func hasValidDots(_ text: String) -> Bool {
        let labels = text.utf8.split(separator: 0x2E, omittingEmptySubsequences: false)
        let isAddress = labels.count == 4 && labels.allSatisfy { UInt8(Substring($0)) != nil }
        return !isAddress && !labels.contains(where: \.isEmpty)
    }

    package func encode(into writer: inout ByteWriter) { writer.writeString(self.text) }

    package static func < (left: Self, right: Self) -> Bool {
        left.text.utf8.lexicographicallyPrecedes(right.text.utf8)
    }

    package var description: String { self.text }
}
