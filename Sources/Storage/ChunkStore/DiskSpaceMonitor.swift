/// Free space of the disk as a level for operators: each change is reported once.
///
///     enough ── less than 10 % free ──► low ── a chunk is refused ──► full
///
/// Each way back needs some space more than the way there, so that a disk at a limit does not fill the log.
struct DiskSpaceMonitor: Sendable {
    enum Level: Hashable, Sendable {
        case enough, low, full
    }

    struct Space: Hashable, Sendable {
        let freeBytes: UInt64
        /// Bytes of the whole disk.
        let sizeBytes: UInt64
    }

    /// Free space that chunks never take, in bytes.
    let reserveBytes: UInt64
    /// Space above the reserve that ends ``Level/full``, in bytes.
    let recoveryBytes: UInt64
    private(set) var level = Level.enough

    init(_ settings: ChunkStoreSettings) {
        self.reserveBytes = settings.reserveBytes
        self.recoveryBytes = settings.preallocationBytes
    }

    /// Free bytes below which a disk of that size is ``Level/low``.
    func lowBytes(ofSize sizeBytes: UInt64) -> UInt64 { self.reserveBytes + sizeBytes / 10 }

    /// Takes a new measurement; `isRefused` if a chunk found no space.
    ///
    /// - Returns: the new level, if it has changed.
    mutating func update(_ space: Space, isRefused: Bool) -> Level? {
        let next = isRefused ? .full : self.next(space)
        guard next != self.level else { return nil }
        self.level = next
        return next
    }

    private func next(_ space: Space) -> Level {
        if self.level == .full, space.freeBytes < self.reserveBytes + self.recoveryBytes {
            return .full
        }
        let margin = self.level == .enough ? 0 : space.sizeBytes / 50
        return space.freeBytes < self.lowBytes(ofSize: space.sizeBytes) + margin ? .low : .enough
    }
}
