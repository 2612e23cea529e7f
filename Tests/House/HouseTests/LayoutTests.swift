import Foundation
import Testing

/// The folders show the architecture, and each kind of addition has one place.
struct LayoutTests {
    /// From the bottom up.
    private static let layers = [
        "C", "Core", "Base", "Peer", "Storage", "Cluster", "API", "Features", "Program", "Simulation",
    ]

    @Test("Sources has the ten layers, and a module imports only its own layer and lower ones")
    func layers() throws {
        let files = try SourceFile.all(in: "Sources", ["swift", "c", "h"])
        #expect(Set(files.map(\.layer)) == Set(Self.layers))
        let heights = Dictionary(files.map { ($0.target, Self.layers.firstIndex(of: $0.layer) ?? 0) }) { first, _ in
            first
        }
        for file in files {
            for module in file.imports where heights[module, default: 0] > heights[file.target, default: 0] {
                Issue.record("\(file.path) imports \(module) from a higher layer")
            }
        }
    }

    @Test("A feature has an engine, an API and pages of the console, and no engine imports the layer API")
    func features() throws {
        let files = try SourceFile.all(in: "Sources/Features", ["swift", "js"])
        #expect(Set(files.map { $0.path.split(separator: "/")[3] }) == ["API", "Engine", "Web"])
        let apis = Set(try SourceFile.all(in: "Sources/API").map(\.target))
        for engine in Set(files.filter { $0.path.has("/Engine/") }.map(\.target)).sorted() {
            #expect(Modules.imported.below(engine).intersection(apis).sorted() == [], "\(engine)")
            #expect(Modules.simulated.contains(engine), "\(engine) does not run in the simulation")
        }
    }

    @Test("The program embeds every file of the console")
    func consoleFiles() throws {
        let list = try SourceFile("Sources/C/CConsoleFiles/consolefiles.c").text
        let embedded = list.matches(of: /#embed "..\/..\/([^"]+)"/).map { "Sources/\($0.1)" }
        let files = try SourceFile.all(in: "Sources", ["css", "html", "js", "svg"]).map(\.path)
        #expect(embedded.sorted() == files.sorted())
    }

    @Test("No folder has more than 30 source files")
    func folders() throws {
        let files =
            try SourceFile.all(in: "Sources") + SourceFile.all(in: "Tests") + SourceFile.all(in: "cluster", ["py"])
        let folders = Dictionary(grouping: files) {
            ($0.path as NSString).deletingLastPathComponent
        }
        #expect(folders.filter { $0.value.count > 30 }.keys.sorted() == [])
    }

    @Test("No script edits Python's search path")
    func searchPath() throws {
        #expect(try SourceFile.all(in: "cluster", ["py"]).filter { $0.text.contains("sys.path") }.map(\.path) == [])
    }
}
