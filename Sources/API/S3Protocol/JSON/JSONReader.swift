/// Strict JSON parser that reports repeated names.
///
/// If an object has a name twice, `JSONDecoder` silently keeps one of the values: of two `Effect` elements the wrong
/// one could count. Source: RFC 8259.
package struct JSONReader {
    /// Position of a syntax error, and what is valid there.
    package struct SyntaxError: Error, Hashable {
        package let offset: Int
        /// From 1.
        package let line: Int
        package let expected: String
    }

    /// Deepest nesting of lists and objects; a policy has 6 levels.
    static let depthMax = 16

    private let bytes: [UInt8]
    private var offset = 0
    private var depth = 0

    private init(_ bytes: [UInt8]) { self.bytes = bytes }

    package static func value(of bytes: [UInt8]) throws(SyntaxError) -> JSONValue {
        var reader = JSONReader(bytes)
        let value = try reader.value()
        guard reader.next() == nil else { throw reader.error("the end of the document") }
        return value
    }

    private func error(_ expected: String) -> SyntaxError {
        let line = 1 + self.bytes.prefix(self.offset).count { $0 == UInt8(ascii: "\n") }
        return SyntaxError(offset: self.offset, line: line, expected: expected)
    }

    /// The next byte that is not whitespace, without consuming it.
    private mutating func next() -> UInt8? {
        while self.offset < self.bytes.count {
            switch self.bytes[self.offset] {
            case 0x20, 0x09, 0x0A, 0x0D: self.offset += 1
            default: return self.bytes[self.offset]
            }
        }
        return nil
    }

    /// Consumes the next byte if it is this one.
    private mutating func skip(_ character: Unicode.Scalar) -> Bool {
        guard self.next() == UInt8(ascii: character) else { return false }
        self.offset += 1
        return true
    }

    private mutating func value() throws(SyntaxError) -> JSONValue {
        switch self.next() {
        case UInt8(ascii: "{"): return try self.object()
        case UInt8(ascii: "["):
            var list: [JSONValue] = []
            try self.items(until: "]") { (reader) throws(SyntaxError) in
                list.append(try reader.value())
            }
            return .list(list)
        case UInt8(ascii: "\""): return .text(try self.string())
        default: return try self.word()
        }
    }

    private mutating func object() throws(SyntaxError) -> JSONValue {
        var members: [String: JSONValue] = [:]
        try self.items(until: "}") { (reader) throws(SyntaxError) in
            guard reader.next() == UInt8(ascii: "\"") else { throw reader.error("a name") }
            let name = try reader.string()
            guard reader.skip(":") else { throw reader.error("\":\"") }
            let value = try reader.value()
            members[name] = members[name] == nil ? value : .repeated
        }
        return .object(members)
    }

    private mutating func items(
        until end: Unicode.Scalar,
        _ read: (inout JSONReader) throws(SyntaxError) -> Void
    ) throws(SyntaxError) {
        guard self.depth < Self.depthMax else {
            throw self.error("at most \(Self.depthMax) levels")
        }
        self.depth += 1
        self.offset += 1
        if !self.skip(end) {
            repeat { try read(&self) } while self.skip(",")
            guard self.skip(end) else { throw self.error("\",\" or \"\(end)\"") }
        }
        self.depth -= 1
    }

    // MARK: Words and numbers

    private mutating func word() throws(SyntaxError) -> JSONValue {
        let rest = self.bytes[self.offset...]
        let word = rest.prefix { byte in
            (0x30...0x39).contains(byte) || (0x61...0x7A).contains(byte) || byte == 0x45 || byte == 0x2B || byte == 0x2D
                || byte == 0x2E
        }
        let text = String(decoding: word, as: UTF8.self)
        let value: JSONValue?
        switch text {
        case "null": value = .null
        case "true": value = .flag(true)
        case "false": value = .flag(false)
        default: value = Self.number(text)
        }
        guard let value else { throw self.error("a value") }
        self.offset += word.count
        return value
    }

    private static func number(_ text: String) -> JSONValue? {
        var rest = text.utf8[...]
        func skip(_ characters: String) -> Bool {
            guard let byte = rest.first, characters.utf8.contains(byte) else { return false }
            rest = rest.dropFirst()
            return true
        }
        func skipDigits() -> Int {
            let count = rest.prefix { (0x30...0x39).contains($0) }.count
            rest = rest.dropFirst(count)
            return count
        }
        _ = skip("-")
        guard skip("0") || skipDigits() > 0 else { return nil }
        if skip(".") { guard skipDigits() > 0 else { return nil } }
        if skip("eE") {
            _ = skip("+-")
            guard skipDigits() > 0 else { return nil }
        }
        guard rest.isEmpty else { return nil }
        if let integer = Int64(text) { return .integer(integer) }
        return Double(text).flatMap { $0.isFinite ? .number($0) : nil }
    }

    // MARK: Strings

    /// - Precondition: the next byte is a quotation mark.
    private mutating func string() throws(SyntaxError) -> String {
        self.offset += 1
        var text: [UInt8] = []
        while self.offset < self.bytes.count {
            let byte = self.bytes[self.offset]
            switch byte {
            case UInt8(ascii: "\""):
                guard let string = String(validating: text, as: UTF8.self) else { throw self.error("UTF-8") }
                self.offset += 1
                return string
            case UInt8(ascii: "\\"): text += String(try self.escape()).utf8
            case 0..<0x20: throw self.error("an escaped control character")
            default:
                text.append(byte)
                self.offset += 1
            }
        }
        throw self.error("the end of a string")
    }

    private mutating func escape() throws(SyntaxError) -> Unicode.Scalar {
        let mark = self.offset + 1 < self.bytes.count ? self.bytes[self.offset + 1] : 0
        self.offset += 2
        switch mark {
        case UInt8(ascii: "\""), UInt8(ascii: "\\"), UInt8(ascii: "/"): return Unicode.Scalar(mark)
        case UInt8(ascii: "b"): return "\u{8}"
        case UInt8(ascii: "f"): return "\u{C}"
        case UInt8(ascii: "n"): return "\n"
        case UInt8(ascii: "r"): return "\r"
        case UInt8(ascii: "t"): return "\t"
        case UInt8(ascii: "u"): return try self.codePoint()
        default: throw self.error("a valid escape sequence")
        }
    }

    /// Four hexadecimal digits, or a surrogate pair.
    private mutating func codePoint() throws(SyntaxError) -> Unicode.Scalar {
        let first = try self.unit()
        if let scalar = Unicode.Scalar(first) { return scalar }
        guard first < 0xDC00, self.bytes[self.offset...].starts(with: "\\u".utf8) else {
            throw self.error("a surrogate pair")
        }
        self.offset += 2
        let second = try self.unit()
        guard (0xDC00..<0xE000).contains(second),
            let scalar = Unicode.Scalar(0x1_0000 + ((UInt32(first) - 0xD800) << 10) + (UInt32(second) - 0xDC00))
        else { throw self.error("a surrogate pair") }
        return scalar
    }

    private mutating func unit() throws(SyntaxError) -> UInt16 {
        let digits = String(decoding: self.bytes[self.offset...].prefix(4), as: UTF8.self)
        guard digits.utf8.count == 4, digits.allSatisfy(\.isHexDigit), let unit = UInt16(digits, radix: 16) else {
            throw self.error("four hexadecimal digits")
        }
        self.offset += 4
        return unit
    }
}
