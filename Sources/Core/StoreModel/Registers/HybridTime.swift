/// A timestamp from a hybrid logical clock: microseconds since 1970 in UTC.
///
/// It dates and orders what clients see; it never decides which write wins.
package struct HybridTime: Hashable, Comparable, Sendable, BinaryRecord {
    package let microseconds: UInt64

    package init(microseconds: UInt64) { self.microseconds = microseconds }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.microseconds = try reader.read()
    }

    package func encode(into writer: inout ByteWriter) { writer.write(self.microseconds) }

    package static func < (left: Self, right: Self) -> Bool {
        left.microseconds < right.microseconds
    }

    package var milliseconds: UInt64 { self.microseconds / 1_000 }

    /// Whole seconds since 1970, as S3 shows times.
    package var seconds: UInt64 { self.microseconds / 1_000_000 }

    /// One microsecond later; the last time has no later one.
    package var next: HybridTime { HybridTime(microseconds: min(self.microseconds, .max - 1) + 1) }
}
