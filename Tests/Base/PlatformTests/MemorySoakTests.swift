import TestSupport
import Testing

@testable import Platform

/// The figures are those of the whole process, so they hold only if no large test ran before.
@Suite(.timers, .soak)
struct MemorySoakTests {
    @Test("Free memory between blocks that are in use is returned to the system")
    func freeMemory() throws {
        #expect(ProcessMemory.boundAllocator())
        var blocks: [[UInt8]] = (0..<1_024).map { _ in Array(repeating: 1, count: 1 << 16) }
        // All but the last of each eight, so that no end of an arena is free.
        for index in blocks.indices where index % 8 != 7 { blocks[index] = [] }
        let before = try #require(FreeMemory.bytes)
        let after = FreeMemory().givenBack().left
        #expect(before > after + 48 << 20)
        #expect(blocks.count == 1_024)
    }
}
