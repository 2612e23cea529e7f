/// The congestion window of one upload: how many of its chunks may wait for their quorum; pure.
///
/// It grows to three times ``ChunkSettings/parallelChunks``, which keeps the links to and from relays busy. It shrinks
/// while chunks take a tenth of their timeout, because on a slow link the last of many would time out in the queue.
struct UploadWindow {
    private let minimum: Int
    private let slow: Duration
    private var size: Int
    private var chunks = 0

    init(_ settings: ChunkSettings) {
        self.minimum = settings.parallelChunks
        self.slow = settings.chunkTimeout / 10
        self.size = settings.parallelChunks
    }

    /// Adds a chunk, and returns false if there is no room for it.
    mutating func tryAdd() -> Bool {
        guard self.chunks < self.size else { return false }
        self.chunks += 1
        return true
    }

    /// Removes a chunk that has reached its quorum after this time.
    mutating func remove(after duration: Duration) {
        precondition(self.chunks > 0, "The chunk was added before.")
        self.chunks -= 1
        self.size = min(max(self.size + (duration < self.slow ? 2 : -1), self.minimum), 3 * self.minimum)
    }
}
