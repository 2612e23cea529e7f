package import Runtime
package import Wire

/// Why a chunk could not be written, read or dropped.
package enum ChunkStoreError: Error, Hashable, Sendable {
    /// No free space but the reserve, which drops and metadata need.
    ///
    /// Nothing was written.
    case full
    /// The store is out of service for good: a sync failed, or the index is damaged.
    ///
    /// The chunk may or may not be on disk.
    case failed(String)
    case notFound
    /// The index lacks the chunk, and some volumes are not scanned yet.
    case unscanned
    /// The disk does not answer at the moment; that says nothing about its chunks.
    case busy
    /// The bytes on disk are not those that were written; none of them is returned.
    case damaged
    /// The chunk has no such blocks.
    case noSuchBlocks(Range<Int>)
    /// The chunk to write does not match its checksums.
    ///
    /// Nothing was written.
    case refused(BlockError)

    package init(_ error: EngineError) {
        self =
            switch error {
            case .full: .full
            case .failed(let text): .failed(text)
            }
    }

    package init(_ error: DiskError) {
        self =
            switch error {
            case .full: .full
            case .syncFailed(let text): .failed(text)
            case .notFound, .shortRead, .failed: .failed("\(error)")
            }
    }
}

/// Calls the engine and maps its errors.
func onEngine<Value>(_ body: () async throws(EngineError) -> Value) async throws(ChunkStoreError) -> Value {
    do throws(EngineError) {
        return try await body()
    } catch {
        throw ChunkStoreError(error)
    }
}

/// Calls the disk and maps its errors.
func onDisk<Value>(_ body: () async throws(DiskError) -> Value) async throws(ChunkStoreError) -> Value {
    do throws(DiskError) {
        return try await body()
    } catch {
        throw ChunkStoreError(error)
    }
}
