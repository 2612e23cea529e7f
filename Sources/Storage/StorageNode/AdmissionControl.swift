import PeerProtocol
import Register
import Runtime
import StoreModel
import Synchronization
import Wire

/// Admission control: bounds the requests in flight, and the memory that they take.
///
/// Reads and writes of chunks take the memory of their disk instead, so that a disk that hangs holds none that other
/// disks need.
final class AdmissionControl: Sendable {
    private let requestsMax: Int
    private let inFlight = Mutex(0)
    private let rows: MemoryLimiter
    private let pulls: MemoryLimiter
    private let repairs: MemoryLimiter
    private let relayPulls: MemoryLimiter

    /// `disks` counts that of the data directory, too.
    init(_ settings: StorageNodeSettings, disks: Int) {
        self.requestsMax = settings.requestsMax
        self.rows = MemoryLimiter(bytes: settings.rowBytesMax)
        self.pulls = MemoryLimiter(bytes: settings.pullBytesMax)
        self.repairs = MemoryLimiter(bytes: settings.repairBytesPerDisk * disks)
        self.relayPulls = MemoryLimiter(bytes: Limit.relayPullBuffers * settings.relayBytesMax)
    }

    /// Requests in flight.
    var count: Int { self.inFlight.withLock { $0 } }

    /// Executes a request once there is memory for it.
    ///
    /// - Returns: nil, with nothing executed, if too many requests are in flight.
    func run<Value>(_ request: PeerRequest, _ work: () async -> Value) async -> Value? {
        let isAdmitted = self.inFlight.withLock { count in
            guard count < self.requestsMax else { return false }
            count += 1
            return true
        }
        guard isAdmitted else { return nil }
        defer { self.inFlight.withLock { $0 -= 1 } }
        guard let (budget, bytes) = self.memory(for: request) else { return await work() }
        let share = min(bytes, budget.total)
        await budget.take(share)
        defer { budget.release(share) }
        return await work()
    }

    private func memory(for request: PeerRequest) -> (MemoryLimiter, bytes: Int)? {
        switch request {
        case .register(_, .accept(_, let value, _, _)): return (self.rows, value.byteCount)
        case .register(_, .repair(_, let value)): return (self.rows, value.byteCount)
        case .scan, .heldRows: return (self.rows, RowScan.pageBytes)
        case .install(let request):
            return (self.rows, request.rows.reduce(0) { $0 + $1.value.byteCount })
        case .pullChunk(let request):
            switch request.kind {
            case .ordinary: return (self.pulls, Limit.chunkBytes)
            case .repair: return (self.repairs, Limit.chunkBytes)
            case .short: return (self.repairs, PullRequest.shortBytes)
            case .relayed: return (self.relayPulls, Limit.chunkBytes)
            }
        // The content, and the encoded chunk.
        case .composeChunk: return (self.pulls, 2 * Limit.chunkBytes)
        // The results, and one source. Without the stripe table of a parity chunk, the results get buffers of the
        // largest size.
        case .rebuildChunks(let request):
            let code = request.stripe.code
            let hasParity = request.sources.keys.contains { $0 >= code.data }
            let bytes = hasParity ? request.chunkBytes + Limit.blockBytes : Limit.chunkBytes
            return (self.repairs, (code.parity + 1) * min(bytes, Limit.chunkBytes))
        case .writeChunk, .relayChunk, .writeChunkAndManifest, .readChunk, .scrubChunks: return nil
        case .register, .fence, .dropManifest, .pushLayout, .describe, .digests, .ballots, .announce, .inFlight,
            .haveChunks, .listChunks, .dropCopies, .fences, .raiseFences, .floors, .raiseFloors, .change, .format,
            .clock, .idleTime, .compareRows, .usage, .batch, .admin, .heartbeat, .redundancy:
            return nil
        }
    }
}
