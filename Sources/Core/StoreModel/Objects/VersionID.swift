/// The id of an object version, drawn by the operation that creates it and never reused.
///
///     milliseconds since 1970 (48 bits) | microseconds (16 bits) | 64 random bits
///
/// The time selects the archive pages that may have the version (rule V13), and is the position in a listing of a
/// version that is deleted. A job's copy has a mark instead of the random bits (docs/protocol/jobs.md).
package struct VersionID: Hashable, Sendable, BinaryRecord, CustomStringConvertible {
    package let high: UInt64
    package let low: UInt64

    package init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }

    package init(at time: HybridTime, random: UInt64) {
        self.init(high: time.milliseconds << 16 | time.microseconds % 1_000, low: random)
    }

    /// The last 64 bits of the ids under which rollbacks restore this version.
    package var restoredMark: UInt64 { self.high &+ self.low }

    /// When the id was drawn, in milliseconds since 1970.
    package var milliseconds: UInt64 { self.high >> 16 }

    /// When the id was drawn; release 0.2.0 has left the microseconds out.
    package var time: HybridTime {
        HybridTime(microseconds: self.milliseconds * 1_000 + min(999, self.high & 0xFFFF))
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.high = try reader.read()
        self.low = try reader.read()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.high)
        writer.write(self.low)
    }

    package var description: String { Hexadecimal.text(high: self.high, low: self.low) }
}
