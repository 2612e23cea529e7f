package import StoreModel

/// Digest of a set of rows, for anti-entropy: the exclusive or of a 128-bit hash of each row's key and accepted ballot.
///
/// Adding and removing a row is the same operation, in any order, so each change updates the digest. Equal sets have
/// equal digests; different sets have different ones, except with a probability of 2⁻¹²⁸. Not a cryptographic proof: it
/// only selects the ranges that are compared row by row.
/// Source: docs/protocol/registers.md, "Anti-entropy".
package struct RowDigest: Hashable, Sendable, BinaryRecord {
    package static let none = RowDigest(high: 0, low: 0)
    package static let byteCount = 16
    /// Ranges of a partition that have a digest each.
    package static let ranges = 1_024

    package let high: UInt64
    package let low: UInt64

    private init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }

    /// The digest of one row; ``none`` if nothing was accepted.
    package init(of row: [UInt8], accepted: Ballot) {
        guard accepted != .zero else {
            self = .none
            return
        }
        let ballot = accepted.encoded
        func half(_ number: UInt8) -> UInt64 {
            var hash = StableHash()
            hash.combine(byte: number)
            hash.combine(row)
            hash.combine(ballot)
            return hash.value
        }
        self.init(high: half(1), low: half(2))
        assert(self != .none, "A row changes the digest.")
    }

    /// The range of its partition that a row belongs to.
    package static func range(of row: [UInt8]) -> Int {
        var hash = StableHash()
        hash.combine(row)
        // The highest bits select the partition of an object.
        return Int(hash.value % UInt64(Self.ranges))
    }

    /// Adds a row that is not in the set, and removes one that is.
    package mutating func toggle(_ other: RowDigest) {
        let before = self
        self = RowDigest(high: self.high ^ other.high, low: self.low ^ other.low)
        assert(self.high ^ other.high == before.high, "Toggling twice restores the digest.")
        assert(self.low ^ other.low == before.low, "Toggling twice restores the digest.")
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.high = try reader.read()
        self.low = try reader.read()
    }

    package func encode(into writer: inout ByteWriter) {
        let end = writer.bytes.count + Self.byteCount
        writer.write(self.high)
        writer.write(self.low)
        assert(writer.bytes.count == end, "A digest has a fixed length.")
    }
}
