import CRocksDB
import CRocksReads
import Runtime

/// An open RocksDB database; each call but ``tryGet(_:_:)`` may block its thread.
///
/// Unchecked: the handles are constants, and RocksDB allows calls from any number of threads until it is closed;
/// ``RocksEngine`` closes it after the last call has returned.
@safe final class RocksDatabase: @unchecked Sendable {
    private let database: OpaquePointer
    private let families: [OpaquePointer]
    private let cache: OpaquePointer
    private let cacheCapacity: Int
    private let reading: OpaquePointer
    private let writing: OpaquePointer
    private let durableWriting: OpaquePointer

    enum Access {
        /// Creates the database if it is missing.
        case write
        case read
        /// Reads as much as is left of a damaged one.
        case salvage
    }

    /// Opens the database in the directory `path`.
    init(path: String, settings: RocksSettings, access: Access = .write) throws(EngineError) {
        let cache: OpaquePointer = unsafe rocksdb_cache_create_lru(settings.blockCacheBytes)
        let options = unsafe RocksOptions(settings, cache: cache)
        defer { options.destroy() }
        if access == .salvage { options.skipDamage() }
        do throws(EngineError) {
            (unsafe self.database, unsafe self.families) =
                try unsafe access == .write ? options.open(path) : options.openForReading(path)
        } catch {
            unsafe rocksdb_cache_destroy(cache)
            throw error
        }
        unsafe self.cache = cache
        self.cacheCapacity = settings.blockCacheBytes
        unsafe self.reading = rocksdb_readoptions_create()
        unsafe self.writing = rocksdb_writeoptions_create()
        unsafe self.durableWriting = rocksdb_writeoptions_create()
        unsafe rocksdb_writeoptions_set_sync(self.durableWriting, 1)
    }

    /// - Precondition: no call is in flight, and none follows.
    func close() {
        unsafe self.families.forEach { unsafe rocksdb_column_family_handle_destroy($0) }
        unsafe rocksdb_close(self.database)
        unsafe rocksdb_cache_destroy(self.cache)
        unsafe rocksdb_readoptions_destroy(self.reading)
        unsafe rocksdb_writeoptions_destroy(self.writing)
        unsafe rocksdb_writeoptions_destroy(self.durableWriting)
    }

    /// The value, if RocksDB's memory and the page cache suffice to find it.
    func tryGet(_ family: ColumnFamily, _ key: [UInt8]) throws(EngineError) -> RowLookup {
        crocksreads_begin()
        let result = Result { () throws(EngineError) in try self.get(family, key) }
        guard crocksreads_end() else { return .wouldBlock }
        return .known(try result.get())
    }

    /// Copies the value once, out of the cache's own memory.
    func get(_ family: ColumnFamily, _ key: [UInt8]) throws(EngineError) -> [UInt8]? {
        var message: UnsafeMutablePointer<CChar>?
        let slice = unsafe key.withUnsafeCharacters { key, count in
            unsafe rocksdb_get_pinned_cf(
                self.database,
                self.reading,
                self.families[Int(family.rawValue)],
                key,
                count,
                &message
            )
        }
        defer { if let slice = unsafe slice { unsafe rocksdb_pinnableslice_destroy(slice) } }
        if let text = unsafe RocksStatus.take(&message) { throw RocksStatus.error(text) }
        guard let slice = unsafe slice else { return nil }
        var count = 0
        let bytes = unsafe rocksdb_pinnableslice_value(slice, &count)
        return unsafe Array(UnsafeRawBufferPointer(start: bytes, count: count))
    }

    /// Iterates over a range, as ``KeyValueEngine/iterate(_:from:to:_:visit:)`` requires.
    func iterate(
        _ family: ColumnFamily,
        from start: [UInt8],
        to end: [UInt8]?,
        visit: (RawSpan, RawSpan) -> IterationStep
    ) throws(EngineError) {
        guard let options = unsafe rocksdb_readoptions_create() else {
            throw .failed("no read options")
        }
        defer { unsafe rocksdb_readoptions_destroy(options) }
        // No range is ever deleted. The code that looks for such deletions drops the error of a table's first block in
        // RocksDB 7.8, and reports the end of the rows (facebook/rocksdb, pull request 11782).
        unsafe rocksdb_readoptions_set_ignore_range_deletions(options, 1)
        guard let end else {
            return try unsafe self.iterate(family, from: start, options: options, visit)
        }
        var failure: EngineError?
        // The bound's memory must outlive the iterator.
        unsafe end.withUnsafeCharacters { end, count in
            unsafe rocksdb_readoptions_set_iterate_upper_bound(options, end, count)
            do throws(EngineError) {
                try unsafe self.iterate(family, from: start, options: options, visit)
            } catch {
                failure = error
            }
        }
        if let failure { throw failure }
    }

    private func iterate(
        _ family: ColumnFamily,
        from start: [UInt8],
        options: OpaquePointer,
        _ visit: (RawSpan, RawSpan) -> IterationStep
    ) throws(EngineError) {
        let iterator = unsafe rocksdb_create_iterator_cf(self.database, options, self.families[Int(family.rawValue)])
        defer { unsafe rocksdb_iter_destroy(iterator) }
        unsafe start.withUnsafeCharacters { unsafe rocksdb_iter_seek(iterator, $0, $1) }
        iterate: while unsafe rocksdb_iter_valid(iterator) != 0 {
            var keyBytes = 0
            var valueBytes = 0
            let key = unsafe rocksdb_iter_key(iterator, &keyBytes)
            let value = unsafe rocksdb_iter_value(iterator, &valueBytes)
            // The memory is valid until the iterator moves.
            let step = unsafe visit(
                UnsafeRawBufferPointer(start: key, count: keyBytes).bytes,
                UnsafeRawBufferPointer(start: value, count: valueBytes).bytes
            )
            switch step {
            case .next: unsafe rocksdb_iter_next(iterator)
            case .seek(let next):
                unsafe next.withUnsafeCharacters { unsafe rocksdb_iter_seek(iterator, $0, $1) }
            case .stop: break iterate
            }
        }
        var message: UnsafeMutablePointer<CChar>?
        unsafe rocksdb_iter_get_error(iterator, &message)
        if let text = unsafe RocksStatus.take(&message) { throw RocksStatus.error(text) }
    }

    /// Applies all batches in order, as one write; with `durable` it syncs the log.
    func write(_ batches: [RowBatch], durable: Bool) throws(EngineError) {
        let batch = unsafe rocksdb_writebatch_create()
        defer { unsafe rocksdb_writebatch_destroy(batch) }
        for change in batches.lazy.flatMap(\.changes) {
            switch change {
            case .put(let family, let key, let value):
                unsafe key.withUnsafeCharacters { key, keyBytes in
                    unsafe value.withUnsafeCharacters { value, valueBytes in
                        unsafe rocksdb_writebatch_put_cf(
                            batch,
                            self.families[Int(family.rawValue)],
                            key,
                            keyBytes,
                            value,
                            valueBytes
                        )
                    }
                }
            case .delete(let family, let key):
                unsafe key.withUnsafeCharacters { key, count in
                    unsafe rocksdb_writebatch_delete_cf(batch, self.families[Int(family.rawValue)], key, count)
                }
            }
        }
        var message: UnsafeMutablePointer<CChar>?
        unsafe rocksdb_write(self.database, durable ? self.durableWriting : self.writing, batch, &message)
        if let text = unsafe RocksStatus.take(&message) { throw RocksStatus.error(text) }
    }

    /// The sequence number of the last write.
    var sequence: UInt64 { unsafe rocksdb_get_latest_sequence_number(self.database) }

    /// Bytes of all tables, and of the memtables that will become tables.
    var tableBytes: Int {
        ColumnFamily.allCases.reduce(0) {
            $0 + self.property("rocksdb.live-sst-files-size", of: $1)
                + self.property("rocksdb.cur-size-all-mem-tables", of: $1)
        }
    }

    /// Rewrites the tables of a family without replaced and deleted rows, as far as space allows.
    func compact(_ family: ColumnFamily) {
        let handle = unsafe self.families[Int(family.rawValue)]
        unsafe rocksdb_compact_range_cf(self.database, handle, nil, 0, nil, 0)
    }

    /// Makes ``compact(_:)`` return soon, now and from now on.
    func stopCompactions() {
        unsafe crocksreads_stop_compactions(UnsafeMutableRawPointer(self.database))
    }

    /// Bytes in the block cache.
    var cachedBytes: Int { unsafe rocksdb_cache_get_usage(self.cache) }

    /// Evicts the least recently used blocks until `bytes` of the cache are free, but at most three quarters of it.
    func evict(_ bytes: Int) {
        let kept = max(self.cacheCapacity - bytes, self.cacheCapacity / 4)
        unsafe rocksdb_cache_set_capacity(self.cache, kept)
        unsafe rocksdb_cache_set_capacity(self.cache, self.cacheCapacity)
    }

    /// Memory of the memtable that takes the family's writes, in bytes.
    func memtableBytes(_ family: ColumnFamily) -> Int {
        self.property("rocksdb.cur-size-active-mem-table", of: family)
    }

    private func property(_ name: String, of family: ColumnFamily) -> Int {
        var value: UInt64 = 0
        let handle = unsafe self.families[Int(family.rawValue)]
        _ = unsafe rocksdb_property_int_cf(self.database, handle, name, &value)
        return Int(value)
    }

    /// Writes the family's memtable to a table, and waits for that.
    func flush(_ family: ColumnFamily) throws(EngineError) {
        let options = unsafe rocksdb_flushoptions_create()
        defer { unsafe rocksdb_flushoptions_destroy(options) }
        var message: UnsafeMutablePointer<CChar>?
        unsafe rocksdb_flush_cf(self.database, options, self.families[Int(family.rawValue)], &message)
        if let text = unsafe RocksStatus.take(&message) { throw RocksStatus.error(text) }
    }
}

extension [UInt8] {
    /// The bytes as C's `char`, and their number.
    func withUnsafeCharacters<Value>(_ body: (UnsafePointer<CChar>?, Int) -> Value) -> Value {
        unsafe self.withUnsafeBytes { bytes in
            unsafe body(bytes.baseAddress?.assumingMemoryBound(to: CChar.self), bytes.count)
        }
    }
}
