/// A header of a request or a response.
package struct HeaderField: Hashable, Sendable {
    /// The prefixes of names that each request is searched for.
    package enum Prefix: Sendable {
        /// `x-amz-`
        case amazon
        /// `if-`
        case condition
    }

    /// In lower case.
    package let name: String
    package let value: String
    /// The length of the name: a search skips other lengths without retaining their strings.
    fileprivate let nameBytes: Int
    /// Compared in place of the name, for the same reason.
    package let prefix: Prefix?

    package init(_ name: String, _ value: String) {
        // Moves a name in lower case instead of copying it.
        let name = name.isLowerCaseASCII ? name : name.inLowerCase
        self.nameBytes = name.utf8.count
        self.prefix = name.hasPrefix("x-amz-") ? .amazon : name.hasPrefix("if-") ? .condition : nil
        self.name = name
        self.value = value
    }

    /// Whether the header has an ASCII name; `name` in lower case.
    @inline(__always)
    func hasName(_ name: TextSlice) -> Bool {
        self.nameBytes == name.count && self.name.withBytes { $0.equals(name) }
    }
}

extension [HeaderField] {
    /// The first value of a header; `name` in lower case.
    package func first(_ name: String) -> String? {
        self.firstIndex(named: name).map { self[$0].value }
    }

    /// How often a header occurs; `name` in lower case.
    package func count(named name: String) -> Int {
        var count = 0
        var start = 0
        while let index = self.firstIndex(named: name, from: start) {
            count += 1
            start = index + 1
        }
        return count
    }

    private func firstIndex(named name: String, from start: Int = 0) -> Int? {
        let nameBytes = name.utf8.count
        return (start..<self.count).first {
            self[$0].nameBytes == nameBytes && self[$0].name == name
        }
    }
}
