import Foundation
import Testing

/// The folders show the architecture, and each kind of addition has one place.
struct LayoutTests {
    /// From the bottom up.
    private static let layers = ["C", "Core", "Base", "Peer", "Storage", "Cluster", "API", "Program", "Simulation"]

    @Test("Sources has the nine layers, and a module imports only its own layer and lower ones")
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
