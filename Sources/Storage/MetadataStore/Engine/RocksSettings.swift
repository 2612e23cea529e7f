/// Memory and log size of the engine.
package struct RocksSettings: Hashable, Sendable {
    /// Block cache, indexes and filters included, in bytes.
    package var blockCacheBytes: Int
    /// Memtable of one column family, in bytes.
    package var writeBufferBytes: Int
    /// Longest write-ahead log, in bytes: what recovery after a crash replays.
    ///
    /// 100 MiB take about a second (docs/decisions/0002-metadata-engine.md).
    package var logBytesMax: Int
    /// Batches that wait for the writer thread, in bytes; further commits wait.
    package var waitingBytesMax: Int
    /// Threads for reads of files, and for scans.
    package var readerCount: Int
    /// The size at which a compaction begins the next table, in bytes; only tests lower it.
    package var tableBytes: UInt64 = 64 << 20

    package init(
        blockCacheBytes: Int = 32 << 20,
        writeBufferBytes: Int = 32 << 20,
        logBytesMax: Int = 64 << 20,
        waitingBytesMax: Int = 64 << 20,
        readerCount: Int = 2
    ) {
        precondition(blockCacheBytes > 0 && writeBufferBytes > 0 && logBytesMax > 0)
        precondition(waitingBytesMax >= 16 << 20, "A batch of the largest values must fit.")
        precondition(readerCount > 0)
        self.blockCacheBytes = blockCacheBytes
        self.writeBufferBytes = writeBufferBytes
        self.logBytesMax = logBytesMax
        self.waitingBytesMax = waitingBytesMax
        self.readerCount = readerCount
    }
}

extension RocksSettings {
    /// Shrinks memtables and log so that a flush of all of them takes at most a quarter of the disk reserve.
    ///
    /// The default reserve of 256 MiB fits the default sizes.
    package mutating func fit(reserveBytes: UInt64) {
        self.logBytesMax = min(self.logBytesMax, Int(reserveBytes / 4))
        self.writeBufferBytes = min(self.writeBufferBytes, Int(reserveBytes / 8))
    }
}
