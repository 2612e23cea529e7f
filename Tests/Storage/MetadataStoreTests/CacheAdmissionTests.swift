import Foundation
import Runtime
import TestSupport
import Testing

@testable import MetadataStore

/// Which blocks a full block cache admits, by the reads of files that lookups cause.
///
/// Needs a file system with `RWF_NOWAIT`, such as ext4 or XFS.
struct CacheAdmissionTests {
    /// Each has a block of its own; the cache has room for a fifth of them.
    private static let count = 4_000

    private static func key(_ number: Int) -> [UInt8] {
        [UInt8(number / 256), UInt8(number % 256)]
    }

    /// An engine whose rows are in a table, and whose cache is full of the first half.
    private static func engine(in directory: TemporaryDirectory) async throws -> RocksEngine {
        let engine = try RocksEngine(
            path: directory.path,
            settings: RocksSettings(blockCacheBytes: 2 << 20)
        )
        var batch = RowBatch()
        for number in 0..<Self.count {
            batch.put(.rows, Self.key(number), [UInt8](repeating: 7, count: 2_100))
        }
        try await engine.commit(batch, durable: true)
        try await engine.trimIfIdle()
        _ = try await engine.scan(.rows, from: [], to: nil, limit: Self.count / 2)
        return engine
    }

    /// Read calls that lookups of these rows make, on this thread.
    private static func reads(_ numbers: some Sequence<Int>, in engine: RocksEngine) throws -> Int {
        func calls() throws -> Int {
            let file = try #require(FileHandle(forReadingAtPath: "/proc/thread-self/io"))
            let words = String(decoding: try file.read(upToCount: 1_000) ?? Data(), as: UTF8.self)
                .split(whereSeparator: \.isWhitespace)
            return try #require(words.firstIndex(of: "syscr:").flatMap { Int(words[$0 + 1]) })
        }
        let (first, before) = (try calls(), try calls())
        for number in numbers { #expect(engine.tryGet(.rows, Self.key(number)) != .wouldBlock) }
        // Without those that read the counter.
        return try calls() - before - (before - first)
    }

    @Test("A full cache admits every block of indexes and filters, and few data blocks")
    func full() async throws {
        let directory = try TemporaryDirectory()
        let engine = try await Self.engine(in: directory)
        let cold = 3_000..<3_320
        #expect((320...326).contains(try Self.reads(cold, in: engine)))
        #expect((290...310).contains(try Self.reads(cold, in: engine)), "One in 16 is cached.")
        await engine.close()
    }

    @Test("A full cache soon admits each block of a repeated sequence", arguments: [1, 2, 16, 32])
    func hot(rows: Int) async throws {
        let directory = try TemporaryDirectory()
        let engine = try await Self.engine(in: directory)
        let hot = 3_000..<(3_000 + rows)
        _ = try Self.reads(repeatElement(hot, count: 200).joined(), in: engine)
        #expect(try Self.reads(hot, in: engine) == 0)
        await engine.close()
    }
}
