/// The names of the headers that a signature covers: in lower case, sorted and distinct.
struct SignedHeaders: Sendable {
    /// As in the canonical request: `host;x-amz-date`.
    let text: String

    /// `names` are in lower case.
    init(_ names: [String]) { self.text = Set(names).sorted().joined(separator: ";") }

    /// Parses names in any case and order.
    init(parsing text: TextSlice) {
        if Self.isCanonical(text) {
            self.text = text.string
        } else {
            self = Self(text.string.utf8.split(separator: 0x3B).map { Substring($0).lowercased() })
        }
    }

    private static func isCanonical(_ text: TextSlice) -> Bool {
        guard text.isLowerCaseASCII, text.isEmpty || text[text.count - 1] != UInt8(ascii: ";") else { return false }
        var previous = text[0..<0]
        var rest = text
        while !rest.isEmpty {
            let name = rest.removePrefix(before: ";")
            guard previous.precedes(name) else { return false }
            previous = name
        }
        return true
    }

    var count: Int {
        var count = 0
        self.forEachName { _ in count += 1 }
        return count
    }

    func contains(_ name: String) -> Bool {
        name.withBytes { name in
            var isFound = false
            self.forEachName { isFound = isFound || $0.equals(name) }
            return isFound
        }
    }

    @inline(__always)
    func forEachName(_ body: (TextSlice) -> Void) {
        self.text.withBytes { text in
            var rest = text
            while let name = rest.removeField(before: ";") { body(name) }
        }
    }
}
