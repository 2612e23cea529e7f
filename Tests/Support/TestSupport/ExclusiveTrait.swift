import Glibc
package import Testing

/// Runs the tests of a suite one at a time, after the tests without this trait have finished.
///
/// Swift Testing starts all tests at once, on a pool with one thread per processor. Tests that compute occupy these
/// threads for minutes, and meanwhile the timeouts of other tests would expire. The cases of one parameterized test
/// still run concurrently.
package struct ExclusiveTrait: SuiteTrait, TestTrait, TestScoping {
    private actor Turns {
        private var isTaken = false
        private var idlePeriods = 0
        /// Each test of the run waits here at most once.
        private var waiting: [CheckedContinuation<Void, Never>] = []

        func acquire() async {
            if self.isTaken { await withCheckedContinuation { self.waiting.append($0) } }
            self.isTaken = true
            // Swift Testing does not report which tests run. They have finished when the process uses almost no
            // processor time, for several periods in a row: one may be a stall.
            while self.idlePeriods < 4 {
                let beforeMicroseconds = clock()
                try? await Task.sleep(for: .milliseconds(250))
                let isIdle = clock() - beforeMicroseconds < 5_000
                self.idlePeriods = isIdle ? self.idlePeriods + 1 : 0
            }
        }

        func release() {
            if self.waiting.isEmpty {
                self.isTaken = false
            } else {
                self.waiting.removeFirst().resume()
            }
        }
    }

    private static let turns = Turns()

    package var isRecursive: Bool { true }

    /// The scope encloses all cases of a test, so that the wait counts toward no time limit.
    package func scopeProvider(for test: Test, testCase: Test.Case?) -> Self? {
        !test.isSuite && testCase == nil ? self : nil
    }

    @concurrent
    package func provideScope(
        for test: Test,
        testCase: Test.Case?,
        performing function: @concurrent @Sendable () async throws -> Void
    ) async throws {
        await Self.turns.acquire()
        do {
            try await function()
        } catch {
            await Self.turns.release()
            throw error
        }
        await Self.turns.release()
    }
}
