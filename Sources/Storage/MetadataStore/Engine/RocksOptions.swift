import CRocksDB
import CRocksReads
import Runtime

/// Options of the database.
@safe struct RocksOptions {
    private let options: OpaquePointer
    private let cache: OpaquePointer

    init(_ settings: RocksSettings, cache: OpaquePointer) {
        unsafe self.options = rocksdb_options_create()
        unsafe self.cache = cache
        let options = unsafe self.options
        unsafe crocksreads_install(UnsafeMutableRawPointer(options))
        unsafe rocksdb_options_set_create_if_missing(options, 1)
        unsafe rocksdb_options_set_create_missing_column_families(options, 1)
        unsafe rocksdb_options_set_paranoid_checks(options, 1)
        // A log that is damaged before its torn last record must not open: acknowledged promises after the damage would
        // be lost.
        unsafe rocksdb_options_set_wal_recovery_mode(options, Int32(rocksdb_tolerate_corrupted_tail_records_recovery))
        unsafe rocksdb_options_set_max_total_wal_size(options, UInt64(settings.logBytesMax))
        unsafe rocksdb_options_set_write_buffer_size(options, settings.writeBufferBytes)
        unsafe rocksdb_options_set_target_file_size_base(options, settings.tableBytes)
        unsafe rocksdb_options_set_max_write_buffer_number(options, 3)
        // A Bloom filter of 1 % of each memtable: the put of a new key reads its absent row twice.
        unsafe rocksdb_options_set_memtable_prefix_bloom_size_ratio(options, 0.01)
        unsafe rocksdb_options_set_memtable_whole_key_filtering(options, 1)
        unsafe rocksdb_options_set_max_background_jobs(options, 2)
        unsafe rocksdb_options_set_compression(options, Int32(rocksdb_lz4_compression))
        unsafe rocksdb_options_set_level_compaction_dynamic_level_bytes(options, 1)
        unsafe rocksdb_options_set_bytes_per_sync(options, 1 << 20)
        unsafe rocksdb_options_set_max_log_file_size(options, 1 << 20)
        // By default 4 MiB, which a start on a nearly full disk needs for its tables.
        unsafe rocksdb_options_set_manifest_preallocation_size(options, 256 << 10)
        unsafe rocksdb_options_set_keep_log_file_num(options, 4)
        self.setTableOptions()
    }

    private func setTableOptions() {
        let table = unsafe rocksdb_block_based_options_create()
        defer { unsafe rocksdb_block_based_options_destroy(table) }
        unsafe rocksdb_block_based_options_set_block_cache(table, self.cache)
        // A lookup that misses the cache copies, verifies and decompresses a whole block.
        unsafe rocksdb_block_based_options_set_block_size(table, 2 << 10)
        // Prefix compression of the index: a third of the size, so that more of it is cached.
        unsafe rocksdb_block_based_options_set_index_block_restart_interval(table, 16)
        unsafe rocksdb_block_based_options_set_cache_index_and_filter_blocks(table, 1)
        unsafe rocksdb_block_based_options_set_cache_index_and_filter_blocks_with_high_priority(table, 1)
        unsafe rocksdb_block_based_options_set_pin_l0_filter_and_index_blocks_in_cache(table, 1)
        // The index and the filter of a full table, 0.5 MB each, are larger than a shard of the cache and would be read
        // again for each row: in parts of a block each they stay in it.
        unsafe rocksdb_block_based_options_set_index_type(
            table,
            Int32(rocksdb_block_based_table_index_type_two_level_index_search)
        )
        unsafe rocksdb_block_based_options_set_partition_filters(table, 1)
        // RocksDB 9 would write version 6, which the 7.8 of Debian 12 cannot read; both have XXH3, the checksum 4.
        unsafe rocksdb_block_based_options_set_format_version(table, 5)
        unsafe rocksdb_block_based_options_set_checksum(table, 4)
        // 10 bits a key: 1 % false positives. The table owns the filter.
        unsafe rocksdb_block_based_options_set_filter_policy(table, rocksdb_filterpolicy_create_bloom_full(10))
        unsafe rocksdb_options_set_block_based_table_factory(self.options, table)
    }

    /// Opens the database; the handles are in the order of ``ColumnFamily``.
    func open(_ path: String) throws(EngineError) -> (OpaquePointer, [OpaquePointer]) {
        // RocksDB requires its default column family; it stays empty.
        let names: [StaticString] = ["default"] + ColumnFamily.allCases.map(\.name)
        var handles = unsafe [OpaquePointer?](repeating: nil, count: names.count)
        var message: UnsafeMutablePointer<CChar>?
        // Static strings are permanent and end with a zero.
        let texts: [UnsafePointer<CChar>?] = unsafe names.map { name in
            unsafe UnsafeRawPointer(name.utf8Start).assumingMemoryBound(to: CChar.self)
        }
        let database = unsafe rocksdb_open_column_families(
            self.options,
            path,
            Int32(names.count),
            texts,
            [OpaquePointer?](repeating: self.options, count: names.count),
            &handles,
            &message
        )
        if let text = unsafe RocksStatus.take(&message) { throw RocksStatus.error(text) }
        guard let database = unsafe database else { throw .failed("no database at \(path)") }
        let opened = unsafe handles.compactMap { unsafe $0 }
        guard unsafe opened.count == names.count else {
            throw .failed("column families are missing at \(path)")
        }
        unsafe rocksdb_column_family_handle_destroy(opened[0])
        return unsafe (database, Array(opened.dropFirst()))
    }

    /// Lets a damaged database be opened.
    func skipDamage() {
        unsafe rocksdb_options_set_paranoid_checks(self.options, 0)
        unsafe rocksdb_options_set_wal_recovery_mode(self.options, Int32(rocksdb_skip_any_corrupted_records_recovery))
    }

    /// Opens a database without any write to its directory.
    func openForReading(_ path: String) throws(EngineError) -> (OpaquePointer, [OpaquePointer]) {
        var message: UnsafeMutablePointer<CChar>?
        var count = 0
        let list = unsafe rocksdb_list_column_families(self.options, path, &count, &message)
        defer { unsafe rocksdb_list_column_families_destroy(list, count) }
        if let text = unsafe RocksStatus.take(&message) { throw RocksStatus.error(text) }
        let texts: [UnsafePointer<CChar>?] = unsafe (0..<count).map {
            unsafe UnsafePointer(list?[$0])
        }
        var handles = unsafe [OpaquePointer?](repeating: nil, count: count)
        let database = unsafe rocksdb_open_for_read_only_column_families(
            self.options,
            path,
            Int32(count),
            texts,
            [OpaquePointer?](repeating: self.options, count: count),
            &handles,
            0,
            &message
        )
        if let text = unsafe RocksStatus.take(&message) { throw RocksStatus.error(text) }
        let names = unsafe texts.map { unsafe $0.map { unsafe String(cString: $0) } }
        let places = ColumnFamily.allCases.compactMap {
            names.firstIndex(of: "\($0.name)")
        }
        for place in 0..<count where !places.contains(place) {
            unsafe rocksdb_column_family_handle_destroy(handles[place])
        }
        let families = unsafe places.compactMap { unsafe handles[$0] }
        guard let database = unsafe database, unsafe families.count == ColumnFamily.allCases.count else {
            throw .failed("no database at \(path)")
        }
        return unsafe (database, families)
    }

    func destroy() { unsafe rocksdb_options_destroy(self.options) }
}

extension ColumnFamily {
    /// The name of the column family on disk.
    var name: StaticString {
        switch self {
        case .rows: "rows"
        case .partitions: "partitions"
        case .chunks: "chunks"
        case .node: "node"
        case .detachedLists: "tails"
        case .deleted: "deleted"
        }
    }
}
