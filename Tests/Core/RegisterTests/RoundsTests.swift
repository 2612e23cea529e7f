import StoreModel
import Testing

@testable import Register

struct RoundsTests {
    @Test("Pauses double from 2 ms up to 50 ms if attempts are quick")
    func pauses() {
        var rounds = Rounds(now: .zero, deadline: .seconds(10), above: .zero)
        let pauses = (0..<20).map { _ in rounds.pause(now: .zero) }
        let doubling: [Duration] = [2, 4, 8, 16, 32].map { .milliseconds($0) }
        #expect(Array(pauses.prefix(5)) == doubling)
        #expect(pauses.dropFirst(5).allSatisfy { $0 == Rounds.pauseMax })
        for _ in 0..<100 { _ = rounds.pause(now: .zero) }
        let late = rounds.pause(now: .zero)
        #expect(late == .milliseconds(50), "No shift overflows.")
    }

    @Test("If attempts are slow, pauses take one, two and four times as long, up to 500 ms")
    func slowPauses() {
        let attempt = Duration.milliseconds(70)
        var rounds = Rounds(now: .zero, deadline: .seconds(10), above: .zero)
        var now = Duration.zero
        var pauses: [Duration] = []
        for _ in 0..<5 {
            now += attempt
            pauses.append(rounds.pause(now: now))
            now += .seconds(1)
            rounds.resume(at: now)
        }
        #expect(pauses == [70, 140, 280, 280, 280].map { .milliseconds($0) })
        let hung = rounds.pause(now: .nanoseconds(Int64.max))
        #expect(hung == .milliseconds(500))
        let backwards = rounds.pause(now: .zero)
        #expect(backwards == .milliseconds(50))
    }

    @Test("An operation gives up after three rounds in a row without a majority")
    func noMajority() {
        var rounds = Rounds(now: .zero, deadline: .seconds(10), above: .zero)
        let first = (0..<2).map { _ in rounds.mayRetryWithoutMajority() }
        rounds.majorityAnswered()
        let second = (0..<3).map { _ in rounds.mayRetryWithoutMajority() }
        #expect(first == [true, true])
        #expect(second == [true, true, false])
    }

    @Test("Finding out the result of an abandoned operation is bounded")
    func resolving() {
        var rounds = Rounds(now: .zero, deadline: .seconds(10), above: .zero)
        let allowed = (0...Rounds.resolveMax).map { _ in rounds.mayResolve() }
        #expect(allowed.count { $0 } == Rounds.resolveMax)
        #expect(allowed.last == false)
    }

    @Test("The deadline counts from the start, and an endless one does not overflow")
    func deadline() {
        let rounds = Rounds(now: .nanoseconds(5_000), deadline: .nanoseconds(10), above: .zero)
        #expect(!rounds.isOver(at: .nanoseconds(5_009)))
        #expect(rounds.isOver(at: .nanoseconds(5_010)))
        let endless = Rounds(now: .nanoseconds(5_000), deadline: .seconds(Int64.max), above: .zero)
        #expect(!endless.isOver(at: .nanoseconds(Int64.max)))
        #expect(Rounds(now: .nanoseconds(5), deadline: .seconds(-1), above: .zero).isOver(at: .nanoseconds(5)))
    }

    @Test("A missing row proves that an operation had no effect, for one minute")
    func absence() {
        let second = Duration.seconds(1)
        let rounds = Rounds(now: second, deadline: .seconds(10), above: .zero)
        #expect(rounds.canTrustAbsence(at: second))
        #expect(rounds.canTrustAbsence(at: second * 61))
        #expect(!rounds.canTrustAbsence(at: second * 61 + .nanoseconds(1)))
        #expect(!rounds.canTrustAbsence(at: .zero), "A clock that went backwards proves nothing.")
    }

    @Test("The highest ballot seen is remembered")
    func newest() {
        var rounds = Rounds(now: .zero, deadline: .seconds(1), above: ballot(3))
        rounds.saw(ballot(7))
        rounds.saw(ballot(5))
        #expect(rounds.newest == ballot(7))
    }
}
