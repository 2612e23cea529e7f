/// Pull parser for the subset of XML that S3 requests use.
///
/// Supports elements, text, CDATA, character references and the five predefined entities; skips attributes, comments,
/// the declaration and processing instructions, and removes the prefixes of names. Document types, and so all other
/// entities, are rejected. Why there is no library: docs/decisions/0010-xml.md.
struct XMLReader {
    /// Deepest nesting.
    static let depthMax = 16
    /// Maximum number of elements: 10,000 parts with their number, tag and up to seven checksums.
    ///
    /// Each takes many times the memory of its shortest text, `<a/>`.
    static let elementsMax = 100_000

    enum Event: Hashable {
        case start(String)
        case text(String)
        case end
    }

    private let bytes: [UInt8]
    private var index = 0
    private var open: [String] = []
    private var elements = 0
    /// Set after `<name/>`, whose end event is pending.
    private var isEmptyElement = false

    init(_ bytes: [UInt8]) {
        self.bytes = bytes
        if bytes.starts(with: [0xEF, 0xBB, 0xBF]) { self.index = 3 }
    }

    private var rest: ArraySlice<UInt8> { self.bytes[self.index...] }

    /// The next event; nil at the end of the document.
    mutating func next() throws(S3Error) -> Event? {
        if self.isEmptyElement {
            self.isEmptyElement = false
            self.open.removeLast()
            return .end
        }
        try self.skipComments()
        guard let byte = self.rest.first else {
            guard self.open.isEmpty, self.elements > 0 else { throw Self.malformed }
            return nil
        }
        guard !self.open.isEmpty else {
            guard byte == 0x3C else { throw Self.malformed }
            return try self.tag()
        }
        if let data = try self.section(from: "<![CDATA[", to: "]]>") {
            return .text(try self.text(in: data, hasReferences: false))
        }
        if byte == 0x3C { return try self.tag() }
        let start = self.index
        self.index = self.rest.firstIndex(of: 0x3C) ?? self.bytes.count
        return .text(try self.text(in: start..<self.index, hasReferences: true))
    }

    /// Skips comments and processing instructions, and outside the root element whitespace, too.
    private mutating func skipComments() throws(S3Error) {
        while true {
            if self.open.isEmpty { self.skipSpace() }
            if try self.section(from: "<!--", to: "-->") != nil { continue }
            if try self.section(from: "<?", to: "?>") == nil { return }
        }
    }

    /// Consumes a comment or the like, and returns the range between its marks; nil if none begins here.
    private mutating func section(from opening: String, to closing: String) throws(S3Error) -> Range<Int>? {
        guard self.rest.starts(with: opening.utf8) else { return nil }
        let start = self.index + opening.utf8.count
        guard let end = (start..<self.bytes.count).first(where: { self.bytes[$0...].starts(with: closing.utf8) })
        else { throw Self.malformed }
        self.index = end + closing.utf8.count
        return start..<end
    }

    private mutating func tag() throws(S3Error) -> Event {
        self.index += 1
        if self.rest.first == 0x2F {
            self.index += 1
            let name = try self.name()
            self.skipSpace()
            try self.take(0x3E)
            guard self.open.popLast() == name else { throw Self.malformed }
            return .end
        }
        // The name refuses `!`, and with it a document type.
        let name = try self.name()
        guard !self.open.isEmpty || self.elements == 0 else { throw Self.malformed }
        guard self.open.count < Self.depthMax else { throw .tooMany("levels of elements", atMost: Self.depthMax) }
        guard self.elements < Self.elementsMax else { throw .tooMany("elements", atMost: Self.elementsMax) }
        self.elements += 1
        try self.skipAttributes()
        self.open.append(name)
        if self.rest.first == 0x2F {
            self.index += 1
            self.isEmptyElement = true
        }
        try self.take(0x3E)
        return .start(try Self.local(name))
    }

    private mutating func skipAttributes() throws(S3Error) {
        while true {
            let before = self.index
            self.skipSpace()
            guard let byte = self.rest.first, byte != 0x3E, byte != 0x2F else { return }
            guard self.index > before else { throw Self.malformed }
            _ = try self.name()
            self.skipSpace()
            try self.take(0x3D)
            self.skipSpace()
            guard let quote = self.rest.first, quote == 0x22 || quote == 0x27 else { throw Self.malformed }
            self.index += 1
            guard let end = self.rest.firstIndex(of: quote), !self.rest[..<end].contains(0x3C) else {
                throw Self.malformed
            }
            self.index = end + 1
        }
    }

    private func text(in range: Range<Int>, hasReferences: Bool) throws(S3Error) -> String {
        var rest = self.bytes[range]
        var text: [UInt8] = []
        while let byte = rest.popFirst() {
            switch byte {
            case 0x26 where hasReferences: text += try Self.reference(taking: &rest).utf8
            case 0x0D:
                // Line ends become one character. Source: XML 1.0, section 2.11.
                if rest.first != 0x0A { text.append(0x0A) }
            case 0x09, 0x0A, 0x20...: text.append(byte)
            default: throw Self.malformed
            }
        }
        guard let text = String(validating: text, as: UTF8.self) else { throw Self.malformed }
        return text
    }

    private static func reference(taking rest: inout ArraySlice<UInt8>) throws(S3Error) -> String {
        guard let semicolon = rest.prefix(12).firstIndex(of: 0x3B) else { throw Self.malformed }
        let name = String(decoding: rest[..<semicolon], as: UTF8.self)
        rest = rest[(semicolon + 1)...]
        switch name {
        case "amp": return "&"
        case "lt": return "<"
        case "gt": return ">"
        case "quot": return "\""
        case "apos": return "'"
        default:
            let isHexadecimal = name.hasPrefix("#x")
            guard name.hasPrefix("#"), !name.contains("+"), !name.contains("-"),
                let number = UInt32(name.dropFirst(isHexadecimal ? 2 : 1), radix: isHexadecimal ? 16 : 10), number != 0,
                let scalar = Unicode.Scalar(number)
            else { throw Self.malformed }
            return String(Character(scalar))
        }
    }

    private mutating func name() throws(S3Error) -> String {
        let end = self.rest.firstIndex { !Self.isNameByte($0) } ?? self.bytes.count
        let name = self.bytes[self.index..<end]
        guard let first = name.first, !Self.isNoStart(first), name.count <= 128 else { throw Self.malformed }
        self.index = end
        return String(decoding: name, as: UTF8.self)
    }

    private static func isNameByte(_ byte: UInt8) -> Bool {
        switch byte {
        case 0x30...0x3A, 0x41...0x5A, 0x61...0x7A, 0x2D, 0x2E, 0x5F: true
        default: false
        }
    }

    /// Removes the prefix of a name, which must be a valid name, too.
    private static func local(_ name: String) throws(S3Error) -> String {
        guard let local = name.split(separator: ":").last else { return name }
        guard let first = local.utf8.first, !Self.isNoStart(first) else { throw Self.malformed }
        return String(local)
    }

    /// Whether a byte is valid in a name, but not at its start: `-`, `.`, `/` and digits.
    private static func isNoStart(_ byte: UInt8) -> Bool { (0x2D...0x39).contains(byte) }

    private mutating func skipSpace() {
        while let byte = self.rest.first, [0x20, 0x09, 0x0A, 0x0D].contains(byte) {
            self.index += 1
        }
    }

    private mutating func take(_ byte: UInt8) throws(S3Error) {
        guard self.rest.first == byte else { throw Self.malformed }
        self.index += 1
    }

    private static let malformed = S3Error(.malformedXML)
}
