import CommandSupport
import FoundationEssentials
import Logging
import Runtime
import S3Protocol

/// Formats one log event as a line of JSON or for a console.
package struct LogRecord {
    private enum Field {
        /// A number in JSON if it looks like one.
        case value(String)
        /// A string also if it has digits only, as some request ids do.
        case text(String)
    }

    /// Since 1970.
    private let milliseconds: Int64
    private let level: Logger.Level
    private let message: String
    private let node: String
    private let component: String
    /// Sorted by name.
    private let fields: [(name: String, field: Field)]

    init(_ event: LogEvent, of handler: LineLogHandler, at date: Date) {
        self.milliseconds = date.milliseconds
        self.level = event.level
        self.message = event.message.description
        self.node = handler.node
        self.component = handler.component
        var all = event.metadata ?? [:]
        if !handler.metadata.isEmpty { all.merge(handler.metadata) { newer, _ in newer } }
        if let error = event.error, all["error"] == nil { all["error"] = "\(error)" }
        var fields = all.map { (name: $0.key, field: Self.field($0.value)) }
        if let provided = handler.metadataProvider?.get() {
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
        case .stringConvertible(let id as RequestContext): .text(id.description)
        default: .value("\(value)")
        }
    }

    // MARK: JSON

    /// One JSON object and a line break.
    package func json() -> [UInt8] {
        var line = JSONLine(milliseconds: self.milliseconds)
        line.add(self.level, self.message, node: self.node, component: self.component)
        for (name, field) in self.fields {
            switch field {
            case .value(let text):
                // Integers are JSON numbers, so that log collectors can aggregate them.
                guard let number = Int(text), "\(number)" == text else { fallthrough }
                line.add(name, signed: number)
            case .text(let text): line.add(name, text: text)
            }
        }
        return line.finish()
    }

    // MARK: Console

    /// For a console: "19:03:11.042 info    coordinator  copy committed  bytes=4".
    package func console() -> String {
        let time = self.timestamp.dropFirst(11).dropLast(1)
        let level = Self.padded(self.level.rawValue, to: 8)
        let component = Self.padded(self.component, to: 11)
        var fields = ""
        for (name, field) in self.fields {
            switch field {
            case .value(let text), .text(let text): fields += "  \(name)=\(Terminal.printable(text))"
            }
        }
        return "\(time) \(level)\(component) \(Terminal.printable(self.message))\(fields)"
    }

    private static func padded(_ text: String, to count: Int) -> String {
        text + String(repeating: " ", count: max(0, count - text.count))
    }

    private var timestamp: String {
        var bytes: [UInt8] = []
        CalendarTime.writeISO8601(sinceEpoch: self.milliseconds, into: &bytes)
        return String(decoding: bytes, as: UTF8.self)
    }
}

extension Date {
    /// Since 1970.
    var milliseconds: Int64 { Int64((self.timeIntervalSince1970 * 1_000).rounded(.down)) }
}

extension JSONLine {
    /// Adds the fields that follow the time in all lines.
    mutating func add(_ level: Logger.Level, _ message: String, node: String, component: String) {
        self.add("level", text: level.rawValue)
        self.add("msg", text: message)
        self.add("node", text: node)
        self.add("component", text: component)
    }
}
