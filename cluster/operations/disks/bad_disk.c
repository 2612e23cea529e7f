// Delays the reads and syncs of some directories, for test_bad_disks.py; loaded with LD_PRELOAD.
//
// BAD_DISK_FILE names a file with the line "MILLISECONDS DIRECTORY". With -1 the calls hang until
// the line changes. Unlike a frozen file system, this needs no privileges and also stops reads.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

// Returns the delay of a file in milliseconds.
static int delay_of(const char *path) {
    char directory[PATH_MAX];
    int milliseconds;
    FILE *control = fopen(getenv("BAD_DISK_FILE"), "re");
    if (!control) return 0;
    int fields = fscanf(control, "%d %4095[^\n]", &milliseconds, directory);
    fclose(control);
    return fields == 2 && strncmp(path, directory, strlen(directory)) == 0 ? milliseconds : 0;
}

static void wait_for_disk(int descriptor) {
    char link[32], path[PATH_MAX] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", descriptor);
    if (readlink(link, path, sizeof path - 1) < 0) return;
    int milliseconds;
    while ((milliseconds = delay_of(path)) < 0) usleep(20000);
    if (milliseconds > 0) usleep(1000 * milliseconds);
}

#define NEXT(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

ssize_t pread(int descriptor, void *bytes, size_t count, off_t offset) {
    wait_for_disk(descriptor);
    return NEXT(pread)(descriptor, bytes, count, offset);
}

ssize_t preadv2(int descriptor, const struct iovec *vectors, int count, off_t offset, int flags) {
    wait_for_disk(descriptor);
    return NEXT(preadv2)(descriptor, vectors, count, offset, flags);
}

int fdatasync(int descriptor) {
    wait_for_disk(descriptor);
    return NEXT(fdatasync)(descriptor);
}
