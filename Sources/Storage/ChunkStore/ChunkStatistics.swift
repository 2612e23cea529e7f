/// Contents of a chunk store, and counters since it was opened.
package struct ChunkStatistics: Hashable, Sendable {
    /// Live chunks.
    package var chunks = 0
    /// Space that they take on disk, in bytes.
    package var recordBytes: UInt64 = 0
    package var volumes = 0
    /// Syncs of volumes, for writes and drops.
    package var syncs = 0
    package var chunksWritten = 0
    package var chunksDropped = 0
    /// Records behind the checkpoints that recovery inserted into the index.
    package var chunksRecovered = 0
    /// Torn writes: records not finished when the process ended, erased by recovery.
    package var recordsTorn = 0
    /// Reads and scrubs that found damaged bytes.
    package var damagedReads = 0

    package init() {}
}
