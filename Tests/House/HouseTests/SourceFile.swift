import Foundation
import Synchronization

/// One text file of the repository.
struct SourceFile: Sendable {
    /// Relative to the repository's root: "Sources/Base/Wire/FrameHeader.swift".
    let path: String
    /// The module or test target: "Wire" for "Sources/Base/Wire/FrameHeader.swift".
    ///
    /// The folders `Engine` and `API` of the feature `Jobs` are the modules "Jobs" and "JobsAPI".
    let target: String
    let text: String
    let lines: [String]
    /// The lines without comments and the contents of string literals; Swift only.
    let code: [(number: Int, text: String)]

    /// The repository's root.
    static let root = URL(fileURLWithPath: #filePath).resolvingSymlinksInPath().deletingLastPathComponent()
        .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()

    /// All text files below a directory with one of these extensions, sorted by path.
    ///
    /// Without hidden files and the fuzzer's corpus.
    ///
    /// - Throws: ``NoFiles`` if there is none: a rule must not pass because its folder has moved.
    static func all(in directory: String, _ extensions: Set<String> = ["swift"]) throws -> [SourceFile] {
        let files =
            extensions == ["swift"]
            ? Self.swift.filter { $0.path.hasPrefix(directory + "/") } : try Self.read(directory, extensions)
        guard !files.isEmpty else { throw NoFiles(directory: directory) }
        return files
    }

    /// The Swift files of a module or a test target, in whichever layer it is.
    static func all(of target: String) throws -> [SourceFile] {
        let files = Self.swift.filter { $0.target == target }
        guard !files.isEmpty else { throw NoFiles(directory: target) }
        return files
    }

    struct NoFiles: Error { let directory: String }

    /// The files that were read, by path: removing their comments is slow.
    private static let cache = Mutex<[String: SourceFile]>([:])

    private static let swift: [SourceFile] = ["Sources", "Tests"].flatMap { (try? Self.read($0, ["swift"])) ?? [] }

    private static func read(_ directory: String, _ extensions: Set<String>) throws -> [SourceFile] {
        let start = Self.root.appendingPathComponent(directory)
        guard FileManager.default.fileExists(atPath: start.path) else { return [] }
        let names = try FileManager.default.subpathsOfDirectory(atPath: start.path)
        return try names.sorted().filter { name in
            let folders = name.split(separator: "/")
            return extensions.contains((name as NSString).pathExtension)
                && !folders.contains { $0.hasPrefix(".") || $0 == "Corpus" }
                && !Self.isDirectory(start.appendingPathComponent(name))
        }.map { try SourceFile("\(directory)/\($0)") }
    }

    private static func isDirectory(_ file: URL) -> Bool {
        let target = file.resolvingSymlinksInPath()
        return (try? target.resourceValues(forKeys: [.isDirectoryKey]).isDirectory) ?? false
    }

    init(_ path: String) throws {
        self = try Self.cache.withLock { cache in
            if let known = cache[path] { return known }
            let url = Self.root.appendingPathComponent(path)
            let file = SourceFile(path: path, text: try String(contentsOf: url, encoding: .utf8))
            cache[path] = file
            return file
        }
    }

    init(path: String, text: String) {
        self.path = path
        let isFeatureAPI = path.hasPrefix("Sources/Features/") && Self.folder(3, of: path) == "API"
        self.target = Self.folder(2, of: path) + (isFeatureAPI ? "API" : "")
        self.text = text
        self.lines = text.split(separator: "\n", omittingEmptySubsequences: false).map(String.init)
        self.code = path.hasSuffix(".swift") ? Self.code(of: self.lines) : []
    }

    static func exists(_ path: String) -> Bool {
        FileManager.default.fileExists(atPath: Self.root.appendingPathComponent(path).path)
    }

    /// The layer: "Base" for "Sources/Base/Wire/FrameHeader.swift".
    var layer: String { Self.folder(1, of: self.path) }

    private static func folder(_ depth: Int, of path: String) -> String {
        path.split(separator: "/").dropFirst(depth).first.map(String.init) ?? ""
    }

    private static func code(of lines: [String]) -> [(number: Int, text: String)] {
        var isInText = false
        return lines.enumerated().map { index, line in
            let quotes = "\"\"\""
            let isBorder = line.has(quotes) && line.components(separatedBy: quotes).count == 2
            defer { if isBorder { isInText.toggle() } }
            return (index + 1, isInText ? "" : Self.code(of: line))
        }
    }

    private static func code(of line: String) -> String {
        let (quote, escape, slash) = (UInt8(ascii: "\""), UInt8(ascii: "\\"), UInt8(ascii: "/"))
        guard line.has("\"") || line.has("//") else { return line }
        var code: [UInt8] = []
        var isInString = false
        var previous = UInt8(ascii: " ")
        for byte in line.utf8 {
            let isQuote = byte == quote && previous != escape
            if isQuote { isInString.toggle() }
            if !isInString, byte == slash, previous == slash {
                code.removeLast()
                break
            }
            if !isInString || isQuote { code.append(byte) }
            previous = previous == escape && byte == escape ? UInt8(ascii: " ") : byte
        }
        return String(decoding: code, as: UTF8.self)
    }

    /// The lines compiled without a compilation condition; directives are left out.
    func lines(without condition: String) -> [(number: Int, text: String)] {
        // For each open `#if`: whether its current branch is compiled.
        var branches: [Bool] = []
        var kept: [(number: Int, text: String)] = []
        for (index, line) in self.lines.enumerated() {
            let text = line.drop { $0 == " " }
            if text.hasPrefix("#if ") {
                branches.append(text != "#if \(condition)")
            } else if text.hasPrefix("#else"), let last = branches.popLast() {
                branches.append(!last)
            } else if text.hasPrefix("#endif") {
                _ = branches.popLast()
            } else if !branches.contains(false) {
                kept.append((index + 1, line))
            }
        }
        return kept
    }

    /// Imported modules.
    var imports: [String] {
        self.code.compactMap { _, line in
            guard line.has("import") else { return nil }
            let words = line.split(separator: " ").map(String.init)
            guard let place = words.firstIndex(of: "import"), place <= 2, words.count > place + 1 else { return nil }
            let kinds: Set = ["class", "enum", "func", "let", "protocol", "struct", "typealias"]
            let name = kinds.contains(words[place + 1]) ? words.last : words[place + 1]
            return name?.split(separator: ".").first.map(String.init)
        }
    }

    /// Comments on a line, on up to `above` lines before it, and `below` lines after it.
    func comments(around number: Int, above: Int, below: Int) -> String {
        let start = max(0, number - 1 - above)
        let end = min(self.lines.count, number + below)
        return self.lines[start..<end].compactMap { line in
            line.range(of: "//").map { String(line[$0.upperBound...]) }
        }.joined(separator: " ")
    }
}

extension String {
    /// Whether the bytes of a text occur in this one; many times as fast as `contains`.
    func has(_ text: String) -> Bool { unsafe strstr(self, text) != nil }
}
