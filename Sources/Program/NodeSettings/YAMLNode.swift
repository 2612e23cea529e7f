import CYAML

/// A YAML document as a tree, parsed by libyaml.
///
/// Settings need neither tags nor anchors: scalars are text, and aliases are errors.
indirect enum YAMLNode: Hashable, Sendable {
    case scalar(String)
    case sequence([YAMLNode])
    case mapping([String: YAMLNode])

    /// Parses a document.
    ///
    /// - Returns: nil if it is empty.
    static func parse(_ text: String) throws(YAMLError) -> YAMLNode? {
        var text = text
        let result = text.withUTF8 { bytes in
            let parser = unsafe YAMLParser(bytes)
            defer { parser.close() }
            return Result { () throws(YAMLError) in try parser.document() }
        }
        return try result.get()
    }

    var text: String? {
        if case .scalar(let text) = self { text } else { nil }
    }

    var items: [YAMLNode]? {
        if case .sequence(let items) = self { items } else { nil }
    }

    var entries: [String: YAMLNode]? {
        if case .mapping(let entries) = self { entries } else { nil }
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
        case scalar(String)
        case sequence
        case mapping
        case end
    }

    /// On the heap, since the parser has a pointer to itself.
    private let parser: UnsafeMutablePointer<yaml_parser_t>

    /// `bytes` must be valid until ``close()``.
    init(_ bytes: UnsafeBufferPointer<UInt8>) {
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

    func document() throws(YAMLError) -> YAMLNode? {
        let event = try self.next()
        if event == .end { return nil }
        let root = try self.node(event, depth: 1)
        guard try self.next() == .end else { throw self.error("a second document") }
        return root
    }

    private func node(_ event: Event, depth: Int) throws(YAMLError) -> YAMLNode {
        guard depth <= Self.depthMax else { throw self.error("too many levels") }
        switch event {
        case .scalar(let text): return .scalar(text)
        case .sequence:
            var items: [YAMLNode] = []
            while case let event = try self.next(), event != .end {
                items.append(try self.node(event, depth: depth + 1))
            }
            return .sequence(items)
        case .mapping:
            var entries: [String: YAMLNode] = [:]
            while case let event = try self.next(), event != .end {
                guard case .scalar(let key) = event else { throw self.error("a key is not text") }
                let value = try self.node(try self.next(), depth: depth + 1)
                guard entries.updateValue(value, forKey: key) == nil else {
                    throw self.error("a key occurs twice")
                }
            }
            return .mapping(entries)
        case .end: throw self.error("a value is missing")
        }
    }

    /// The next event with content, or the end of a collection or of the text.
    private func next() throws(YAMLError) -> Event {
        while true {
            var event = unsafe yaml_event_t()
            guard unsafe yaml_parser_parse(self.parser, &event) == 1 else {
                let problem = unsafe self.parser.pointee.problem
                throw self.error(unsafe problem.map { unsafe String(cString: $0) } ?? "invalid")
            }
            defer { unsafe yaml_event_delete(&event) }
            switch unsafe event.type {
            case YAML_SCALAR_EVENT:
                let scalar = unsafe event.data.scalar
                let bytes = unsafe UnsafeBufferPointer(start: scalar.value, count: scalar.length)
                return .scalar(unsafe String(decoding: bytes, as: UTF8.self))
            case YAML_SEQUENCE_START_EVENT: return .sequence
            case YAML_MAPPING_START_EVENT: return .mapping
            case YAML_SEQUENCE_END_EVENT, YAML_MAPPING_END_EVENT, YAML_STREAM_END_EVENT: return .end
            case YAML_ALIAS_EVENT: throw self.error("an alias (*name) is not supported")
            default: continue
            }
        }
    }

    private func error(_ reason: String) -> YAMLError {
        let mark = unsafe self.parser.pointee.mark
        return YAMLError(line: Int(mark.line) + 1, reason: reason)
    }
}
