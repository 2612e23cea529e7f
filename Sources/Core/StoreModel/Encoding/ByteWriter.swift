/// Encoder of records: big-endian integers, and byte strings after their length.
///
/// Layouts are documented with each record (docs/format/). Writing cannot fail; a record that breaks a rule of its
/// decoder is never proposed (``RegisterKey/checkRecord(_:)``).
package struct ByteWriter: Sendable {
    package private(set) var bytes: [UInt8]

    package init(reserving capacity: Int = 128) {
        self.bytes = []
        self.bytes.reserveCapacity(capacity)
    }

    package mutating func write<Integer: FixedWidthInteger & UnsignedInteger>(_ value: Integer) {
        self.writeWord(UInt64(value), bytes: Integer.bitWidth / 8)
    }

    /// Appends the last bytes of an integer; not generic, so that other modules need no specialised code.
    private mutating func writeWord(_ value: UInt64, bytes count: Int) {
        precondition(count <= 8, "Integers have at most 64 bits.")
        unsafe withUnsafeBytes(of: value.bigEndian) { word in
            unsafe self.bytes.append(contentsOf: UnsafeRawBufferPointer(rebasing: word[(8 - count)...]))
        }
    }

    package mutating func write(_ flag: Bool) { self.bytes.append(flag ? 1 : 0) }

    /// Appends bytes without a length.
    package mutating func writeRaw(_ bytes: some Sequence<UInt8>) {
        self.bytes.append(contentsOf: bytes)
    }

    /// Appends a u32 length and the bytes.
    package mutating func writeBytes(_ bytes: some Collection<UInt8>) {
        self.write(UInt32(bytes.count))
        self.bytes.append(contentsOf: bytes)
    }

    /// Appends a u32 length and the UTF-8 form.
    package mutating func writeString(_ string: String) { self.writeBytes(string.utf8) }

    /// Appends a u8 flag, and the value if there is one.
    package mutating func writeOptional<Value>(_ value: Value?, _ write: (inout ByteWriter, Value) -> Void) {
        self.write(value != nil)
        if let value { write(&self, value) }
    }

    /// Appends a u8 flag, and the record if there is one.
    package mutating func writeOptional(_ record: (some BinaryRecord)?) {
        self.write(record != nil)
        record?.encode(into: &self)
    }

    /// Appends a u8 flag, and the number if there is one.
    package mutating func writeOptional(_ number: (some FixedWidthInteger & UnsignedInteger)?) {
        self.writeOptional(number) { $0.write($1) }
    }

    /// Appends a u32 count and each record.
    package mutating func writeList(_ records: some Collection<some BinaryRecord>) {
        self.writeList(records) { $1.encode(into: &$0) }
    }

    /// Appends a u32 count and each element.
    package mutating func writeList<Element>(
        _ elements: some Collection<Element>,
        _ write: (inout ByteWriter, Element) -> Void
    ) {
        self.write(UInt32(elements.count))
        let start = self.bytes.count
        for element in elements { write(&self, element) }
        assert(
            self.bytes.count - start >= elements.count,
            "Each element takes at least one byte: the reader relies on it."
        )
    }
}
