// Counts the heap allocations of a process; loaded with LD_PRELOAD by test_allocations.py.
//
// The count is the first 8 bytes of the file that ALLOCATIONS_FILE names. Needs glibc.
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

void *__libc_malloc(size_t bytes);
void *__libc_calloc(size_t count, size_t bytes);
void *__libc_realloc(void *old, size_t bytes);
void *__libc_memalign(size_t alignment, size_t bytes);

static uint64_t *allocations;

__attribute__((constructor)) static void map(void) {
    const char *path = getenv("ALLOCATIONS_FILE");
    int file = path ? open(path, O_RDWR) : -1;
    if (file < 0) return;
    void *page = mmap(NULL, sizeof *allocations, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (page != MAP_FAILED) allocations = page;
    close(file);
}

static void *counted(void *memory) {
    if (allocations != NULL) __atomic_fetch_add(allocations, 1, __ATOMIC_RELAXED);
    return memory;
}

void *malloc(size_t bytes) { return counted(__libc_malloc(bytes)); }

void *calloc(size_t count, size_t bytes) { return counted(__libc_calloc(count, bytes)); }

void *realloc(void *old, size_t bytes) { return counted(__libc_realloc(old, bytes)); }

void *aligned_alloc(size_t alignment, size_t bytes) {
    return counted(__libc_memalign(alignment, bytes));
}

int posix_memalign(void **place, size_t alignment, size_t bytes) {
    void *memory = aligned_alloc(alignment, bytes);
    if (memory == NULL) return ENOMEM;
    *place = memory;
    return 0;
}
