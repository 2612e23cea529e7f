import FoundationEssentials
import Logging
import Runtime
import S3Gateway
import S3Protocol
import StoreModel

/// Formats one log event as a line of JSON or for a console.
struct LogRecord {
    private enum Field {
        /// A number in JSON if it looks like one.
        case value(String)
        /// A string also if it has digits only, as some request ids do.
        case text(String)
        /// Several fields in one value.
        case fields(any LogFields)
    }

    private let date: Date
    private let level: Logger.Level
    private let message: String
    private let node: String
    private let component: String
    /// Sorted by name.
    private let fields: [(name: String, field: Field)]

    init(_ event: LogEvent, of handler: LineLogHandler, at date: Date) {
        self.date = date
        self.level = event.level
        self.message = event.message.description
        self.node = handler.node
        self.component = handler.component
        var all = event.metadata ?? [:]
        if !handler.metadata.isEmpty { all.merge(handler.metadata) { newer, _ in newer } }
        if let error = event.error, all["error"] == nil { all["error"] = "\(error)" }
        var fields = all.map { (name: $0.key, field: Self.field($0.value)) }
        // The line of an S3 request has the request id among its own fields.
        let isRequest = fields.contains { if case .fields = $0.field { true } else { false } }
        if !isRequest, let provided = handler.metadataProvider?.get() {
            for (name, value) in provided where all[name] == nil {
                fields.append((name: name, field: .text("\(value)")))
            }
        }
        if fields.count > 1 { fields.sort { $0.name < $1.name } }
        self.fields = fields
    }

    private static func field(_ value: Logger.MetadataValue) -> Field {
        switch value {
        case .string(let text): .value(text)
        case .stringConvertible(let fields as any LogFields): .fields(fields)
        case .stringConvertible(let id as RequestContext): .text(id.description)
        default: .value("\(value)")
        }
    }

    // MARK: JSON

    /// Typical size of a request's line.
    private static let usualBytes = 768

    /// One JSON object and a line break.
    ///
    /// Runs for each request, so it appends bytes instead of encoding values.
    func json() -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(Self.usualBytes)
        bytes.append(literal: #"{"ts":""#)
        Self.writeTimestamp(self.date, into: &bytes)
        bytes.append(literal: #"","level":""#)
        bytes.append(text: self.level.rawValue)
        bytes.append(UInt8(ascii: "\""))
        Self.add("msg", self.message, to: &bytes)
        Self.add("node", self.node, to: &bytes)
        Self.add("component", self.component, to: &bytes)
        for (name, field) in self.fields {
            switch field {
            case .value(let text): Self.add(name, text, to: &bytes)
            case .text(let text): Self.add(name, text, isText: true, to: &bytes)
            case .fields(let fields):
                fields.forEach { name, value in
                    switch value {
                    case .text(let text): Self.add(name, text, isText: true, to: &bytes)
                    case .number(let number):
                        Self.begin(name, in: &bytes)
                        bytes.append(number: number)
                    }
                }
            }
        }
        bytes.append(literal: "}\n")
        return bytes
    }

    private static func begin(_ name: String, in bytes: inout [UInt8]) {
        bytes.append(UInt8(ascii: ","))
        Self.quote(name, into: &bytes)
        bytes.append(UInt8(ascii: ":"))
    }

    private static func add(
        _ name: String,
        _ value: String,
        isText: Bool = false,
        to bytes: inout [UInt8]
    ) {
        if value.isEmpty { return }
        Self.begin(name, in: &bytes)
        // Integers are JSON numbers, so that log collectors can aggregate them.
        if !isText, Self.isNumber(value) {
            bytes.append(text: value)
        } else {
            Self.quote(value, into: &bytes)
        }
    }

    /// Whether the text is the canonical form of an integer.
    private static func isNumber(_ text: String) -> Bool {
        guard let first = text.utf8.first, first == UInt8(ascii: "-") || (0x30...0x39 ~= first)
        else { return false }
        return Int(text).map { "\($0)" == text } ?? false
    }

    static func quoted(_ text: String) -> String {
        var bytes: [UInt8] = []
        Self.quote(text, into: &bytes)
        return String(decoding: bytes, as: UTF8.self)
    }

    private static func quote(_ text: String, into bytes: inout [UInt8]) {
        bytes.append(UInt8(ascii: "\""))
        var text = text
        text.withUTF8 { text in
            if unsafe text.allSatisfy(Self.isPlain) {
                unsafe bytes.append(contentsOf: text)
            } else {
                for index in 0..<text.count { Self.escape(unsafe text[index], into: &bytes) }
            }
        }
        bytes.append(UInt8(ascii: "\""))
    }

    private static func isPlain(_ byte: UInt8) -> Bool {
        byte >= 0x20 && byte != 0x7F && byte != UInt8(ascii: "\"") && byte != UInt8(ascii: "\\")
    }

    /// All characters that JSON escapes are one byte long in UTF-8.
    private static func escape(_ byte: UInt8, into bytes: inout [UInt8]) {
        switch byte {
        case UInt8(ascii: "\""): bytes.append(literal: #"\""#)
        case UInt8(ascii: "\\"): bytes.append(literal: #"\\"#)
        case UInt8(ascii: "\n"): bytes.append(literal: #"\n"#)
        case UInt8(ascii: "\r"): bytes.append(literal: #"\r"#)
        case UInt8(ascii: "\t"): bytes.append(literal: #"\t"#)
        case _ where !Self.isPlain(byte):
            bytes.append(literal: #"\u00"#)
            bytes.append(text: Hexadecimal.text([byte]))
        default: bytes.append(byte)
        }
    }

    /// RFC 3339, UTC, milliseconds.
    private static func writeTimestamp(_ date: Date, into bytes: inout [UInt8]) {
        let milliseconds = Int64((date.timeIntervalSince1970 * 1_000).rounded(.down))
        let (seconds, rest) = milliseconds.quotientAndRemainder(dividingBy: 1_000)
        let time = CalendarTime(seconds: seconds)
        time.writeISO8601(milliseconds: max(0, Int(rest)), into: &bytes)
    }

    // MARK: Console

    /// For a console: "19:03:11.042 info    coordinator  copy committed  bytes=4".
    func console() -> String {
        let time = Self.timestamp(self.date).dropFirst(11).dropLast(1)
        let level = Self.padded(self.level.rawValue, to: 8)
        let component = Self.padded(self.component, to: 11)
        var fields = ""
        for (name, field) in self.fields {
            switch field {
            case .value(let text), .text(let text): fields += "  \(name)=\(Self.printable(text))"
            case .fields(let several):
                several.forEach { fields += "  \($0)=\(Self.printable("\($1)"))" }
            }
        }
        return "\(time) \(level)\(component) \(Self.printable(self.message))\(fields)"
    }

    private static func padded(_ text: String, to count: Int) -> String {
        text + String(repeating: " ", count: max(0, count - text.count))
    }

    private static func timestamp(_ date: Date) -> String {
        var bytes: [UInt8] = []
        Self.writeTimestamp(date, into: &bytes)
        return String(decoding: bytes, as: UTF8.self)
    }

    /// Replaces control characters: names of objects must not contain terminal escape sequences.
    static func printable(_ text: String) -> String {
        let scalars = text.unicodeScalars.map { $0.value < 0x20 || $0.value == 0x7F ? "?" : $0 }
        return String(String.UnicodeScalarView(scalars))
    }
}
