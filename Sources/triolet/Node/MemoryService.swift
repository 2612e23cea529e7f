import MetadataStore
import Platform
import ServiceLifecycle

/// Periodically trims an idle engine, and returns free memory of the allocator to the system.
struct MemoryService: Service {
    /// Bounds the cost of pages that are soon used again: 16 MiB of them every two seconds are two
    /// thousand page faults a second.
    private static let interval = Duration.seconds(2)

    let engine: RocksEngine

    func run() async throws {
        await cancelWhenGracefulShutdown {
            var memory = FreeMemory()
            while (try? await Task.sleep(for: Self.interval)) != nil {
                // An engine that has failed refuses the next request, which reports it.
                try? await self.engine.trimIfIdle()
                memory = await WorkerThreads.shared.run { [memory] in memory.givenBack() }
            }
        }
    }
}
