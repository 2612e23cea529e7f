import MetadataStore
import Platform
import Runtime

/// Trims an idle engine, and returns free memory of the allocator to the system.
struct MemoryTrimmer: Worker {
    let name = "trim-memory"
    /// The pause bounds the cost of pages that are soon used again: 16 MiB of them every two seconds are two thousand
    /// page faults a second.
    let firstPause = Duration.seconds(2)
    let engine: RocksEngine
    var memory = FreeMemory()

    mutating func step() async -> NextStep {
        // An engine that has failed refuses the next request, which reports it.
        try? await self.engine.trimIfIdle()
        self.memory = await WorkerThreads.shared.run { [memory] in memory.givenBack() }
        return .after(self.firstPause)
    }
}
