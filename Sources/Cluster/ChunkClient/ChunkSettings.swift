import StoreModel

#if INJECTED_BUGS
package import Runtime
#endif

/// Timeouts and bounds of chunk reads and writes, with defaults for production.
package struct ChunkSettings: Sendable {
    /// How long each chunk after the first of a body waits for memory.
    ///
    /// This stays within client timeouts. The first chunk waits less, as a retry is then cheap.
    static let memoryTimeout = Duration.seconds(60)

    /// Timeout of one replica that stores, returns or pulls one chunk.
    package var chunkTimeout: Duration = .seconds(10)
    /// Chunks of one request in each stage: on the coordinator, and on the hops through a relay.
    package var parallelChunks = 3
    /// Chunks that one independent copy pulls at once.
    package var parallelPulls = 4
    /// How long a copy retries a chunk before it fails: long enough for a node to restart.
    package var pullTimeout: Duration = .seconds(20)
    /// Delay before the first retry; it doubles with each further one: six attempts in 20 s.
    package var pullRetryDelay: Duration = .milliseconds(500)
    /// Memory for the content of all uploads in flight, in bytes: 16 chunks.
    package var uploadBytes = 64 << 20
    /// Memory for the parity buffers of all coded uploads, in bytes: 16 stripes of 4+2.
    package var parityBytes = 128 << 20
    /// Longest content that is replicated in a bucket with a code, in bytes (256 KiB).
    ///
    /// Up to this length a stripe of 4+2 would take 2.5 bytes for each byte.
    package var replicatedBytesMax = 256 << 10
    /// Blocks of a coded data chunk at most; the simulation has fewer, and so more stripes.
    package var codedChunkBlocks = ErasureCode.chunkBlocksMax
    /// Size above which a body's manifest is created before the body ends, in bytes (64 MiB).
    ///
    /// The chunks of an upload that takes hours need a manifest that owns them.
    package var openManifestBytes: UInt64 = 64 << 20
    /// Bodies up to this length, in bytes, travel in one message with their manifest (256 KiB).
    package var piggybackBytes = 256 << 10
    /// Blocks that are read in one step (1 MiB).
    package var readBlocks = 8
    /// Full steps that every read fetches at once; with the one being sent they take 4 MiB.
    var readAheadSteps = 3
    /// Memory that all reads share for further steps, in bytes (32 MiB): see ``ReadWindow``.
    package var readAheadBytes = 32 << 20
    /// The chunks of a longer body, in bytes, reach most of their replicas through a relay.
    ///
    /// A single chunk would wait for the second hop, with no other one to send meanwhile.
    package var directBodyBytes = UInt64(Limit.chunkBytes)
    /// A chunk with at most this many stored bytes goes to each replica directly all the same.
    package var directChunkBytes = 256 << 10
    /// How long a node is no relay after it has failed as one, or was late.
    package var relayExclusion: Duration = .seconds(30)
    /// How long the first chunk of an upload waits for its share of ``uploadBytes``; then the upload fails with 503
    /// SlowDown.
    var admissionTimeout: Duration = .seconds(10)
    #if INJECTED_BUGS
    package var injectedBugs: Set<InjectedBug> = []
    #endif

    package init() {}
}

#if INJECTED_BUGS
extension ChunkSettings: InjectsBugs {}
#endif
