#include "triolet_checksum.h"

#include <isa-l/crc.h>

uint32_t triolet_crc32(uint32_t crc, const uint8_t *bytes, size_t count) {
    return crc32_gzip_refl(crc, bytes, count);
}

// Unlike ISA-L's other checksums, this one takes an `int` as its length, and leaves the inversion
// of the first and the last value to its caller.
uint32_t triolet_crc32c(uint32_t crc, const uint8_t *bytes, size_t count) {
    const size_t step = 1 << 30;
    crc = ~crc;
    for (; count > step; bytes += step, count -= step) {
        crc = crc32_iscsi((uint8_t *)bytes, step, crc);
    }
    return ~crc32_iscsi((uint8_t *)bytes, (int)count, crc);
}
