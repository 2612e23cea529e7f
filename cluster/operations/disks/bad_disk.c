// Delays the reads and syncs of some directories, for test_bad_disks.py; loaded with LD_PRELOAD.
//
// BAD_DISK_FILE names a file with the line "MILLISECONDS SECTOR DIRECTORY". With -1 ms the calls hang
// until the line changes. Unlike a frozen file system, this needs no privileges and also stops reads.
// Unless SECTOR is -1, only the reads of that byte of a file are delayed, and they then fail with EIO.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

// Returns the delay of a file in milliseconds, and sets the offset of its bad sector.
static int delay_of(const char *path, long *sector) {
    char directory[PATH_MAX];
    int milliseconds;
    FILE *control = fopen(getenv("BAD_DISK_FILE"), "re");
    if (!control) return 0;
    int fields = fscanf(control, "%d %ld %4095[^\n]", &milliseconds, sector, directory);
    fclose(control);
    return fields == 3 && strncmp(path, directory, strlen(directory)) == 0 ? milliseconds : 0;
}

// Delays a call that reads `count` bytes, or none. Returns -1 and sets errno if the call has to fail.
static int wait_for_disk(int descriptor, off_t offset, size_t count) {
    char link[32], path[PATH_MAX] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", descriptor);
    if (readlink(link, path, sizeof path - 1) < 0) return 0;
    int milliseconds;
    long sector;
    while ((milliseconds = delay_of(path, &sector)) < 0) usleep(20000);
    if (milliseconds == 0 || (sector >= 0 && (sector < offset || sector >= offset + (off_t)count))) return 0;
    usleep(1000 * milliseconds);
    if (sector < 0) return 0;
    errno = EIO;
    return -1;
}

#define NEXT(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

ssize_t pread(int descriptor, void *bytes, size_t count, off_t offset) {
    if (wait_for_disk(descriptor, offset, count) < 0) return -1;
    return NEXT(pread)(descriptor, bytes, count, offset);
}

ssize_t preadv2(int descriptor, const struct iovec *vectors, int count, off_t offset, int flags) {
    if (wait_for_disk(descriptor, offset, vectors[0].iov_len) < 0) return -1;
    return NEXT(preadv2)(descriptor, vectors, count, offset, flags);
}

int fdatasync(int descriptor) {
    wait_for_disk(descriptor, 0, 0);
    return NEXT(fdatasync)(descriptor);
}
