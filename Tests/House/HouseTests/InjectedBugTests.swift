import Testing

/// Injected bugs are compiled into simulation builds only (docs/internals/testing.md).
struct InjectedBugTests {
    private static let condition = "INJECTED_BUGS"
    /// Targets that `triolet` does not link.
    private static let simulation: Set = ["SimulatedRuntime", "Simulation", "triolet-sim"]

    /// Names of all injected bugs, from the enumeration that declares them.
    private func names(in files: [SourceFile]) -> Set<String> {
        let text = files.first { $0.path.hasSuffix("/InjectedBug.swift") }?.text ?? ""
        return Set(text.matches(of: /case ([A-Za-z]+) =/).map { String($0.1) })
    }

    @Test("The product refers to injected bugs only under their compilation condition")
    func product() throws {
        let files = try SourceFile.all(in: "Sources").filter {
            !Self.simulation.contains($0.target)
        }
        let names = self.names(in: files)
        #expect(names.count > 60)
        let types: Set = ["InjectedBug", "InjectedBugs", "injectedBugs"]
        for file in files where names.union(types).contains(where: file.text.has) {
            for (number, line) in file.lines(without: Self.condition) {
                let words = line.split { !$0.isLetter && !$0.isNumber }.map(String.init)
                for word in words where names.contains(word) || types.contains(word) {
                    Issue.record("\(file.path):\(number): \(word) outside #if \(Self.condition)")
                }
            }
        }
    }

    @Test("No line that ships is in the else branch of an injected bug, where no test compiles it")
    func noElse() throws {
        for file in try SourceFile.all(in: "Sources") {
            var open: [Bool] = []
            for (number, line) in file.code {
                let text = line.drop { $0 == " " }
                if text.hasPrefix("#if") { open.append(text.contains(Self.condition)) }
                if text.hasPrefix("#endif") { open.removeLast() }
                let isElse = text.hasPrefix("#else") && open.last == true
                let isNegated = text.hasPrefix("#if !\(Self.condition)")
                if isElse || isNegated && !Self.simulation.contains(file.target) {
                    Issue.record("\(file.path):\(number): \(text)")
                }
            }
        }
    }

    @Test("Lines under a compilation condition are recognized")
    func lines() {
        let text = """
            a
            #if X
            b
            #if os(Linux)
            c
            #endif
            #else
            d
            #endif
            #if !X
            e
            #endif
            f
            """
        let lines = SourceFile(path: "Sources/X/Y.swift", text: text).lines(without: "X")
        #expect(lines.map(\.text) == ["a", "d", "e", "f"])
        #expect(lines.map(\.number) == [1, 8, 11, 13])
    }
}
