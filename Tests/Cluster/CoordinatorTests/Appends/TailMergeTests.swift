import StoreModel
import TestSupport
import Testing

@testable import Coordinator

/// Merges bound the runs of an object that grows, and copy each byte only a few times.
struct TailMergeTests {
    private static func run(_ length: UInt64) -> SegmentRun {
        SegmentRun(manifest: ManifestID(partition: .system, creationBallot: .zero), length: length)
    }

    /// Appends pieces to an object of 64 MiB; returns the most runs that it had, and the bytes that merges have read.
    private static func append(_ pieces: [UInt64]) -> (runsMax: Int, copied: UInt64) {
        var runs = [Self.run(64 << 20)]
        var result: (runsMax: Int, copied: UInt64) = (0, 0)
        for piece in pieces {
            let merge = TailMerge(runs, extents: [])
            let tail = (runs.bytes ?? 0) - merge.keptBytes
            #expect(tail <= TailMerge.bytesMax && merge.runs.first == runs.first)
            runs = merge.followed(by: [Self.run(tail + piece)], extents: []).runs
            result = (max(result.runsMax, runs.count), result.copied + tail)
        }
        return result
    }

    @Test("10,000 appends of 1 KiB never have 40 runs, and copy each byte at most four times")
    func equalPieces() {
        let result = Self.append(Array(repeating: 1_024, count: 10_000))
        #expect(result.runsMax < 40)
        #expect(result.copied <= 4 * 10_000 * 1_024)
    }

    @Test("Pieces of any sizes have few runs", arguments: UInt64(0)..<4)
    func anyPieces(seed: UInt64) {
        var random = SplitMix64(seed: seed)
        let pieces = (0..<1_000).map { _ in UInt64(1) << UInt64.random(in: 0...14, using: &random) }
        let result = Self.append(pieces)
        #expect(result.runsMax < 100)
        #expect(result.copied <= 7 * pieces.reduce(0, +))
    }

    @Test("A run of 1 MiB is never copied, nor is anything before it")
    func largeRun() {
        let runs = Array(repeating: Self.run(10), count: 20) + [Self.run(TailMerge.smallRunBytes), Self.run(10)]
        #expect(TailMerge(runs, extents: []).runs == runs)
    }
}
