import CommandSupport
import LoadGenerator
import Testing

@testable import NodeSettings
@testable import triolet

struct BenchTextTests {
    @Test(
        "Numbers have three significant digits",
        arguments: [(0, "0"), (0.0123, "0.012"), (1.234, "1.23"), (12.34, "12.3"), (123.4, "123"), (123_456, "123456")]
            as [(Double, String)]
    )
    func numbers(value: Double, text: String) {
        #expect(BenchText.number(value) == text)
    }

    @Test("Sizes of workloads have the same units as other sizes")
    func sizes() {
        #expect(BenchWorkload("put:64KiB:4", bytes: ByteSize.bytes)?.size == 65_536)
        #expect(BenchWorkload("put:64:4", bytes: ByteSize.bytes)?.size == 64)
        #expect(BenchWorkload("put:64X:4", bytes: ByteSize.bytes) == nil)
    }
}
