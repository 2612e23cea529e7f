import StoreModel

/// XML writer.
///
/// Element names are trusted; text is escaped.
package struct XMLWriter: Sendable {
    package static let namespace = "http://s3.amazonaws.com/doc/2006-03-01/"
    package static let declaration = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"

    /// Initial capacity, sufficient for errors and the results of copies.
    private static let usualBytes = 512

    package private(set) var bytes: [UInt8] = []

    package init(declaration: Bool = true) {
        self.bytes.reserveCapacity(Self.usualBytes)
        if declaration { self.bytes.append(text: Self.declaration) }
    }

    /// Creates a document with one root element.
    package static func document(
        _ root: String,
        namespace: String? = Self.namespace,
        content: (inout XMLWriter) -> Void
    ) -> [UInt8] {
        var writer = XMLWriter()
        writer.element(root, attributes: namespace.map { [("xmlns", $0)] } ?? [], content: content)
        return writer.bytes
    }

    package mutating func element(
        _ name: String,
        attributes: [(name: String, value: String)] = [],
        content: (inout XMLWriter) -> Void
    ) {
        self.markup("<")
        self.raw(name)
        for attribute in attributes {
            self.markup(" ")
            self.raw(attribute.name)
            self.markup("=\"")
            self.text(attribute.value)
            self.markup("\"")
        }
        self.markup(">")
        content(&self)
        self.markup("</")
        self.raw(name)
        self.markup(">")
    }

    package mutating func element(_ name: String, attributes: [(name: String, value: String)] = [], _ text: String) {
        self.element(name, attributes: attributes) { $0.text(text) }
    }

    /// Omits the element if there is no text.
    package mutating func element(_ name: String, ifPresent text: String?) {
        if let text { self.element(name, text) }
    }

    /// Replaces each character that is invalid in XML 1.0 by U+FFFD.
    ///
    /// Source: Extensible Markup Language 1.0, section 2.2.
    package static func printable(_ text: String) -> String {
        let scalars = text.unicodeScalars.map { scalar -> Unicode.Scalar in
            switch scalar.value {
            case 0x09, 0x0A, 0x0D: scalar
            case 0..<0x20, 0xFFFE, 0xFFFF: "\u{FFFD}"
            default: scalar
            }
        }
        return String(String.UnicodeScalarView(scalars))
    }

    /// Reserves capacity for `count` more bytes, so that a long document is not reallocated as it grows.
    package mutating func reserve(_ count: Int) {
        self.bytes.reserveCapacity(self.bytes.count + count)
    }

    /// Appends literal markup: for documents with many identical elements.
    package mutating func markup(_ markup: StaticString) { self.bytes.append(literal: markup) }

    /// Appends a number.
    package mutating func number(_ number: UInt64) { self.bytes.append(number: number) }

    /// Appends ``CalendarTime/iso8601``.
    package mutating func time(_ time: CalendarTime, milliseconds: UInt16 = 0) {
        time.writeISO8601(milliseconds: Int(milliseconds), into: &self.bytes)
    }

    /// Appends escaped text; characters that are invalid in XML 1.0 become references, as in S3.
    ///
    /// The document then has the exact text, but parsers of XML 1.0 reject it. See ``printable(_:)``.
    package mutating func text(_ text: String) {
        var text = text
        text.withUTF8 { unsafe self.escape($0) }
    }

    /// Appends escaped text given as UTF-8.
    package mutating func text(_ bytes: [UInt8]) {
        unsafe bytes.withUnsafeBufferPointer { unsafe self.escape($0) }
    }

    private mutating func raw(_ text: String) { self.bytes.append(text: text) }

    /// Copies runs without special characters at once.
    private mutating func escape(_ text: UnsafeBufferPointer<UInt8>) {
        var start = 0
        for index in text.indices where Self.isEscaped(unsafe text[index]) {
            unsafe self.bytes.append(contentsOf: UnsafeBufferPointer(rebasing: text[start..<index]))
            start = index + 1
            switch unsafe text[index] {
            case 0x26: self.markup("&amp;")
            case 0x3C: self.markup("&lt;")
            case 0x3E: self.markup("&gt;")
            case 0x22: self.markup("&quot;")
            case let control: self.raw("&#x\(String(control, radix: 16, uppercase: true));")
            }
        }
        unsafe self.bytes.append(contentsOf: UnsafeBufferPointer(rebasing: text[start...]))
    }

    private static func isEscaped(_ byte: UInt8) -> Bool {
        byte < 0x20 || byte == 0x26 || byte == 0x3C || byte == 0x3E || byte == 0x22
    }
}
