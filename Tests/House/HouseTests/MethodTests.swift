import Testing

/// A type that can do everything can be read by few.
struct MethodTests {
    /// Methods of one type, over all its extensions in its module.
    private static let methodsMax = 60

    @Test("No type has more than 60 methods over all its extensions")
    func sizes() throws {
        var counts: [String: Int] = [:]
        for file in try SourceFile.all(in: "Sources") {
            for type in file.methodOwners { counts["\(file.target).\(type)", default: 0] += 1 }
        }
        #expect(counts.count > 100)
        for (type, count) in counts.sorted(by: { $0.key < $1.key }) {
            #expect(count <= Self.methodsMax, "\(type) has \(count) methods")
        }
    }

    @Test("Methods are counted for the type or extension that has them")
    func owners() {
        let text = """
            import struct A.Thing
            final class Outer<Value>: Base {
                struct Inner {
                    func one() {
                        func local() {}
                    }
                }

                static func two(
                    _ value: Int
                ) {}
                class var three: Int { 3 }
            #if X
                class func four() {}
            #endif
            }

            extension Outer.Inner {
                func five() {}
            }
            func free() {}
            """
        let file = SourceFile(path: "Sources/X/Y.swift", text: text)
        #expect(file.methodOwners == ["Outer.Inner", "Outer", "Outer", "Outer.Inner"])
    }
}

extension SourceFile {
    private static let typeKeywords: Set<Substring> = [
        "actor", "class", "enum", "extension", "protocol", "struct",
    ]

    /// For each method the name of its type, such as "Outer.Inner", in order of the file.
    ///
    /// Without injected bugs. Relies on the formatter: members are indented by four columns more
    /// than their type.
    var methodOwners: [String] {
        var owners: [String] = []
        var open: [(indent: Int, name: String)] = []
        let shipped = Set(self.lines(without: "INJECTED_BUGS").map(\.number))
        for (number, line) in self.code where shipped.contains(number) {
            let words = line.split(separator: " ")
            let isKeyword = { (word: Substring) in
                word == "func" || Self.typeKeywords.contains(word)
            }
            guard let first = words.first, first != "import",
                let index = words.firstIndex(where: isKeyword), index + 1 < words.count
            else { continue }
            let next = words[index + 1]
            if ["let", "subscript", "var"].contains(next) { continue }
            let indent = line.utf8.prefix { $0 == UInt8(ascii: " ") }.count
            while let last = open.last, last.indent >= indent { open.removeLast() }
            if words[index] == "func" || next == "func" {
                if let type = open.last, type.indent + 4 == indent { owners.append(type.name) }
            } else {
                let name = next.prefix { !"<:{(".contains($0) }
                open.append((indent, open.last.map { "\($0.name).\(name)" } ?? String(name)))
            }
        }
        return owners
    }
}
