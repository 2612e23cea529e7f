import Foundation
import Testing

/// Keeps phrases out that name no machine and no value, and that no reader searches for.
///
/// "Returns the newest layout to the caller" says what "whoever asks is told" does not.
struct WordsTests {
    private static let phrases = [
        "whoever", "whom", "nobody", "somebody", "everybody", "anybody", "at hand", "in the way", "rid of", "by itself",
    ]

    /// Files that may have these phrases, and why.
    private static let exceptions = [
        "Tests/House/HouseTests/WordsTests.swift": "It names them.",
        "deploy/debian/copyright": "The text of a licence.",
    ]

    /// Finds whole words in any case.
    ///
    /// Between words of a phrase may be anything but letters, as in a comment of several lines. `NSRegularExpression`:
    /// `Regex` takes minutes for the repository in a debug build.
    private static func expression() throws -> NSRegularExpression {
        let phrases = self.phrases.map { $0.replacing(" ", with: "[^A-Za-z]+") }
        return try NSRegularExpression(
            pattern: "(?<![A-Za-z])(" + phrases.joined(separator: "|") + ")(?![A-Za-z])",
            options: .caseInsensitive
        )
    }

    /// The phrases in a text; `line` is that of the last word, and counts from 1.
    private static func find(in text: String) throws -> [(line: Int, phrase: String)] {
        let units = text as NSString
        let matches = try self.expression().matches(in: text, range: NSRange(location: 0, length: units.length))
        return matches.map { match in
            let end = units.substring(to: match.range.location + match.range.length)
            let words = units.substring(with: match.range).split { !$0.isLetter }
            return (end.count { $0 == "\n" } + 1, words.joined(separator: " ").lowercased())
        }
    }

    /// Extensions of text files besides Swift; scripts have none.
    private static let extensions: Set = ["", "c", "chaos", "h", "md", "py", "service", "sh", "toml", "txt", "yaml"]

    private static let pages = ["README.md", "CONTRIBUTING.md", "CHANGELOG.md", "SECURITY.md", "Package.swift"]

    @Test(
        "Code, tests and pages have none of the forbidden words",
        arguments: ["Sources", "Tests", "docs", "cluster", "deploy", ""]
    )
    func words(directory: String) throws {
        let files =
            directory.isEmpty
            ? try Self.pages.filter(SourceFile.exists).map { try SourceFile($0) }
            : try SourceFile.all(in: directory, Self.extensions.union(["swift"]))
        #expect(!files.isEmpty)
        for file in files where Self.exceptions[file.path] == nil {
            for (line, phrase) in try Self.find(in: file.lines.joined(separator: "\n")) {
                Issue.record("\(file.path):\(line): \(phrase)")
            }
        }
    }

    @Test("Phrases are found in any case and across lines, parts of words are not")
    func find() throws {
        let lines = ["/// Nobody's key is at", "/// hand; whomever", "x.whom(by: itself, whoevers)"]
        let found = try Self.find(in: lines.joined(separator: "\n"))
        #expect(found.map(\.line) == [1, 2, 3, 3])
        #expect(found.map(\.phrase) == ["nobody", "at hand", "whom", "by itself"])
    }
}
