#include "crocksreads.h"

#include <fcntl.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/options.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <ctime>

using namespace rocksdb;

namespace {

enum class Mode { blocking, nonBlocking, wouldBlock };

thread_local Mode mode = Mode::blocking;

IOStatus wouldBlock() {
    mode = Mode::wouldBlock;
    return IOStatus::Busy();
}

// A table with a second descriptor for non-blocking reads, since RocksDB hides its own.
class TableFile final : public FSRandomAccessFileOwnerWrapper {
public:
    TableFile(std::unique_ptr<FSRandomAccessFile> file, const std::string& path)
        : FSRandomAccessFileOwnerWrapper(std::move(file)) {
        // An update of the access time may wait for the journal. Only the owner may omit it.
        descriptor = open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOATIME);
        if (descriptor < 0 && errno == EPERM) descriptor = open(path.c_str(), O_RDONLY | O_CLOEXEC);
        // No read-ahead: a miss is for one block.
        if (descriptor >= 0) posix_fadvise(descriptor, 0, 0, POSIX_FADV_RANDOM);
    }

    ~TableFile() override {
        if (descriptor >= 0) close(descriptor);
    }

    IOStatus Read(uint64_t offset, size_t count, const IOOptions& options, Slice* result,
                  char* scratch, IODebugContext* debug) const override {
        if (mode == Mode::blocking) {
            return target()->Read(offset, count, options, result, scratch, debug);
        }
        *result = Slice();
        if (mode == Mode::wouldBlock) return wouldBlock();
        // Each failure is left to a blocking read: also a file system without RWF_NOWAIT.
        iovec vector{scratch, count};
        if (preadv2(descriptor, &vector, 1, offset, RWF_NOWAIT) != static_cast<ssize_t>(count)) {
            return wouldBlock();
        }
        *result = Slice(scratch, count);
        return IOStatus::OK();
    }

private:
    int descriptor;
};

// RocksDB's file `LOG`, which drops the lines that the disk refuses.
//
// With assertions, as Debian builds it, RocksDB's own logger does not survive a failed write.
class LossyLog final : public Logger {
public:
    explicit LossyLog(const std::string& path)
        : descriptor(open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644)) {}

    ~LossyLog() override {
        if (descriptor >= 0) close(descriptor);
    }

    using Logger::Logv;

    void Logv(const char* format, va_list arguments) override {
        char line[4096];
        const time_t now = time(nullptr);
        tm parts;
        size_t count = strftime(line, sizeof line, "%FT%TZ ", gmtime_r(&now, &parts));
        const int added = vsnprintf(line + count, sizeof line - count, format, arguments);
        count = std::min(count + std::max(added, 0), sizeof line - 1);
        if (line[count - 1] != '\n') line[count++] = '\n';
        if (write(descriptor, line, count) > 0) bytes += count;
    }

    size_t GetLogFileSize() const override { return bytes; }

private:
    const int descriptor;
    std::atomic<size_t> bytes{0};
};

class TableFiles final : public FileSystemWrapper {
public:
    TableFiles() : FileSystemWrapper(FileSystem::Default()) {}

    const char* Name() const override { return "NonBlockingReads"; }

    IOStatus NewRandomAccessFile(const std::string& path, const FileOptions& options,
                                 std::unique_ptr<FSRandomAccessFile>* file,
                                 IODebugContext* debug) override {
        if (mode != Mode::blocking) return wouldBlock();
        IOStatus status = target()->NewRandomAccessFile(path, options, file, debug);
        if (status.ok()) *file = std::make_unique<TableFile>(std::move(*file), path);
        return status;
    }

    IOStatus NewLogger(const std::string& path, const IOOptions&, std::shared_ptr<Logger>* logger,
                       IODebugContext*) override {
        *logger = std::make_shared<LossyLog>(path);
        return IOStatus::OK();
    }
};

}  // namespace

void crocksreads_install(void* options) {
    // Never freed, like RocksDB's default environment: it outlives all databases.
    static Env* const environment = NewCompositeEnv(std::make_shared<TableFiles>()).release();
    // A `rocksdb_options_t` has one member, the `Options` (RocksDB, db/c.cc).
    static_cast<Options*>(options)->env = environment;
}

void crocksreads_begin(void) { mode = Mode::nonBlocking; }

bool crocksreads_end(void) {
    const bool isComplete = mode == Mode::nonBlocking;
    mode = Mode::blocking;
    return isComplete;
}

void crocksreads_stop_compactions(void* database) {
    // A `rocksdb_t` has one member, the pointer to the `DB`.
    (*static_cast<DB**>(database))->DisableManualCompaction();
}
