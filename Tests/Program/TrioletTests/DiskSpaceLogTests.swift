import Logging
import NodeSettings
import Testing

@testable import NodeProcess
@testable import triolet

struct DiskSpaceLogTests {
    private static let gibibyte: UInt64 = 1 << 30

    @Test("Low and full disks are warnings, once each, and free space is logged again")
    func levels() {
        var log = DiskSpaceLog(reserveBytes: Self.gibibyte)
        func level(_ free: Double) -> Logger.Level? {
            let freeBytes = UInt64(free * Double(Self.gibibyte))
            return log.next(freeBytes: freeBytes, sizeBytes: 100 * Self.gibibyte)?.level
        }
        #expect(level(50) == nil)
        #expect(level(9) == .warning)
        #expect(level(5) == nil)
        #expect(level(1) == .warning)
        // A state improves only with an eighth more space than its bound.
        #expect(level(1.05) == nil)
        #expect(level(11) == .warning)
        #expect(level(11) == nil)
        #expect(level(20) == .info)
    }
}
