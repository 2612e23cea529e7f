import Foundation
import Testing

/// Every test that a plain `swift test` skips runs in some tier (docs/internals/testing.md).
struct TierTests {
    /// The files of test targets whose code contains one of `words`.
    private func files(with words: [String]) throws -> [SourceFile] {
        let files = try SourceFile.all(in: "Tests").filter { file in
            file.path.hasSuffix("Tests.swift") && file.target != "HouseTests"
                && file.code.contains { line in words.contains { line.text.contains($0) } }
        }
        try #require(!files.isEmpty)
        return files
    }

    @Test("Slow tests are in targets of the optimized build, which the step slow runs")
    func slow() throws {
        let manifest = try SourceFile("cluster/builds/simulation.swift").text
        for file in try self.files(with: [".slow", "Thoroughness"]) {
            guard file.text.contains(/\.slow[,)\n]|Thoroughness/) else { continue }
            #expect(manifest.contains("\"\(file.target)\""), "\(file.path)")
        }
    }

    @Test("Suites that assert limits have the name by which the tier soak selects them")
    func soak() throws {
        for file in try self.files(with: [".soak"]) {
            #expect(file.path.hasSuffix("SoakTests.swift"), "\(file.path)")
        }
    }

    @Test("Suites with sockets or timers have the trait that runs them alone")
    func exclusive() throws {
        let signs = ["TestServer.run", "PeerPair(", "Bootstrap(", "Task.sleep", ".timeLimit"]
        for file in try self.files(with: signs) {
            #expect(file.text.contains(/@Suite\(\.(sockets|timers)/), "\(file.path)")
        }
    }
}
