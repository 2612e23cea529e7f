import CPlatform

/// Settings of the memory allocator.
package enum ProcessMemory {
    /// Each arena keeps free memory of its own; with four, threads rarely wait for each other.
    private static let arenas: Int32 = 4
    /// Free memory that is kept for reuse (16 MiB): four chunks, as many as one copy or upload has in flight.
    ///
    /// Otherwise each chunk returns its memory to the system and the next one faults it in again, page by page. With 8
    /// MiB nodes take some 25 MiB less, and copies and uploads of 1 GiB take a tenth to a quarter more CPU.
    private static let keptBytes: Int32 = 16 << 20

    /// Sets how much free memory the allocator keeps.
    ///
    /// Call it before threads are started.
    ///
    /// - Returns: false if the allocator has no such setting.
    @discardableResult
    package static func boundAllocator() -> Bool {
        cplatform_bound_allocator(self.arenas, self.keptBytes) != 0
    }
}

/// Free memory that the allocator has not returned to the system.
///
/// Unless trimmed, it returns only the free end of an arena, where long-lived blocks often lie behind those of chunks.
package struct FreeMemory: Sendable {
    /// What the process may keep (8 MiB), for the next requests for chunks.
    package static let bytesMax: Int64 = 8 << 20
    /// Trim only if this much (4 MiB) has been freed beyond what could not be returned last time, since those pages
    /// have blocks in use.
    private static let leastBytes: Int64 = 4 << 20

    /// Free bytes that were left by the last trim.
    package private(set) var left: Int64 = 0

    package init() {}

    /// Free bytes now; nil if the allocator does not report them.
    package static var bytes: Int64? {
        let free = cplatform_free_memory()
        return free >= 0 ? free : nil
    }

    /// Returns free memory to the system if there is much of it.
    ///
    /// Takes milliseconds, during which other threads cannot allocate.
    ///
    /// - Returns: what is left; unchanged if the allocator does not report free memory.
    package func givenBack() -> FreeMemory {
        guard let free = Self.bytes else { return self }
        var result = self
        if free > max(Self.bytesMax, self.left + Self.leastBytes) {
            cplatform_trim_allocator()
            result.left = Self.bytes ?? free
        } else {
            result.left = min(self.left, free)
        }
        return result
    }
}
