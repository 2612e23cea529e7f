import Runtime
import SimulatedRuntime
import Testing

struct LogLimiterTests {
    @Test("Messages beyond the limit are suppressed, and counted in the next one admitted")
    func limits() throws {
        try Simulator.run { simulator in
            let time = simulator.environment().time
            let limiter = LogLimiter(time, messagesMax: 2, interval: .seconds(60))
            #expect((0..<5).map { _ in limiter.admit() } == [0, 0, nil, nil, nil])
            await time.sleep(for: .seconds(59))
            #expect(limiter.admit() == nil)
            await time.sleep(for: .seconds(1))
            #expect((0..<3).map { _ in limiter.admit() } == [4, 0, nil])
        }
    }
}
