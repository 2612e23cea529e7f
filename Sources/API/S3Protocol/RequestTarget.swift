import StoreModel

/// Request target: path and query, parsed once.
///
/// Signature, authorization and operation all use these bytes: gateways have been broken by two interpretations of one
/// path. Paths are never normalised: `//`, `.` and `..` are parts of keys.
package struct RequestTarget: Hashable, Sendable {
    package struct Item: Hashable, Sendable {
        package let name: String
        /// Empty if there was no `=`.
        package let value: String

        package init(name: String, value: String) {
            self.name = name
            self.value = value
        }
    }

    /// Any bytes, decoded once, beginning with a slash.
    package let path: [UInt8]
    /// Decoded, in the order of the request.
    package let query: [Item]

    /// - Precondition: `path` begins with a slash.
    package init(path: [UInt8], query: [Item] = []) {
        precondition(path.first == 0x2F, "A path begins with a slash.")
        self.path = path
        self.query = query
    }

    /// Parses the target of a request line.
    package init(parsing text: String) throws(S3Error) {
        let bytes = Array(text.utf8)
        // Most targets have neither escapes nor a query.
        if bytes.first == 0x2F, !bytes.contains(where: { $0 == 0x25 || $0 == 0x3F }) {
            self.path = bytes
            self.query = []
            return
        }
        var text = bytes[...]
        // The absolute form, for proxies. Source: RFC 9112, section 3.2.2.
        for scheme in ["http://", "https://"] where text.starts(with: scheme.utf8) {
            text = text.dropFirst(scheme.utf8.count)
            text = text[(text.firstIndex(of: 0x2F) ?? text.endIndex)...]
        }
        let end = text.firstIndex(of: 0x3F) ?? text.endIndex
        guard text.first == 0x2F, let path = PercentEncoding.decode(text[..<end]) else { throw S3Error(.invalidURI) }
        self.path = path
        self.query = try Self.items(ofQuery: text[end...].dropFirst())
        var names = TextBudget(of: "the names of parameters", bytesMax: Limit.keyBytes)
        var values = TextBudget(of: "the query", bytesMax: TextBudget.headBytes)
        for item in self.query {
            try names.check { try $0.charge(item.name, named: "a name", upTo: Limit.keyBytes) }
            try values.check { try $0.charge(item.value, ofField: item.name) }
        }
    }

    /// Decodes `name=value&…`; the caller charges the result to a ``TextBudget``.
    package static func items(ofQuery text: ArraySlice<UInt8>) throws(S3Error) -> [Item] {
        var items: [Item] = []
        for part in text.split(separator: 0x26) {
            let equals = part.firstIndex(of: 0x3D) ?? part.endIndex
            items.append(Item(name: try Self.text(part[..<equals]), value: try Self.text(part[equals...].dropFirst())))
        }
        return items
    }

    private static func text(_ part: ArraySlice<UInt8>) throws(S3Error) -> String {
        guard let bytes = PercentEncoding.decode(part, plusIsSpace: true),
            let text = String(validating: bytes, as: UTF8.self)
        else { throw S3Error(.invalidURI) }
        return text
    }

    /// The first value of a parameter; empty if it has none.
    package subscript(_ name: String) -> String? {
        self.query.first { $0.name.hasSameBytes(as: name) }?.value
    }

    package func contains(_ name: String) -> Bool { self[name] != nil }

    /// The canonical path, which is signed.
    package var canonicalPath: String { PercentEncoding.encode(self.path, escapingSlash: false) }

    /// The canonical query, which is signed: encoded, sorted by name and value, always with `=`.
    package func canonicalQuery(without excluded: String? = nil) -> String {
        self.query.filter { $0.name != excluded }.map {
            (PercentEncoding.encode($0.name.utf8), PercentEncoding.encode($0.value.utf8))
        }.sorted { ($0.0, $0.1) < ($1.0, $1.1) }.map { "\($0.0)=\($0.1)" }.joined(separator: "&")
    }

    /// The target in a request line.
    package var text: String {
        let query = self.canonicalQuery()
        return query.isEmpty ? self.canonicalPath : "\(self.canonicalPath)?\(query)"
    }
}
