// Adds generated objects of 100 bytes to the bucket "bench" of stopped nodes, in microseconds each.
//
//     rows COUNT FOLDERS SCRATCH ROWS-DIRECTORY...
//
// Object n has the key "FOLDER/n". Bytes of the rows: docs/format/metadata.md and records.md.
#include <nmmintrin.h>
#include <rocksdb/db.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/sst_file_writer.h>
#include <rocksdb/table.h>

#include <filesystem>
#include <iostream>
#include <random>

using namespace rocksdb;
using std::string;

const uint64_t written = 1'700'000'000'000'000;  // In microseconds; the round of all ballots, too.

void check(const Status& status) {
    if (status.ok()) return;
    std::cerr << "rows: " << status.ToString() << "\n";
    exit(1);
}

string integer(uint64_t value, int bytes) {
    string text(bytes, 0);
    for (int index = bytes - 1; index >= 0; index--, value >>= 8) text[index] = char(value);
    return text;
}

string withLength(const string& bytes) { return integer(bytes.size(), 4) + bytes; }

string sealed(const string& key, const string& value) {
    uint32_t crc = ~0u;
    for (char byte : key + '\1' + value) crc = _mm_crc32_u8(crc, byte);
    return '\1' + integer(~crc, 4) + value;
}

uint64_t stableHash(const string& bytes) {
    uint64_t hash = 0xcbf29ce484222325;
    for (unsigned char byte : bytes) hash = (hash ^ byte) * 0x100000001b3;
    hash = (hash ^ hash >> 33) * 0xff51afd7ed558ccd;
    hash = (hash ^ hash >> 33) * 0xc4ceb9fe1a85ec53;
    return hash ^ hash >> 33;
}

string randomDigits(size_t count) {
    static std::mt19937_64 random;
    string digits(count, 0);
    uint64_t bits = 0;
    for (size_t index = 0; index < count; index++, bits >>= 4) {
        if (index % 16 == 0) bits = random();
        digits[index] = "0123456789abcdef"[bits & 15];
    }
    return digits;
}

// A register value with one null version: no metadata, checksums, tags, uploads or garbage.
string value() {
    string version = randomDigits(16) + '\1' + withLength(randomDigits(32)) + integer(100, 8) + '\1'
        + integer(written, 8) + string(15, 0) + '\1' + withLength(randomDigits(100)) + string(18, 0);
    string record = '\1' + integer(1, 4) + version + string(8, 0) + integer(written, 8);
    return string("\1\0", 2) + integer(1, 8) + integer(1, 4) + randomDigits(8) + withLength(record);
}

// As in RocksOptions.swift.
Options options() {
    BlockBasedTableOptions table;
    table.block_size = 2 << 10;
    table.index_block_restart_interval = 16;
    table.index_type = BlockBasedTableOptions::kTwoLevelIndexSearch;
    table.partition_filters = true;
    table.filter_policy.reset(NewBloomFilterPolicy(10));
    Options options;
    options.table_factory.reset(NewBlockBasedTableFactory(table));
    options.compression = kLZ4Compression;
    options.level_compaction_dynamic_level_bytes = true;
    return options;
}

// Sorted tables of 64 MiB for one column family.
struct Tables {
    string prefix;
    std::vector<string> paths;
    std::unique_ptr<SstFileWriter> writer;

    void put(const string& key, const string& value) {
        if (!writer) {
            writer = std::make_unique<SstFileWriter>(EnvOptions(), options());
            paths.push_back(prefix + std::to_string(paths.size()) + ".sst");
            check(writer->Open(paths.back()));
        }
        check(writer->Put(key, sealed(key, value)));
        if (writer->FileSize() > 64 << 20) finish();
    }

    void finish() {
        if (writer) check(writer->Finish());
        writer.reset();
    }
};

struct Node {
    DB* database;
    std::map<string, ColumnFamilyHandle*> families;

    explicit Node(const string& path) {
        std::vector<string> names;
        check(DB::ListColumnFamilies(options(), path, &names));
        std::vector<ColumnFamilyDescriptor> descriptors;
        for (auto& name : names) descriptors.emplace_back(name, options());
        std::vector<ColumnFamilyHandle*> handles;
        check(DB::Open(options(), path, descriptors, &handles, &database));
        for (auto handle : handles) families[handle->GetName()] = handle;
    }

    ~Node() {
        for (auto& family : families) delete family.second;
        delete database;
    }

    // Behind the seal, two ballots, a value with one operation, and the record's version and state.
    string bucketID() {
        string row;
        check(database->Get(ReadOptions(), families["rows"], string("\x40") + "bench", &row));
        return row.substr(5 + 32 + 26 + 2, 8);
    }

    // All nodes share the files.
    void ingest(const string& family, const Tables& tables) {
        std::vector<string> links;
        for (auto& path : tables.paths) {
            links.push_back(path + ".link");
            std::filesystem::create_hard_link(path, links.back());
        }
        IngestExternalFileOptions ingestion;
        ingestion.move_files = true;
        ingestion.write_global_seqno = false;
        check(database->IngestExternalFile(families[family], links, ingestion));
    }
};

int main(int count, char** arguments) {
    if (count < 5) check(Status::InvalidArgument("usage: rows COUNT FOLDERS SCRATCH ROWS-DIRECTORY..."));
    const uint64_t objects = std::stoull(arguments[1]), folders = std::stoull(arguments[2]);
    const string scratch = arguments[3], bucket = '\x10' + Node(arguments[4]).bucketID();
    const string ballot = integer(written, 8) + integer(0, 2) + integer(1, 4) + integer(0, 2);
    auto key = [&](uint64_t number) {
        char text[48];
        snprintf(text, sizeof text, "%04lu/%010lu", number * folders / objects, number);
        return bucket + text;
    };
    Tables rows{scratch + "/rows"}, index{scratch + "/partitions"};
    std::vector<std::vector<uint32_t>> ranges(256 * 1024);
    for (uint64_t number = 0; number < objects; number++) {
        const string row = key(number);
        const uint64_t hash = stableHash(row);
        ranges[(hash >> 56) * 1024 + hash % 1024].push_back(number);
        rows.put(row, ballot + ballot + value());
    }
    for (size_t range = 0; range < ranges.size(); range++) {
        const string prefix = '\3' + integer(range / 1024, 2) + integer(range % 1024, 2);
        for (auto number : ranges[range]) index.put(prefix + key(number), ballot);
    }
    rows.finish();
    index.finish();
    for (int place = 4; place < count; place++) {
        Node node(arguments[place]);
        node.ingest("rows", rows);
        node.ingest("partitions", index);
        // The checkpoint of the last stop does not describe the rows any more.
        check(node.database->Delete(WriteOptions(), node.families["node"], "\x0c"));
    }
    return 0;
}
