import Foundation
import Testing

/// The pages match the code: names, references and links.
struct DocumentTests {
    private func pages() throws -> [SourceFile] {
        try SourceFile.all(in: "docs", ["md"])
            + ["README.md", "CONTRIBUTING.md", "CHANGELOG.md", "SECURITY.md"].filter(SourceFile.exists).map {
                try SourceFile($0)
            }
    }

    /// Names in backquotes in the first column of a page's tables.
    private func firstColumn(_ page: SourceFile) -> Set<String> {
        Set(
            page.lines.compactMap { line in
                let match = line.wholeMatch(of: /\| `([a-z0-9_.]+)` \|.*/)
                return match.map { String($0.1) }
            }
        )
    }

    @Test("docs/reference/metrics.md lists exactly the metrics of the code")
    func metrics() throws {
        let instrument = /(?:Counter|Gauge|Meter|Recorder|Timer)\(\s*label:\s*"([a-z0-9_]+)"/
        let sampled = /(?:set|replace)Gauge\(\s*"([a-z0-9_]+)"/
        var names: Set<String> = []
        for file in try SourceFile.all(in: "Sources")
        where ["Counter(", "Gauge(", "Meter(", "Recorder(", "Timer("].contains(where: file.text.has) {
            names.formUnion(file.text.matches(of: instrument).map { String($0.1) })
            names.formUnion(file.text.matches(of: sampled).map { String($0.1) })
        }
        let listed = self.firstColumn(try SourceFile("docs/reference/metrics.md"))
        #expect(names.count > 10)
        #expect(names.subtracting(listed).sorted() == [], "not listed")
        #expect(listed.subtracting(names).sorted() == [], "not in the code")
    }

    @Test("docs/reference/settings.md lists exactly the settings of the code")
    func settings() throws {
        let setting = /Setting\(\s*"([a-z0-9_.]+)"/
        var names: Set<String> = []
        for file in try SourceFile.all(of: "NodeSettings") {
            names.formUnion(file.text.matches(of: setting).map { String($0.1) })
        }
        let listed = self.firstColumn(try SourceFile("docs/reference/settings.md"))
        #expect(names.count > 5)
        #expect(names.subtracting(listed).sorted() == [], "not listed")
        #expect(listed.subtracting(names).sorted() == [], "not in the code")
    }

    @Test("docs/reference/operations.md lists every operation of the gateway as implemented")
    func operations() throws {
        // The page lists S3's operations for each configuration, and `OPTIONS`.
        let ownNames: Set = [
            "GetBucketConfiguration", "PutBucketConfiguration", "DeleteBucketConfiguration", "Preflight",
        ]
        let names = try SourceFile.all(in: "Sources").filter { $0.text.has("S3Operation(") }.flatMap { file in
            file.text.matches(of: /S3Operation\(\s*"([A-Za-z0-9]+)"/).map { String($0.1) }
        }
        let page = try SourceFile("docs/reference/operations.md")
        let words = page.lines.filter { !$0.contains("| 501 |") }.flatMap { line in
            line.split { !$0.isLetter && !$0.isNumber }.map(String.init)
        }
        #expect(names.count > 30)
        #expect(Set(names).subtracting(ownNames).subtracting(words).sorted() == [])
    }

    @Test("Every relative link of the pages resolves")
    func links() throws {
        let link = /\]\(([^)\s]+)\)/
        for page in try self.pages() {
            let directory = (page.path as NSString).deletingLastPathComponent
            for (index, line) in page.lines.enumerated() {
                for match in line.matches(of: link) {
                    let target = String(match.1.prefix { $0 != "#" })
                    guard !target.isEmpty, !target.contains("://"), !target.hasPrefix("mailto:") else { continue }
                    let path = directory.isEmpty ? target : directory + "/" + target
                    #expect(SourceFile.exists(path), "\(page.path):\(index + 1): \(target)")
                }
            }
        }
    }

    @Test("Every page and source file that code or pages refer to exists")
    func references() throws {
        let page = /docs\/[A-Za-z0-9_\/.-]+\.md/
        let code = /(?:Sources|Tests)\/[A-Za-z0-9_\/.+-]+\.swift/
        var files = try SourceFile.all(in: "Sources", ["swift", "c", "h"])
        files += try SourceFile.all(in: "Tests").filter { !$0.path.contains("HouseTests") }
        files += try self.pages()
        for file in files {
            for (index, line) in file.lines.enumerated() where line.has(".md") || line.has(".swift") {
                let named = line.matches(of: page).map { String($0.0) } + line.matches(of: code).map { String($0.0) }
                for path in named where !SourceFile.exists(path) {
                    Issue.record("\(file.path):\(index + 1): \(path)")
                }
            }
        }
    }

    @Test("Each decision has a number of its own")
    func decisions() throws {
        var numbers: [String: String] = [:]
        for page in try SourceFile.all(in: "docs/decisions", ["md"]) {
            let name = (page.path as NSString).lastPathComponent
            // The index.
            if name == "README.md" { continue }
            #expect(name.wholeMatch(of: /\d{4}-[a-z0-9-]+\.md/) != nil, "\(name)")
            let number = String(name.prefix(4))
            #expect(numbers[number] == nil, "\(name) and \(numbers[number] ?? "")")
            numbers[number] = name
        }
        #expect(numbers.count >= 2)
    }
}
