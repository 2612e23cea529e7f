/// Appending text at once; `+= text.utf8` creates and releases an iterator each time.
extension [UInt8] {
    package mutating func append(text: String) {
        let isDone: Void? = unsafe text.utf8.withContiguousStorageIfAvailable {
            unsafe self.append(contentsOf: $0)
        }
        guard isDone == nil else { return }
        var copy = text
        copy.withUTF8 { unsafe self.append(contentsOf: $0) }
    }

    package mutating func append(literal: StaticString) {
        unsafe self.append(contentsOf: UnsafeBufferPointer(start: literal.utf8Start, count: literal.utf8CodeUnitCount))
    }

    /// Appends decimal digits.
    package mutating func append(number: UInt64) {
        if number >= 10 { self.append(number: number / 10) }
        self.append(0x30 + UInt8(number % 10))
    }
}
