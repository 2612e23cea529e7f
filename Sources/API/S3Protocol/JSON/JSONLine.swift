import StoreModel

/// A line of JSON with one flat object, written as bytes: each request has one in the log.
package struct JSONLine: Sendable {
    /// Initial capacity, sufficient for most lines.
    private static let usualBytes = 768

    private var bytes: [UInt8] = []

    /// Begins the object with the field `ts`: a time since 1970, written in RFC 3339 and UTC.
    package init(milliseconds: Int64) {
        self.bytes.reserveCapacity(Self.usualBytes)
        self.bytes.append(literal: #"{"ts":""#)
        CalendarTime.writeISO8601(sinceEpoch: milliseconds, into: &self.bytes)
        self.bytes.append(UInt8(ascii: "\""))
    }

    /// Adds a string, unless it is empty.
    package mutating func add(_ name: String, text: String) {
        guard !text.isEmpty else { return }
        self.begin(name)
        Self.quote(text, into: &self.bytes)
    }

    package mutating func add(_ name: String, number: UInt64) {
        self.begin(name)
        self.bytes.append(number: number)
    }

    package mutating func add(_ name: String, signed number: Int) {
        self.begin(name)
        if number < 0 { self.bytes.append(UInt8(ascii: "-")) }
        self.bytes.append(number: UInt64(number.magnitude))
    }

    /// The object and a line break.
    package consuming func finish() -> [UInt8] {
        self.bytes.append(literal: "}\n")
        return self.bytes
    }

    /// A string in JSON.
    package static func quoted(_ text: String) -> String {
        var bytes: [UInt8] = []
        Self.quote(text, into: &bytes)
        return String(decoding: bytes, as: UTF8.self)
    }

    private mutating func begin(_ name: String) {
        self.bytes.append(UInt8(ascii: ","))
        Self.quote(name, into: &self.bytes)
        self.bytes.append(UInt8(ascii: ":"))
    }

    /// Appends a string in JSON.
    package static func quote(_ text: String, into bytes: inout [UInt8]) {
        bytes.append(UInt8(ascii: "\""))
        text.withBytes { text in
            guard text.contains(where: Self.needsEscape) else { return bytes.append(text: text) }
            for index in 0..<text.count { Self.escape(text[index], into: &bytes) }
        }
        bytes.append(UInt8(ascii: "\""))
    }

    private static func needsEscape(_ byte: UInt8) -> Bool {
        byte < 0x20 || byte == 0x7F || byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "\\")
    }

    /// All characters that JSON escapes are one byte long in UTF-8.
    private static func escape(_ byte: UInt8, into bytes: inout [UInt8]) {
        switch byte {
        case UInt8(ascii: "\""): bytes.append(literal: #"\""#)
        case UInt8(ascii: "\\"): bytes.append(literal: #"\\"#)
        case UInt8(ascii: "\n"): bytes.append(literal: #"\n"#)
        case UInt8(ascii: "\r"): bytes.append(literal: #"\r"#)
        case UInt8(ascii: "\t"): bytes.append(literal: #"\t"#)
        case _ where Self.needsEscape(byte):
            bytes.append(literal: #"\u00"#)
            bytes.append(text: Hexadecimal.text([byte]))
        default: bytes.append(byte)
        }
    }
}
