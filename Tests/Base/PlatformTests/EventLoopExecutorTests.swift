import NIOCore
import NIOPosix
import Runtime
import Testing

struct EventLoopExecutorTests {
    @Test("Tasks that prefer a loop share its executor, and all their jobs run on it")
    func jobs() async {
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        let executor = EventLoopExecutor.of(loop)
        #expect(executor === EventLoopExecutor.of(loop))
        let onLoop = await withTaskGroup(of: Bool.self) { group in
            for _ in 0..<1_000 {
                group.addTask(executorPreference: executor) {
                    await Task.yield()
                    return loop.inEventLoop
                }
            }
            return await group.reduce(0) { $0 + ($1 ? 1 : 0) }
        }
        #expect(onLoop == 1_000)
    }
}
