#if INJECTED_BUGS
package import Runtime
#endif

/// Sizes of volumes, and bounds of the store.
package struct ChunkStoreSettings: Hashable, Sendable {
    /// Smallest ``volumeBytes`` that fits the largest chunk, in bytes.
    package static let volumeBytesMin = UInt64(VolumeHeader.byteCount + RecordShape.recordBytesMax)

    /// Largest volume file, in bytes, at least ``volumeBytesMin``.
    package var volumeBytes: UInt64
    /// Space preallocated ahead of the writers, in bytes.
    ///
    /// A durable write of 4 MiB takes 3 ms into preallocated space and 15 ms into a growing file
    /// (docs/decisions/0004-volumes.md).
    package var preallocationBytes: UInt64
    /// Free space that new data never takes, in bytes; deletions and garbage collection need it.
    package var reserveBytes: UInt64
    /// Memory of the chunks that the disk of the data directory writes, and of those that it reads.
    ///
    /// In bytes; further requests wait. Each data disk has half as much.
    package var waitingBytesMax: Int
    /// Bytes appended to a volume between two checkpoints: what recovery after a crash reads again.
    package var checkpointBytes: UInt64
    /// A data disk whose syncs take this long gets zeroes written ahead of short records.
    ///
    /// It is half a rotation of a spinning disk.
    package var slowSyncTime = Duration.milliseconds(4)
    /// How long the opening waits for a data disk that was there the last time.
    package var diskWait = Duration.zero
    /// The dropped records that a disk queues for their holes; it finds further ones in the index.
    package var unpunchedMax = 100_000
    /// A store with fewer chunks reads its whole index at each start, which takes 3 µs for each.
    package var cleanStopChunksMin = 50_000
    #if INJECTED_BUGS
    package var injectedBugs: Set<InjectedBug> = []
    #endif

    package init(
        volumeBytes: UInt64 = 1 << 30,
        preallocationBytes: UInt64 = 64 << 20,
        reserveBytes: UInt64 = 256 << 20,
        waitingBytesMax: Int = 64 << 20,
        checkpointBytes: UInt64 = 64 << 20
    ) {
        precondition(volumeBytes.isMultiple(of: UInt64(RecordShape.pageBytes)))
        precondition(preallocationBytes.isMultiple(of: UInt64(RecordShape.pageBytes)))
        precondition(preallocationBytes > 0 && checkpointBytes > 0)
        precondition(volumeBytes >= Self.volumeBytesMin, "The largest chunk must fit.")
        precondition(waitingBytesMax >= RecordShape.recordBytesMax, "The largest chunk must fit.")
        self.volumeBytes = volumeBytes
        self.preallocationBytes = preallocationBytes
        self.reserveBytes = reserveBytes
        self.waitingBytesMax = waitingBytesMax
        self.checkpointBytes = checkpointBytes
    }
}
