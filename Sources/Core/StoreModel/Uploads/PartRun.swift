/// Consecutive parts of equal size in an object.
///
///     size u64 | count u16
package struct PartRun: Hashable, Sendable, BinaryRecord {
    /// Bytes of each part.
    package let size: UInt64
    /// 1 to ``Limit/parts``.
    package let count: UInt16

    package init(size: UInt64, count: UInt16) {
        assert((1...UInt16(Limit.parts)).contains(count), "The number of parts in a run is bounded.")
        self.size = size
        self.count = count
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.size = try reader.read()
        self.count = try reader.read()
        guard (1...UInt16(Limit.parts)).contains(self.count) else {
            throw .invalid("count of parts")
        }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.size)
        writer.write(self.count)
    }
}

extension [PartRun] {
    /// The runs of parts with these sizes, in bytes and in order.
    ///
    /// Empty if there are more than ``Limit/partSizes``: such a version stores no part sizes. Nearly all clients upload
    /// parts of one size and a shorter last one.
    package init(sizes: [UInt64]) {
        self = []
        for size in sizes {
            if let last = self.last, last.size == size, last.count < UInt16(Limit.parts) {
                self[self.count - 1] = PartRun(size: size, count: last.count + 1)
            } else {
                self.append(PartRun(size: size, count: 1))
            }
        }
        assert(self.parts == sizes.count, "Each part is in a run.")
        if self.count > Limit.partSizes { self = [] }
    }

    /// Number of parts.
    package var parts: Int { self.reduce(0) { $0 + Int($1.count) } }

    /// Bytes of all parts together; nil on overflow.
    package var bytes: UInt64? {
        var bytes: UInt64 = 0
        for run in self {
            let (product, tooLong) = run.size.multipliedReportingOverflow(by: UInt64(run.count))
            let (sum, tooMany) = bytes.addingReportingOverflow(product)
            if tooLong || tooMany { return nil }
            bytes = sum
        }
        return bytes
    }

    /// The byte range of a part in the object, by its position from 1; nil if there is none.
    package func range(of place: Int) -> Range<UInt64>? {
        var start: UInt64 = 0
        var before = 0
        for run in self {
            if place > before, place <= before + Int(run.count) {
                start += run.size * UInt64(place - before - 1)
                assert(start + run.size <= self.bytes ?? 0, "A part ends within its object.")
                return start..<start + run.size
            }
            start += run.size * UInt64(run.count)
            before += Int(run.count)
        }
        return nil
    }
}
