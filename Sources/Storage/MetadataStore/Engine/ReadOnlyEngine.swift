package import Runtime

/// A RocksDB database that may be damaged, opened without any write to its directory.
///
/// Unlike ``RocksEngine`` it stays usable after an error.
package final class ReadOnlyEngine: KeyValueEngine {
    private let database: RocksDatabase
    private let threads: any ThreadPool
    /// Whether it could only be opened by skipping damage, such as records of its log.
    package let isDamaged: Bool

    /// Blocks its thread while the log is replayed; `workers` execute all later reads.
    package init(path: String, threads: any ThreadPool) throws(EngineError) {
        let intact = try? RocksDatabase(path: path, settings: RocksSettings(), access: .read)
        self.isDamaged = intact == nil
        if let intact {
            self.database = intact
        } else {
            self.database = try RocksDatabase(path: path, settings: RocksSettings(), access: .salvage)
        }
        self.threads = threads
    }

    deinit { self.database.close() }

    package var syncCount: Int { 0 }

    package func get(_ family: ColumnFamily, _ key: [UInt8]) async throws(EngineError) -> [UInt8]? {
        try await self.threads.run {
            Result { () throws(EngineError) in try self.database.get(family, key) }
        }.get()
    }

    package func iterate<State: Sendable>(
        _ family: ColumnFamily,
        from start: [UInt8],
        to end: [UInt8]?,
        _ state: State,
        visit: @escaping @Sendable (inout State, RawSpan, RawSpan) -> IterationStep
    ) async throws(EngineError) -> State {
        try await self.threads.run {
            Result { () throws(EngineError) in
                var state = state
                try self.database.iterate(family, from: start, to: end) { visit(&state, $0, $1) }
                return state
            }
        }.get()
    }

    package func commit(_ batch: RowBatch, durable: Bool) async throws(EngineError) {
        throw .failed("opened for reading only")
    }
}
