import Testing

/// Pages name tests as evidence: `CopyTests.chain`, and then `.concurrent` for another one of that suite.
struct TestNameTests {
    private struct Reference {
        let line: Int
        let suite: String
        /// Nil for the whole suite.
        let method: String?
    }

    /// The methods of each suite; suites of one name in several modules count as one.
    private static func suites(in files: [SourceFile]) -> [String: Set<String>] {
        let isName = { (character: Character) in
            character.isLetter || character.isNumber || character == "_"
        }
        var suites: [String: Set<String>] = [:]
        for file in files {
            var suite = ""
            for (_, line) in file.code where line.has("func ") || line.has("Tests") {
                let words = line.split(separator: " ")
                for (word, next) in zip(words, words.dropFirst()) {
                    let name = String(next.prefix(while: isName))
                    if word == "func" {
                        suites[suite, default: []].insert(name)
                    } else if ["struct", "extension"].contains(word), name.hasSuffix("Tests") {
                        suite = name
                        suites[suite] = suites[suite] ?? []
                    }
                }
            }
        }
        return suites
    }

    /// The tests in the inline code of a page.
    private static func references(in lines: [String]) -> [Reference] {
        var references: [Reference] = []
        var suite = ""
        for (index, line) in lines.enumerated() where line.has("`") {
            let parts = line.split(separator: "`", omittingEmptySubsequences: false)
            for (place, code) in parts.enumerated() where place % 2 == 1 {
                let words = code.split(separator: ".", omittingEmptySubsequences: false)
                guard let first = words.first else { continue }
                if !first.isEmpty {
                    let isSuite = first.hasSuffix("Tests") && first.allSatisfy(\.isLetter)
                    suite = isSuite ? String(first) : ""
                }
                guard !suite.isEmpty, words.count <= 2 else { continue }
                let method = words.count == 2 ? String(words[1]) : nil
                references.append(Reference(line: index + 1, suite: suite, method: method))
            }
        }
        return references
    }

    @Test("Every test that a page names exists")
    func names() throws {
        let suites = Self.suites(in: try SourceFile.all(in: "Tests"))
        var count = 0
        for page in try SourceFile.all(in: "docs", ["md"]) {
            for reference in Self.references(in: page.lines) {
                // A module of tests.
                if (try? SourceFile.all(of: reference.suite)) != nil { continue }
                count += 1
                let methods = suites[reference.suite]
                let isKnown = reference.method.map { methods?.contains($0) == true }
                if isKnown ?? (methods != nil) { continue }
                let name = reference.suite + (reference.method.map { "." + $0 } ?? "")
                Issue.record("\(page.path):\(reference.line): \(name)")
            }
        }
        #expect(count > 100)
    }

    @Test("A method without a suite belongs to the suite named before it")
    func references() {
        let lines = ["`ATests.one`, `.two`", "`.three`; `ATests`", "`.build` `x.y` `.four`"]
        let found = Self.references(in: lines).map { ($0.method ?? "-") + "\($0.line)" }
        #expect(found == ["one1", "two1", "three2", "-2", "build3"])
    }
}
