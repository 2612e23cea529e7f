#include "crocksreads.h"

#include <fcntl.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/options.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cerrno>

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
