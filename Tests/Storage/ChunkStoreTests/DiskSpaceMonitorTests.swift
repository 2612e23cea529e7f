import Testing

@testable import ChunkStore

struct DiskSpaceMonitorTests {
    /// A disk of 1,000 GiB; the reserve takes 1 GiB, and 2 GiB more end the level `full`.
    private static func space(freeGiB: UInt64) -> DiskSpaceMonitor.Space {
        DiskSpaceMonitor.Space(freeBytes: freeGiB << 30, sizeBytes: 1_000 << 30)
    }

    private static let settings = ChunkStoreSettings(preallocationBytes: 2 << 30, reserveBytes: 1 << 30)

    @Test("Each change between enough, little and no free space is reported once")
    func levels() {
        var monitor = DiskSpaceMonitor(Self.settings)
        let steps: [(free: UInt64, isRefused: Bool, level: DiskSpaceMonitor.Level?)] = [
            (500, false, nil), (102, false, nil), (100, false, .low), (50, false, nil), (0, true, .full),
            (0, true, nil), (2, false, nil), (3, false, .low), (120, false, nil), (121, false, .enough),
            (102, false, nil),
        ]
        for step in steps {
            let level = monitor.update(Self.space(freeGiB: step.free), isRefused: step.isRefused)
            #expect(level == step.level, "\(step.free) GiB free")
        }
    }
}
