import Runtime
import Testing

struct MonotonicInstantTests {
    private let instant = MonotonicInstant(nanoseconds: 5_000_000_007)

    @Test("The duration between two instants leads from one to the other", arguments: [0, 1, 999])
    func distance(milliseconds: Int) {
        let other = self.instant.advanced(by: .milliseconds(milliseconds))
        #expect(self.instant.duration(to: other) == .milliseconds(milliseconds))
        #expect(other.duration(to: self.instant) == .milliseconds(-milliseconds))
        #expect(other.advanced(by: .milliseconds(-milliseconds)) == self.instant)
    }

    @Test("Instants stop at the ends of the clock")
    func ends() {
        #expect(self.instant.advanced(by: .seconds(-6)).nanoseconds == 0)
        #expect(self.instant.advanced(by: .seconds(Int64.max)).nanoseconds == .max)
        let (first, last) = (MonotonicInstant(nanoseconds: 0), MonotonicInstant(nanoseconds: .max))
        #expect(first.advanced(by: first.duration(to: last)) == last)
        #expect(last.advanced(by: last.duration(to: first)) == first)
    }

    @Test("No time has elapsed since a later instant")
    func elapsed() {
        let later = self.instant.advanced(by: .nanoseconds(3))
        #expect(later.elapsed(since: self.instant) == .nanoseconds(3))
        #expect(self.instant.elapsed(since: later) == .zero)
    }
}
