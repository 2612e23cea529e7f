import CYAML

/// A YAML document as a tree, parsed by libyaml.
///
/// Scalars are text, or null by the core schema of YAML 1.2. Aliases, and tags other than `!!str`, are errors.
struct YAMLNode: Hashable, Sendable {
    enum Value: Hashable, Sendable {
        case null
        case scalar(String)
        case sequence([YAMLNode])
        case mapping([String: YAMLNode])
    }

    let value: Value
    /// From 1; for a value of a mapping the line of its key.
    fileprivate(set) var line: Int

    /// Parses a document; an empty one is null.
    static func parse(_ text: String) throws(YAMLError) -> YAMLNode {
        var text = text
        let result = text.withUTF8 { bytes in
            let parser = unsafe YAMLParser(bytes)
            defer { parser.close() }
            return Result { () throws(YAMLError) in try parser.document() }
        }
        return try result.get()
    }

    var isNull: Bool { self.value == .null }

    var text: String? {
        if case .scalar(let text) = self.value { text } else { nil }
    }

    var items: [YAMLNode]? {
        if case .sequence(let items) = self.value { items } else { nil }
    }

    var entries: [String: YAMLNode]? {
        if case .mapping(let entries) = self.value { entries } else { nil }
    }
}

/// Why a text is not a valid document; contains nothing of the text, which may have secrets.
struct YAMLError: Error, Hashable, CustomStringConvertible {
    /// From 1.
    let line: Int
    let reason: String

    var description: String { "line \(self.line): \(self.reason)" }
}

/// Builds a tree from the events of libyaml.
@safe private struct YAMLParser {
    /// Deepest nesting; bounds the recursion.
    private static let depthMax = 32

    private enum Event: Equatable {
        case null
        case scalar(String)
        case sequence
        case mapping
        case end
    }

    private typealias Located = (event: Event, line: Int)

    /// On the heap, since the parser has a pointer to itself.
    private let parser: UnsafeMutablePointer<yaml_parser_t>
    private let bytes: UnsafeBufferPointer<UInt8>

    /// `bytes` must be valid until ``close()``.
    init(_ bytes: UnsafeBufferPointer<UInt8>) {
        unsafe self.bytes = bytes
        unsafe self.parser = .allocate(capacity: 1)
        guard unsafe yaml_parser_initialize(self.parser) == 1 else {
            preconditionFailure("no memory for a YAML parser")
        }
        unsafe yaml_parser_set_input_string(self.parser, bytes.baseAddress, bytes.count)
        unsafe yaml_parser_set_encoding(self.parser, YAML_UTF8_ENCODING)
    }

    func close() {
        unsafe yaml_parser_delete(self.parser)
        unsafe self.parser.deallocate()
    }

    func document() throws(YAMLError) -> YAMLNode {
        let first = try self.next()
        if first.event == .end { return YAMLNode(value: .null, line: 1) }
        let root = try self.node(first, depth: 1)
        // A last line `---` begins a document that is null.
        while case (let event, let line) = try self.next(), event != .end {
            guard event == .null else { throw YAMLError(line: line, reason: "a second document") }
        }
        return root
    }

    private func node(_ start: Located, depth: Int) throws(YAMLError) -> YAMLNode {
        guard depth <= Self.depthMax else {
            throw YAMLError(line: start.line, reason: "more than \(Self.depthMax) levels")
        }
        switch start.event {
        case .null: return YAMLNode(value: .null, line: start.line)
        case .scalar(let text): return YAMLNode(value: .scalar(text), line: start.line)
        case .sequence:
            var items: [YAMLNode] = []
            while case let item = try self.next(), item.event != .end {
                items.append(try self.node(item, depth: depth + 1))
            }
            return YAMLNode(value: .sequence(items), line: start.line)
        case .mapping:
            var entries: [String: YAMLNode] = [:]
            while case (let event, let line) = try self.next(), event != .end {
                guard case .scalar(let key) = event else { throw YAMLError(line: line, reason: "a key is not text") }
                var value = try self.node(try self.next(), depth: depth + 1)
                value.line = line
                if let first = entries.updateValue(value, forKey: key) {
                    throw YAMLError(line: line, reason: "the key of line \(first.line) occurs again")
                }
            }
            return YAMLNode(value: .mapping(entries), line: start.line)
        case .end: throw YAMLError(line: start.line, reason: "a value is missing")
        }
    }

    /// Why libyaml has stopped.
    private var problem: YAMLError {
        let state = unsafe self.parser.pointee
        let text = unsafe Array(self.bytes)
        let lineFeed = UInt8(ascii: "\n")
        // For a forbidden character libyaml has only an offset.
        let index =
            unsafe state.error == YAML_READER_ERROR
            ? text.prefix(state.problem_offset).count { $0 == lineFeed } : Int(state.problem_mark.line)
        let line = text.split(separator: lineFeed, omittingEmptySubsequences: false).dropFirst(index).first ?? []
        let hasTab = line.prefix { $0 <= UInt8(ascii: " ") }.contains(UInt8(ascii: "\t"))
        let reason = unsafe state.problem.map { unsafe String(cString: $0) } ?? "invalid"
        return YAMLError(line: index + 1, reason: reason + (hasTab ? " (indent with spaces, not with tabs)" : ""))
    }

    /// The next event with content, or the end of a collection or of the text.
    private func next() throws(YAMLError) -> Located {
        while true {
            var event = unsafe yaml_event_t()
            guard unsafe yaml_parser_parse(self.parser, &event) == 1 else { throw self.problem }
            defer { unsafe yaml_event_delete(&event) }
            let line = Int(unsafe event.start_mark.line) + 1
            switch unsafe event.type {
            case YAML_SCALAR_EVENT: return (try unsafe Self.scalar(of: event, line: line), line)
            case YAML_SEQUENCE_START_EVENT: return (.sequence, line)
            case YAML_MAPPING_START_EVENT: return (.mapping, line)
            case YAML_SEQUENCE_END_EVENT, YAML_MAPPING_END_EVENT, YAML_STREAM_END_EVENT: return (.end, line)
            case YAML_ALIAS_EVENT: throw YAMLError(line: line, reason: "an alias (*name) is not supported")
            default: continue
            }
        }
    }

    /// Source: YAML 1.2, section 10.3.2.
    private static func scalar(of event: yaml_event_t, line: Int) throws(YAMLError) -> Event {
        let scalar = unsafe event.data.scalar
        let text = unsafe String(
            decoding: UnsafeBufferPointer(start: scalar.value, count: scalar.length),
            as: UTF8.self
        )
        guard let tag = unsafe scalar.tag else {
            let isPlain = unsafe scalar.style == YAML_PLAIN_SCALAR_STYLE
            return isPlain && ["", "~", "null", "Null", "NULL"].contains(text) ? .null : .scalar(text)
        }
        guard unsafe String(cString: tag) == "tag:yaml.org,2002:str" else {
            throw YAMLError(line: line, reason: "a tag (!name) is not supported: put quotes around such a value")
        }
        return .scalar(text)
    }
}
