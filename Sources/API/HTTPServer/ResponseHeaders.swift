import StoreModel

/// The header fields of a response, stored as the lines that are sent.
///
/// A list of strings would be copied and released field by field in each response. ``ResponseEncoder`` adds the fields
/// that frame the body.
package struct ResponseHeaders: Sendable, ExpressibleByDictionaryLiteral {
    /// Initial capacity, sufficient for most responses.
    private static let usualBytes = 480

    /// `Name: value` and CRLF for each field.
    private(set) var lines: [UInt8] = []
    /// `Content-Length` if it is not that of the body, as in the response to a HEAD.
    package var contentLength: UInt64?

    package init() {}

    package init(dictionaryLiteral fields: (String, String)...) {
        for (name, value) in fields { self.add(name: name, value: value) }
    }

    /// Adds a field; line breaks in the value become spaces.
    ///
    /// - Precondition: `name` is a token, and no ``FramingHeader``.
    package mutating func add(name: String, value: String) {
        assert(FramingHeader(name) == nil, "The encoder frames the body.")
        if self.lines.isEmpty { self.lines.reserveCapacity(Self.usualBytes) }
        self.lines.append(text: name)
        self.lines.append(literal: ": ")
        let start = self.lines.count
        self.lines.append(text: value)
        for index in start..<self.lines.count where Self.isLineBreak(self.lines[index]) {
            self.lines[index] = UInt8(ascii: " ")
        }
        self.lines.append(literal: "\r\n")
    }

    package mutating func add(contentsOf other: ResponseHeaders) {
        if !other.lines.isEmpty { self.lines += other.lines }
    }

    /// Replaces all fields of a name, in any case.
    package mutating func replaceOrAdd(name: String, value: String) {
        self.replaceOrAdd(contentsOf: [name: value])
    }

    /// Replaces all fields whose names are in `other`, in any case.
    package mutating func replaceOrAdd(contentsOf other: ResponseHeaders) {
        let names = Set(other.fields.map { $0.name.lowercased() })
        let kept = self.fields.filter { !names.contains($0.name.lowercased()) }
        self.lines = []
        for field in kept { self.add(name: field.name, value: field.value) }
        self.add(contentsOf: other)
    }

    /// The fields, parsed from their lines.
    package var fields: [(name: String, value: String)] {
        self.lines.split(whereSeparator: Self.isLineBreak).map { line in
            let name = line.prefix { $0 != UInt8(ascii: ":") }
            let value = line.dropFirst(name.count + 2)
            return (String(decoding: name, as: UTF8.self), String(decoding: value, as: UTF8.self))
        }
    }

    private static func isLineBreak(_ byte: UInt8) -> Bool {
        byte == UInt8(ascii: "\r") || byte == UInt8(ascii: "\n")
    }
}
