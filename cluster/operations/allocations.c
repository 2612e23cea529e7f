// Counts the heap allocations and the calls of swift_release of a process; loaded with LD_PRELOAD.
//
// The two counts, 8 bytes each, are in the file that ALLOCATIONS_FILE names. Needs glibc.
// RELEASE_HOOK has the addresses in the program of four variables of the Swift runtime: see hook().
#include <errno.h>
#include <fcntl.h>
#include <link.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <unistd.h>

void *__libc_malloc(size_t bytes);
void *__libc_calloc(size_t count, size_t bytes);
void *__libc_realloc(void *old, size_t bytes);
void *__libc_memalign(size_t alignment, size_t bytes);

static struct { uint64_t allocations, releases; } *counts;
static void (*release)(void *);

static void counted_release(void *object) {
    __atomic_fetch_add(&counts->releases, 1, __ATOMIC_RELAXED);
    release(object);
}

static void *next_variable(char **addresses) {
    return (char *)getauxval(AT_PHDR) - sizeof(ElfW(Ehdr)) + strtoull(*addresses, addresses, 16);
}

static void hook(char *addresses) {
    void (**release_pointer)(void *) = next_variable(&addresses);
    void **retain_pointer = next_variable(&addresses);
    void **retain_adapter = next_variable(&addresses);
    char *uses_pointers = next_variable(&addresses);
    release = *release_pointer;
    *release_pointer = counted_release;
    // The adapter of Swift 6.3 takes small strings for objects.
    *retain_adapter = *retain_pointer;
    *uses_pointers = 1;
}

__attribute__((constructor)) static void map(void) {
    const char *path = getenv("ALLOCATIONS_FILE");
    int file = path ? open(path, O_RDWR) : -1;
    if (file < 0) return;
    void *page = mmap(NULL, sizeof *counts, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    close(file);
    if (page == MAP_FAILED) return;
    counts = page;
    if (getenv("RELEASE_HOOK") != NULL) hook(getenv("RELEASE_HOOK"));
}

static void *counted(void *memory) {
    if (counts != NULL) __atomic_fetch_add(&counts->allocations, 1, __ATOMIC_RELAXED);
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
