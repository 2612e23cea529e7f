import EventLoopSupport
import NIOCore
import NIOPosix
import Runtime
import Synchronization
import TestSupport
import Testing

@testable import Platform

@Suite(.timers)
struct SystemEnvironmentTests {
    #if canImport(Glibc)
    @Test("The allocator accepts the settings of nodes")
    func allocator() {
        #expect(ProcessMemory.boundAllocator())
    }
    #endif

    @Test("The monotonic clock advances, and the wall clock is in this century")
    func clocks() async throws {
        let time = SystemTime()
        let before = time.nanoseconds
        #expect(try await eventually { time.nanoseconds > before })
        #expect(time.wallMicroseconds > 1_700_000_000_000_000)
        #expect(time.wallMicroseconds < 4_000_000_000_000_000)
    }

    @Test("Random numbers differ between calls and threads")
    func random() async {
        let numbers = await withTaskGroup(of: [UInt64].self) { group in
            for _ in 0..<8 {
                group.addTask { (0..<100).map { _ in SystemRandom().next() } }
            }
            return await group.reduce(into: Set<UInt64>()) { $0.formUnion($1) }
        }
        #expect(numbers.count == 800)
        #expect(!numbers.contains(0))
    }

    @Test("Workers return the result of the work")
    func workers() async {
        let workers = WorkerThreads(threads: 2)
        let sums = await withTaskGroup(of: Int.self) { group in
            for number in 0..<50 { group.addTask { await workers.run { number * 2 } } }
            return await group.reduce(0, +)
        }
        #expect(sums == 49 * 50)
        await workers.shutdown()
        // Work after the shutdown returns, too.
        #expect(await workers.run { 7 } == 7)
    }

    @Test("Background tasks keep the caller's event loop and request, unless they take long")
    func backgroundLoop() async throws {
        let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        let loop = group.next()
        let background = TaskBackground()
        let request = RequestContext(id: 7)
        let (short, long) = (AsyncPromise<Bool>(), AsyncPromise<Bool>())
        await LoopExecutor(loop).run {
            RequestContext.$current.withValue(request) {
                _ = background.run {
                    short.fulfil(loop.inEventLoop && RequestContext.current == request)
                }
                _ = background.runLong {
                    long.fulfil(!loop.inEventLoop && RequestContext.current == nil)
                }
            }
        }
        #expect(await short.value)
        #expect(await long.value)
        #expect(await background.finish(within: .seconds(20)) == 0)
        try await group.shutdownGracefully()
    }

    @Test("Background tasks are not bound to an event loop to which their caller is not bound")
    func unboundCaller() async throws {
        let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        let loop = group.next()
        let background = TaskBackground()
        let isOnLoop = AsyncPromise<Bool>()
        loop.execute { background.run { isOnLoop.fulfil(loop.inEventLoop) } }
        #expect(await !isOnLoop.value)
        #expect(await background.finish(within: .seconds(20)) == 0)
        try await group.shutdownGracefully()
    }

    @Test("The shutdown waits for background tasks")
    func finishes() async {
        let background = TaskBackground()
        let done = Counter()
        for _ in 0..<20 {
            background.run {
                try? await Task.sleep(for: .milliseconds(20))
                done.add()
            }
        }
        #expect(await background.finish(within: .seconds(20)) == 0)
        #expect(done.count == 20)
        #expect(await background.finish(within: .seconds(20)) == 0)
    }

    @Test("Background tasks that do not end are cancelled after the timeout")
    func cancels() async throws {
        let background = TaskBackground()
        background.run { while !Task.isCancelled { try? await Task.sleep(for: .seconds(60)) } }
        _ = await background.finish(within: .milliseconds(50))
        #expect(try await eventually { background.count == 0 })
    }

    @Test("Tasks that ignore cancellation do not block the shutdown")
    func stubborn() async {
        let background = TaskBackground()
        let gate = AsyncPromise<Void>()
        background.run { await gate.value }
        #expect(await background.finish(within: .milliseconds(20)) == 1)
        gate.fulfil(())
        #expect(await background.finish(within: .seconds(20)) == 0)
    }
}

final class Counter: Sendable {
    private let state = Mutex(0)

    var count: Int { self.state.withLock { $0 } }

    func add() { self.state.withLock { $0 += 1 } }
}
