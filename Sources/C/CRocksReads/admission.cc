#include <rocksdb/cache.h>
#include <rocksdb/version.h>

#include <atomic>
#include <cstdint>

#include "crocksreads.h"

// RocksDB 8 has another interface for caches; there, all blocks are admitted.
#if ROCKSDB_MAJOR == 7

using namespace rocksdb;

namespace {

// A block cache with an admission policy.
//
// Admits all blocks of indexes and filters. Admits all data blocks until it is full, then one in
// 16: replacing a block costs more than reading it from the page cache again, and in a large store
// most are never read twice. A block that is read often is admitted soon. Source: Einziger et al.,
// "TinyLFU: A Highly Efficient Cache Admission Policy", 2017, on admission by frequency.
class AdmittingCache final : public Cache {
public:
    explicit AdmittingCache(std::shared_ptr<Cache> cache) : target(cache) {}

    const char* Name() const override { return "Admitting"; }

    Status Insert(const Slice& key, void* value, size_t charge, DeleterFn deleter, Handle** handle,
                  Priority priority) override {
        if (handle == nullptr || priority == Priority::HIGH || admits()) {
            return target->Insert(key, value, charge, deleter, handle, priority);
        }
        *handle = tagged(new Refused{value, charge, deleter});
        return Status::OK();
    }

    bool Ref(Handle* handle) override {
        Refused* block = refused(handle);
        if (block == nullptr) return target->Ref(handle);
        block->references++;
        return true;
    }

    bool Release(Handle* handle, bool erases) override {
        Refused* block = refused(handle);
        if (block == nullptr) return target->Release(handle, erases);
        if (--block->references > 0) return false;
        // The deleters of blocks ignore the key.
        if (block->deleter != nullptr) block->deleter(Slice(), block->value);
        delete block;
        return true;
    }

    void* Value(Handle* handle) override {
        return refused(handle) ? refused(handle)->value : target->Value(handle);
    }

    size_t GetUsage(Handle* handle) const override {
        return refused(handle) ? refused(handle)->charge : target->GetUsage(handle);
    }

    size_t GetCharge(Handle* handle) const override {
        return refused(handle) ? refused(handle)->charge : target->GetCharge(handle);
    }

    DeleterFn GetDeleter(Handle* handle) const override {
        return refused(handle) ? refused(handle)->deleter : target->GetDeleter(handle);
    }

    void SetCapacity(size_t bytes) override {
        target->SetCapacity(bytes);
        wasFull.store(false, std::memory_order_relaxed);
    }

    Handle* Lookup(const Slice& key, Statistics* stats) override {
        return target->Lookup(key, stats);
    }
    void Erase(const Slice& key) override { target->Erase(key); }
    uint64_t NewId() override { return target->NewId(); }
    void SetStrictCapacityLimit(bool strict) override { target->SetStrictCapacityLimit(strict); }
    bool HasStrictCapacityLimit() const override { return target->HasStrictCapacityLimit(); }
    size_t GetCapacity() const override { return target->GetCapacity(); }
    size_t GetUsage() const override { return target->GetUsage(); }
    size_t GetPinnedUsage() const override { return target->GetPinnedUsage(); }
    void EraseUnRefEntries() override { target->EraseUnRefEntries(); }
    void ApplyToAllEntries(const std::function<void(const Slice&, void*, size_t, DeleterFn)>& visit,
                           const ApplyToAllEntriesOptions& options) override {
        target->ApplyToAllEntries(visit, options);
    }

private:
    // A block that is not admitted lives until its reader releases it.
    struct Refused {
        void* const value;
        const size_t charge;
        const DeleterFn deleter;
        std::atomic<uint32_t> references{1};
    };

    static constexpr uint64_t interval = 16;
    // Blocks between two checks whether the cache is full, which lock all its shards.
    static constexpr uint64_t checkInterval = 1024;

    // The lowest bit of a handle, which is an aligned pointer, marks a refused block.
    static Handle* tagged(Refused* block) {
        return reinterpret_cast<Handle*>(reinterpret_cast<uintptr_t>(block) | 1);
    }

    static Refused* refused(Handle* handle) {
        const auto bits = reinterpret_cast<uintptr_t>(handle);
        return bits & 1 ? reinterpret_cast<Refused*>(bits - 1) : nullptr;
    }

    bool admits() {
        const uint64_t number = blocks.fetch_add(1, std::memory_order_relaxed);
        if (number % checkInterval == 0) {
            wasFull.store(GetUsage() > GetCapacity() / 10 * 9, std::memory_order_relaxed);
        }
        if (!wasFull.load(std::memory_order_relaxed)) return true;
        // Multiples of the golden ratio: unlike every 16th block they have no period, in which a
        // block could always miss its turn.
        return number * 0x9E3779B97F4A7C15 < UINT64_MAX / interval;
    }

    const std::shared_ptr<Cache> target;
    std::atomic<uint64_t> blocks{0};
    std::atomic<bool> wasFull{false};
};

}  // namespace

void crocksreads_add_admission(void* cache) {
    // A `rocksdb_cache_t` has one member, the pointer to the `Cache` (RocksDB, db/c.cc).
    auto& inner = *static_cast<std::shared_ptr<Cache>*>(cache);
    inner = std::make_shared<AdmittingCache>(inner);
}

#else

void crocksreads_add_admission(void*) {}

#endif
