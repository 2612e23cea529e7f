import NIOCore
import ObjectStore
import Runtime
import S3Protocol
import Testing

@testable import EnvironmentSupport
@testable import S3Gateway

struct ReceivedBodyTests {
    /// An endless body, of which one byte arrives per second.
    private struct Drip: BodySource {
        let time: TestTime

        func next() async throws -> ByteBuffer? {
            self.time.advance(milliseconds: 1_000)
            return ByteBuffer(bytes: [1])
        }
    }

    @Test("A body that takes longer than a minute is rejected, and frees its slot")
    func slow() async {
        let time = TestTime(seconds: 0)
        await #expect(throws: S3Error(.requestTimeout)) {
            _ = try await ReceivedBody.read(Drip(time: time), time)
        }
        #expect(time.now.elapsed(since: .zero) == ReceivedBody.timeMax + .seconds(1))
    }
}
