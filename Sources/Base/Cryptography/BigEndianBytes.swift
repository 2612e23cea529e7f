extension FixedWidthInteger {
    /// The bytes of the number, the highest first: the form in which checksums are written.
    package var bigEndianBytes: [UInt8] {
        stride(from: Self.bitWidth - 8, through: 0, by: -8).map { UInt8(truncatingIfNeeded: self >> $0) }
    }
}
