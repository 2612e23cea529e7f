import StoreModel

/// A slice of the UTF-8 bytes of a string, for parsers that run for every request.
///
/// Unlike a `Substring` it has no reference count, and compares bytes instead of characters. Valid only within
/// ``Swift/String/withBytes(_:)``: never store or return one.
@safe
struct TextSlice {
    fileprivate var bytes: UnsafeBufferPointer<UInt8>

    fileprivate init(_ bytes: UnsafeBufferPointer<UInt8>) { unsafe self.bytes = bytes }

    var count: Int { unsafe self.bytes.count }
    var isEmpty: Bool { self.count == 0 }

    /// A copy, which may outlive the slice.
    var string: String { unsafe String(decoding: self.bytes, as: UTF8.self) }

    /// Whether it has only ASCII characters, and no capital letter.
    var isLowerCaseASCII: Bool { !self.contains { (0x41...0x5A).contains($0) || $0 > 0x7F } }

    /// A copy with ASCII letters in lower case.
    fileprivate var lowercasedASCII: String {
        unsafe String(unsafeUninitializedCapacity: self.count) { text in
            for index in 0..<self.count {
                let byte = self[index]
                unsafe text[index] = (0x41...0x5A).contains(byte) ? byte + 0x20 : byte
            }
            return self.count
        }
    }

    subscript(index: Int) -> UInt8 {
        precondition(index >= 0 && index < self.count)
        return unsafe self.bytes[index]
    }

    subscript(range: Range<Int>) -> TextSlice {
        precondition(range.lowerBound >= 0 && range.upperBound <= self.count)
        return unsafe TextSlice(UnsafeBufferPointer(rebasing: self.bytes[range]))
    }

    func firstIndex(where isWanted: (UInt8) -> Bool) -> Int? {
        (0..<self.count).first { isWanted(self[$0]) }
    }

    func lastIndex(where isWanted: (UInt8) -> Bool) -> Int? {
        (0..<self.count).last { isWanted(self[$0]) }
    }

    func hasSuffix(_ other: TextSlice) -> Bool {
        let start = self.count - other.count
        return start >= 0 && (0..<other.count).allSatisfy { self[start + $0] == other[$0] }
    }

    func contains(where isWanted: (UInt8) -> Bool) -> Bool {
        self.firstIndex(where: isWanted) != nil
    }

    func equals(_ literal: StaticString) -> Bool {
        self.count == literal.utf8CodeUnitCount
            && (0..<self.count).allSatisfy { unsafe self[$0] == literal.utf8Start[$0] }
    }

    func equals(_ other: TextSlice) -> Bool { self.count == other.count && self.hasSuffix(other) }

    /// Whether it is before another text in the order of bytes.
    func precedes(_ other: TextSlice) -> Bool {
        unsafe self.bytes.lexicographicallyPrecedes(other.bytes)
    }

    /// The bytes that the text has as hexadecimal digits; nil if it is anything else.
    var hexadecimalBytes: [UInt8]? { unsafe Hexadecimal.bytes(self.bytes) }

    /// Without leading and trailing spaces.
    var trimmed: TextSlice {
        var end = self.count
        while end > 0, self[end - 1] == 0x20 { end -= 1 }
        return self[(self.firstIndex { $0 != 0x20 } ?? end)..<end]
    }

    /// Removes the text before the first `separator`, and the separator; all text if there is none.
    mutating func removePrefix(before separator: Unicode.Scalar) -> TextSlice {
        let separator = UInt8(ascii: separator)
        let end = self.firstIndex { $0 == separator } ?? self.count
        let prefix = self[0..<end]
        self = self[min(end + 1, self.count)..<self.count]
        return prefix
    }

    /// Like ``removePrefix(before:)``, without empty parts; nil at the end.
    mutating func removeField(before separator: Unicode.Scalar) -> TextSlice? {
        while !self.isEmpty {
            let field = self.removePrefix(before: separator)
            if !field.isEmpty { return field }
        }
        return nil
    }
}

extension String {
    /// Calls `body` with the bytes of the string.
    @inline(__always)
    func withBytes<Value>(_ body: (TextSlice) -> Value) -> Value {
        let value = unsafe self.utf8.withContiguousStorageIfAvailable { body(unsafe TextSlice($0)) }
        if let value { return value }
        var copy = self
        return copy.withUTF8 { body(unsafe TextSlice($0)) }
    }

    /// Equals `lowercased()`, but avoids its Unicode table lookups if the string is ASCII.
    package var inLowerCase: String {
        if self.isLowerCaseASCII { return self }
        return self.withBytes { text in
            text.contains { $0 > 0x7F } ? self.lowercased() : text.lowercasedASCII
        }
    }

    var isLowerCaseASCII: Bool { self.withBytes { $0.isLowerCaseASCII } }

    /// Whether a byte is below 0x20, or is 0x7F.
    package var hasControlCharacters: Bool {
        self.withBytes { $0.contains { $0 < 0x20 || $0 == 0x7F } }
    }
}

extension [UInt8] {
    mutating func append(text: TextSlice) { unsafe self.append(contentsOf: text.bytes) }
}
