// Multiplies the only object of stopped nodes, "bench/0000000000" of 20 KiB of zeroes: its row, its manifest, and the
// index row and the record of its chunk. Every 79th chunk goes to the second disk of each node, the others to the first.
//
//     chunks COUNT SCRATCH (DATA-DIRECTORY FIRST-DISK SECOND-DISK)...
//
// An object takes about 700 bytes of each node, and the nodes share no file. Bytes: docs/format/.
#define main rowsMain
#include "rows.cc"
#undef main
#include <fstream>
#include <numeric>

namespace fs = std::filesystem;

const uint64_t nonce = 7, pageBytes = 4096, recordBytes = 512, secondDiskEvery = 79;

string checked(const string& bytes) {
    uint32_t crc = ~0u;
    for (char byte : bytes) crc = _mm_crc32_u8(crc, byte);
    return bytes + integer(~crc, 4);
}

uint64_t number(const string& bytes) {
    return std::accumulate(bytes.begin(), bytes.end(), 0ul, [](auto sum, uint8_t byte) { return sum << 8 | byte; });
}

// The digest of a segment run, as a version has it.
string digest(const string& run) {
    uint64_t hash = 0xcbf29ce484222325;
    for (int at = 0; at < 40; at += 8) {
        hash = (hash ^ number(run.substr(at, 8))) * 0x100000001b3;
        hash ^= hash >> 32;
    }
    hash = (hash ^ hash >> 33) * 0xff51afd7ed558ccd;
    hash = (hash ^ hash >> 33) * 0xc4ceb9fe1a85ec53;
    return integer(hash ^ hash >> 33, 8);
}

string replaced(string text, const string& from, const string& to) {
    for (size_t at = 0; (at = text.find(from, at)) != string::npos; at += to.size()) text.replace(at, from.size(), to);
    return text;
}

string padded(string bytes, size_t size) {
    bytes.resize(size);
    return bytes;
}

// The first row from `start` on, without its seal.
std::pair<string, string> firstRow(const string& data, const string& family, const string& start) {
    Node node(data + "/rows");
    std::unique_ptr<Iterator> rows(node.database->NewIterator(ReadOptions(), node.families[family]));
    rows->Seek(start);
    return {rows->key().ToString(), rows->value().ToString().substr(5)};
}

// The generated volume of disk 1 or 2, and the place of the chunk of object n, which counts from 1.
uint64_t volumeNumber(int disk) { return (uint64_t(disk) << 24) + 1000; }
int diskOf(uint64_t n) { return n % secondDiskEvery == 0 ? 2 : 1; }
uint64_t offsetOf(uint64_t n) {
    const uint64_t onSecond = n / secondDiskEvery;
    return pageBytes + ((diskOf(n) == 2 ? onSecond : n - onSecond) - 1) * recordBytes;
}

void ingestCopies(Node& node, const string& family, const Tables& tables) {
    Tables copies;
    for (auto& path : tables.paths) {
        copies.paths.push_back(path + ".copy");
        fs::copy_file(path, copies.paths.back());
    }
    node.ingest(family, copies);
    for (auto& path : copies.paths) fs::remove(path);
}

int main(int count, char** arguments) {
    if (count < 6 || count % 3) check(Status::InvalidArgument("usage: chunks COUNT SCRATCH (DATA DISK DISK)..."));
    const uint64_t objects = std::stoull(arguments[1]);
    const string scratch = arguments[2], data = arguments[3];
    const auto object = firstRow(data, "rows", "\x10"), manifest = firstRow(data, "rows", "\x20");
    const auto chunk = firstRow(data, "chunks", "");
    const string id = manifest.first.substr(1), header = chunk.second.substr(12, 14);
    const string run = object.second.substr(object.second.rfind(id), 40);
    const uint64_t source = number(chunk.second.substr(0, 4));
    string blocks(number(header.substr(6, 4)), 0);
    std::ifstream(arguments[3 + (source >> 24)] + ("/volume-" + std::to_string(source)))
        .seekg(number(chunk.second.substr(4, 8)) + 67)
        .read(blocks.data(), blocks.size());
    auto key = [&](uint64_t n) { return object.first.substr(0, 9) + std::to_string(10'000'000'000 + n).substr(1); };
    auto name = [&](uint64_t n) { return integer(n % 256, 2) + integer(written + n * 1009, 8) + id.substr(10); };
    auto volumePath = [&](const string& folder, int disk) {
        return folder + "/volume-" + std::to_string(volumeNumber(disk));
    };

    Tables rows{scratch + "/rows"}, index{scratch + "/partitions"}, chunks{scratch + "/chunks"};
    std::vector<std::vector<int32_t>> ranges(256 * 1024);  // The numbers of manifests are negative.
    std::ofstream volumes[] = {std::ofstream(volumePath(scratch, 1)), std::ofstream(volumePath(scratch, 2))};
    for (int disk : {1, 2}) {
        volumes[disk - 1] << padded(checked("TRLV\1" + integer(volumeNumber(disk), 4) + integer(nonce, 8)), pageBytes);
    }
    for (uint64_t n = 1; n <= objects; n++) {
        const string version = replaced(object.second, digest(run), digest(name(n) + run.substr(18)));
        rows.put(key(n), replaced(version, id, name(n)));
        ranges[(stableHash(key(n)) >> 56) * 1024 + stableHash(key(n)) % 1024].push_back(n);
        // Only a record with an attachment takes less than a page.
        const string start = "TRLR\2" + integer(nonce, 8) + integer(offsetOf(n), 8) + name(n) + chunk.first.substr(18);
        volumes[diskOf(n) - 1] << padded(checked(start + header + integer(1, 2) + "x") + blocks, recordBytes);
    }
    for (uint64_t partition = 0; partition < 256; partition++) {
        for (uint64_t n = partition ? partition : 256; n <= objects; n += 256) {
            string record = replaced(replaced(manifest.second, id, name(n)), object.first, key(n));
            record.back() = 1;  // The reference is confirmed, as in a store of some age.
            rows.put('\x20' + name(n), record);
            ranges[partition * 1024 + stableHash('\x20' + name(n)) % 1024].push_back(-n);
            const string place = integer(volumeNumber(diskOf(n)), 4) + integer(offsetOf(n), 8);
            chunks.put(name(n) + chunk.first.substr(18), place + header + integer(1, 2));
        }
    }
    for (size_t range = 0; range < ranges.size(); range++) {
        const string prefix = '\3' + integer(range / 1024, 2) + integer(range % 1024, 2);
        for (auto n : ranges[range]) {
            index.put(prefix + (n > 0 ? key(n) : '\x20' + name(-n)), (n > 0 ? object : manifest).second.substr(16, 16));
        }
    }
    for (auto tables : {&rows, &index, &chunks}) tables->finish();
    for (auto& volume : volumes) {
        volume << string((pageBytes - volume.tellp() % pageBytes) % pageBytes, 0);
        volume.close();
    }

    for (int place = 3; place < count; place += 3) {
        Node node(arguments[place] + string("/rows"));
        ingestCopies(node, "rows", rows);
        ingestCopies(node, "partitions", index);
        ingestCopies(node, "chunks", chunks);
        for (int disk : {1, 2}) {
            const string path = volumePath(arguments[place + disk], disk), row = "\x80" + integer(volumeNumber(disk), 4);
            fs::copy_file(volumePath(scratch, disk), path);
            const string checkpoint = integer(nonce, 8) + integer(fs::file_size(path), 8);
            check(node.database->Put(WriteOptions(), node.families["node"], row, sealed(row, checkpoint)));
        }
        // The checkpoint of the last stop does not describe the rows any more.
        check(node.database->Delete(WriteOptions(), node.families["node"], "\x0c"));
    }
    return 0;
}
