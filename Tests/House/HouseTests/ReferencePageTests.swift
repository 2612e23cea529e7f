import Testing

/// Documents and code agree: commands, admin API, cited sections.
struct ReferencePageTests {
    @Test("Every command is listed in docs/reference/cli.md")
    func commands() throws {
        let page = try SourceFile("docs/reference/cli.md").text
        var names: Set<String> = []
        // A type that is nested in its command has a deeper indent than these.
        var outerNames: Set<String> = []
        for file in try SourceFile.all(in: "Sources") where file.layer != "Simulation" {
            for line in file.lines where line.has("commandName") {
                guard let match = line.firstMatch(of: /commandName: "([a-z-]+)"/) else { continue }
                names.insert(String(match.1))
                if line.prefix(while: \.isWhitespace).count <= 8 {
                    outerNames.insert(String(match.1))
                }
            }
        }
        #expect(outerNames.count > 10)
        // The program itself and the hidden command of the chart have no entry.
        for name in names.subtracting(["triolet", "rollout"]) {
            // A subcommand may stand in the synopsis of its command instead of in the table.
            let entry = "`triolet ([a-z]+ )?\(name)`"
            let synopsis = #"\n    triolet [a-z]+ (.*[ |(\[])?\#(name)[ |)\]\n]"#
            let pattern = outerNames.contains(name) ? entry : "\(entry)|\(synopsis)"
            #expect(page.contains(try Regex(pattern)), "\(name)")
        }
    }

    @Test("Every section that a comment cites is in its page")
    func sections() throws {
        var titles: [String: Set<String>] = [:]
        for page in try SourceFile.all(in: "docs", ["md"]) {
            let headings = page.lines.filter { $0.hasPrefix("#") }
            titles[page.path] = Set(headings.map { String($0.drop { $0 == "#" || $0 == " " }) })
        }
        let citation = /(docs\/[A-Za-z0-9_\/.-]+\.md),? "([^"]+)"/
        for file in try SourceFile.all(in: "Sources") {
            for (index, line) in file.lines.enumerated() where line.contains("docs/") {
                // The title may stand on the next line of the comment.
                let next = file.lines.dropFirst(index + 1).first ?? ""
                let text = line + " " + next.drop { $0 == "/" || $0 == " " }
                for match in text.matches(of: citation) {
                    guard let known = titles[String(match.1)] else { continue }
                    let title = String(match.2)
                    #expect(known.contains(title), "\(file.path):\(index + 1): \(title)")
                }
            }
        }
    }
}
