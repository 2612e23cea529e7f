/// Lower-case hexadecimal text.
///
/// Takes no generic types: other modules would call one through witness tables, for each byte.
package enum Hexadecimal {
    package static func text(_ bytes: [UInt8]) -> String {
        unsafe bytes.withUnsafeBytes { unsafe Self.text($0) }
    }

    package static func text(_ bytes: UnsafeRawBufferPointer) -> String {
        unsafe String(unsafeUninitializedCapacity: bytes.count * 2) { text in
            for index in 0..<bytes.count {
                let byte = unsafe bytes[index]
                unsafe text[2 * index] = Self.digit(byte >> 4)
                unsafe text[2 * index + 1] = Self.digit(byte & 15)
            }
            return bytes.count * 2
        }
    }

    /// 16 digits.
    package static func text(_ value: UInt64) -> String {
        unsafe withUnsafeBytes(of: value.bigEndian) { unsafe Self.text($0) }
    }

    /// 32 digits, of a number of 128 bits.
    package static func text(high: UInt64, low: UInt64) -> String {
        unsafe withUnsafeBytes(of: (high.bigEndian, low.bigEndian)) { unsafe Self.text($0) }
    }

    /// Appends the digits of `bytes`.
    package static func write(_ bytes: [UInt8], into text: inout [UInt8]) {
        for byte in bytes {
            text.append(Self.digit(byte >> 4))
            text.append(Self.digit(byte & 15))
        }
    }

    /// - Returns: `nil` unless `text` is an even number of hexadecimal digits, of either case.
    package static func bytes(_ text: String) -> [UInt8]? { Self.bytes(text[...]) }

    /// - Returns: `nil` unless `text` is an even number of hexadecimal digits, of either case.
    package static func bytes(_ text: Substring) -> [UInt8]? {
        var text = text
        let bytes = text.withUTF8 { unsafe Self.bytes($0) }
        assert(bytes.map { Self.text($0) == text.lowercased() } ?? true, "Decoding reverses encoding.")
        return bytes
    }

    /// Decodes hexadecimal digits given as UTF-8; nil if one is invalid or their number is odd.
    package static func bytes(_ digits: UnsafeBufferPointer<UInt8>) -> [UInt8]? {
        guard digits.count.isMultiple(of: 2) else { return nil }
        var bytes: [UInt8] = []
        bytes.reserveCapacity(digits.count / 2)
        for index in stride(from: 0, to: digits.count, by: 2) {
            guard let high = unsafe Self.value(of: digits[index]), let low = unsafe Self.value(of: digits[index + 1])
            else { return nil }
            bytes.append(high << 4 | low)
        }
        return bytes
    }

    /// The digit of a number up to 15.
    private static func digit(_ value: UInt8) -> UInt8 {
        value < 10 ? UInt8(ascii: "0") + value : UInt8(ascii: "a") - 10 + value
    }

    private static func value(of digit: UInt8) -> UInt8? {
        switch digit {
        case 0x30...0x39: digit - 0x30
        case 0x41...0x46: digit - 0x41 + 10
        case 0x61...0x66: digit - 0x61 + 10
        default: nil
        }
    }
}
