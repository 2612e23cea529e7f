import EventLoopSupport
import NIOCore
import NIOPosix
import Platform
import Runtime
import TestSupport
import Testing

@Suite(.timers, .soak)
struct SleepSoakTests {
    @Test("A sleep lasts at least its duration by the monotonic clock")
    func duration() async {
        let time = SystemTime()
        let before = time.nanoseconds
        await time.sleep(for: .milliseconds(20))
        #expect(time.nanoseconds - before >= 20_000_000)
    }

    @Test("A sleep ends early when its task is cancelled")
    func cancelledSleep() async {
        let time = SystemTime()
        let due = time.now.advanced(by: .seconds(50))
        let task = Task { await time.sleep(for: .seconds(50)) }
        task.cancel()
        await task.value
        #expect(time.now < due)
    }

    @Test("A shutdown waits for the sleeping tasks that it has cancelled")
    func cancelledByShutdown() async {
        let background = TaskBackground()
        background.run { while !Task.isCancelled { try? await Task.sleep(for: .seconds(60)) } }
        #expect(await background.finish(within: .milliseconds(50)) == 0)
    }

    @Test("On an event loop, too, a sleep lasts its time, and ends early if cancelled")
    func sleepOnLoop() async throws {
        let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        let loop = group.next()
        let executor = LoopExecutor(loop)
        let lasted = await executor.run {
            #expect(loop.inEventLoop)
            let before = NIODeadline.now()
            await SystemTime().sleep(for: .milliseconds(20))
            #expect(loop.inEventLoop)
            return NIODeadline.now() - before
        }
        #expect(lasted >= .milliseconds(20))
        let sleeper = Task {
            await executor.run { await SystemTime().sleep(for: .seconds(60)) }
        }
        sleeper.cancel()
        await sleeper.value
        try await group.shutdownGracefully()
    }
}
