/// A set of sequence numbers, as ranges.
///
///     u32 count, each: first u64 | last u64
package struct SequenceSet: Hashable, Sendable, BinaryRecord {
    /// Higher numbers are refused, so that none can overflow.
    package static let highest: UInt64 = 1 << 62

    /// Ascending; none overlaps or touches another.
    package private(set) var ranges: [ClosedRange<UInt64>] = []

    package init() {}

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.ranges = try reader.readList(limit: Limit.masks) { reader throws(RecordError) in
            try reader.readRange()
        }
        guard self.isOrdered else { throw .invalid("order of masks") }
    }

    package func encode(into writer: inout ByteWriter) {
        assert(self.ranges.count <= Limit.masks, "Masks are bounded.")
        writer.writeList(self.ranges) { $0.write($1) }
    }

    /// Numbers in the set.
    package var count: Int { self.ranges.reduce(0) { $0 + $1.count } }

    package func contains(_ number: UInt64) -> Bool { self.overlaps(number...number) }

    package func overlaps(_ range: ClosedRange<UInt64>) -> Bool {
        self.ranges.contains { $0.overlaps(range) }
    }

    package func covers(_ range: ClosedRange<UInt64>) -> Bool {
        self.ranges.contains { $0.contains(range.lowerBound) && $0.contains(range.upperBound) }
    }

    package mutating func insert(_ number: UInt64) {
        assert(number <= Self.highest, "Sequence numbers are bounded.")
        let start = self.ranges.firstIndex { $0.upperBound + 1 >= number } ?? self.ranges.endIndex
        let touching = self.ranges[start...].prefix { $0.lowerBound <= number + 1 }
        let joined = touching.reduce(number...number) { $0.hull($1) }
        self.ranges.replaceSubrange(touching.indices, with: [joined])
        assert(self.isOrdered, "Neighbours share a range.")
        assert(self.contains(number), "The number was added.")
    }

    package mutating func remove(_ removed: ClosedRange<UInt64>) {
        guard self.overlaps(removed) else { return }
        self.ranges = self.ranges.flatMap { range -> [ClosedRange<UInt64>] in
            guard range.overlaps(removed) else { return [range] }
            var rest: [ClosedRange<UInt64>] = []
            if range.lowerBound < removed.lowerBound {
                rest.append(range.lowerBound...removed.lowerBound - 1)
            }
            if range.upperBound > removed.upperBound {
                rest.append(removed.upperBound + 1...range.upperBound)
            }
            return rest
        }
        assert(self.isOrdered, "Ranges keep their order.")
        assert(!self.overlaps(removed), "The numbers were removed.")
    }

    package mutating func subtract(_ other: SequenceSet) {
        for range in other.ranges { self.remove(range) }
    }

    private var isOrdered: Bool {
        zip(self.ranges, self.ranges.dropFirst()).allSatisfy { $0.upperBound + 1 < $1.lowerBound }
    }
}

extension ClosedRange<UInt64> {
    /// The smallest range that contains both.
    func hull(_ other: Self) -> Self {
        Swift.min(self.lowerBound, other.lowerBound)...Swift.max(self.upperBound, other.upperBound)
    }
}

extension ByteReader {
    /// Reads a u64 of at most ``SequenceSet/highest``.
    mutating func readBounded() throws(RecordError) -> UInt64 {
        let number: UInt64 = try self.read()
        guard number <= SequenceSet.highest else { throw .invalid("number above 2^62") }
        return number
    }

    mutating func readRange() throws(RecordError) -> ClosedRange<UInt64> {
        let first = try self.readBounded()
        let last = try self.readBounded()
        guard first <= last else { throw .invalid("range") }
        return first...last
    }
}

extension ByteWriter {
    mutating func write(_ range: ClosedRange<UInt64>) {
        assert(range.upperBound <= SequenceSet.highest, "The range can be decoded.")
        self.write(range.lowerBound)
        self.write(range.upperBound)
    }
}
