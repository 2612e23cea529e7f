import Foundation
import Testing

/// Regression tests of the fuzz targets: seed inputs, and inputs that once failed.
struct CorpusTests {
    /// Maximum length of a corpus file, in bytes.
    private static let fileBytesMax = 64 << 10

    private static let corpus = URL(fileURLWithPath: #filePath).deletingLastPathComponent().appendingPathComponent(
        "Corpus"
    )

    /// The inputs of a target by file name.
    private static func inputs(_ target: FuzzTarget) throws -> [(name: String, bytes: [UInt8])] {
        let directory = Self.corpus.appendingPathComponent(target.name)
        return try FileManager.default.contentsOfDirectory(atPath: directory.path).sorted().map {
            ($0, Array(try Data(contentsOf: directory.appendingPathComponent($0))))
        }
    }

    @Test("Every corpus input passes its target's checks", arguments: FuzzTarget.all)
    func replay(target: FuzzTarget) async throws {
        let inputs = try Self.inputs(target)
        #expect(inputs.count >= 3, "The fuzzer needs seed inputs.")
        for (name, bytes) in inputs {
            #expect(bytes.count <= Self.fileBytesMax, "\(name) is small")
            await #expect(throws: Never.self, "\(name)") { try await target.replay(bytes) }
        }
    }

    @Test("So does every prefix of a corpus input", arguments: FuzzTarget.all)
    func cutOff(target: FuzzTarget) async throws {
        for (name, bytes) in try Self.inputs(target) {
            for count in stride(from: 0, to: min(bytes.count, 4_096), by: 61) {
                await #expect(throws: Never.self, "\(name), \(count) bytes") {
                    try await target.replay(Array(bytes.prefix(count)))
                }
            }
        }
    }

    @Test("Every corpus directory has a target")
    func directories() throws {
        let names = try FileManager.default.contentsOfDirectory(atPath: Self.corpus.path)
        #expect(names.sorted() == FuzzTarget.all.map(\.name).sorted())
    }
}

extension FuzzTarget: CustomTestStringConvertible {
    var testDescription: String { self.name }
}
