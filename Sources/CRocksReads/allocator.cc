#include <malloc.h>
#include <rocksdb/cache.h>
#include <rocksdb/memory_allocator.h>

#include <atomic>
#include <cstdlib>

#include "crocksreads.h"

namespace {

// Keeps the last freed buffer of each size class for the next block: less than 1 MiB in all.
//
// glibc caches freed memory of up to 1 KiB only, and merges all its small free chunks before it
// serves a larger request. That slows the small allocations that follow, in all of the program.
class RecyclingAllocator final : public rocksdb::MemoryAllocator {
public:
    ~RecyclingAllocator() override {
        for (auto& spare : spares) free(spare.load());
    }

    const char* Name() const override { return "Recycling"; }

    void* Allocate(size_t bytes) override {
        const size_t steps = (bytes + stepBytes - 1) / stepBytes;
        void* spare = isRecycled(steps) ? spares[steps].exchange(nullptr) : nullptr;
        void* memory = spare ? spare : malloc(steps * stepBytes);
        // RocksDB does not check; without this allocator it ends in an uncaught `bad_alloc`.
        if (memory == nullptr) abort();
        return memory;
    }

    void Deallocate(void* memory) override {
        const size_t steps = malloc_usable_size(memory) / stepBytes;
        free(isRecycled(steps) ? spares[steps].exchange(memory) : memory);
    }

    size_t UsableSize(void* memory, size_t) const override { return malloc_usable_size(memory); }

private:
    static constexpr size_t stepBytes = 256;
    // Up to 20 KiB: a block with the row of the largest inline object.
    static constexpr size_t stepsMax = 80;

    static bool isRecycled(size_t steps) { return steps * stepBytes > 1024 && steps <= stepsMax; }

    // By size, in steps.
    std::atomic<void*> spares[stepsMax + 1] = {};
};

}  // namespace

void crocksreads_recycle_blocks(void* cacheOptions) {
    // A `rocksdb_lru_cache_options_t` has one member, the `LRUCacheOptions` (RocksDB, db/c.cc).
    static_cast<rocksdb::LRUCacheOptions*>(cacheOptions)->memory_allocator =
        std::make_shared<RecyclingAllocator>();
}
