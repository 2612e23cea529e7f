#include "triolet_checksum.h"

#include <string.h>

#if defined(__x86_64__)
#include <nmmintrin.h>
#elif defined(__aarch64__) && defined(__linux__)
#include <arm_acle.h>
#include <sys/auxv.h>
#endif

static uint32_t times_x(uint32_t word) {
    const uint32_t polynomial = 0x82f63b78;  // 0x1EDC6F41, bits reversed.
    return (word >> 1) ^ ((word & 1) ? polynomial : 0);
}

// Eight bytes per step: tables[k][b] is the CRC of byte b followed by k zero bytes.
static uint32_t tables[8][256];

__attribute__((constructor)) static void fill_tables(void) {
    for (uint32_t byte = 0; byte < 256; byte++) {
        uint32_t crc = byte;
        for (int bit = 0; bit < 8; bit++) crc = times_x(crc);
        tables[0][byte] = crc;
    }
    for (int k = 1; k < 8; k++) {
        for (int byte = 0; byte < 256; byte++) {
            uint32_t before = tables[k - 1][byte];
            tables[k][byte] = (before >> 8) ^ tables[0][before & 0xff];
        }
    }
}

uint32_t triolet_crc32c_table(uint32_t crc, const uint8_t *bytes, size_t count) {
    crc = ~crc;
    while (count >= 8) {
        uint32_t low = crc ^ ((uint32_t)bytes[0] | (uint32_t)bytes[1] << 8
                              | (uint32_t)bytes[2] << 16 | (uint32_t)bytes[3] << 24);
        crc = tables[7][low & 0xff] ^ tables[6][(low >> 8) & 0xff]
            ^ tables[5][(low >> 16) & 0xff] ^ tables[4][low >> 24]
            ^ tables[3][bytes[4]] ^ tables[2][bytes[5]] ^ tables[1][bytes[6]] ^ tables[0][bytes[7]];
        bytes += 8;
        count -= 8;
    }
    while (count-- > 0) {
        crc = (crc >> 8) ^ tables[0][(crc ^ *bytes++) & 0xff];
    }
    return ~crc;
}

#if defined(__x86_64__)

// The instruction takes three cycles, and one can start in each: three adjacent lanes of this many
// bytes are computed at once, and then combined. Source: V. Gopal et al., "Fast CRC Computation for
// iSCSI Polynomial Using CRC32 Instruction", Intel, 2011.
enum { lane_bytes = 1024 };

// shifts[k][b] is what a lane of zero bytes leaves of a state that has b as its byte k.
static uint32_t shifts[4][256];

__attribute__((constructor)) static void fill_shifts(void) {
    for (int bit = 0; bit < 32; bit++) {
        uint32_t state = (uint32_t)1 << bit;
        for (int step = 0; step < 8 * lane_bytes; step++) state = times_x(state);
        for (int byte = 0; byte < 256; byte++) {
            if ((byte >> (bit % 8)) & 1) shifts[bit / 8][byte] ^= state;
        }
    }
}

static inline uint32_t shifted(uint64_t state) {
    return shifts[0][state & 0xff] ^ shifts[1][(state >> 8) & 0xff]
        ^ shifts[2][(state >> 16) & 0xff] ^ shifts[3][(state >> 24) & 0xff];
}

static inline uint64_t load(const uint8_t *bytes) {
    uint64_t word;
    memcpy(&word, bytes, 8);
    return word;
}

__attribute__((target("sse4.2"))) static uint32_t crc32c_sse42(
    uint32_t crc, const uint8_t *bytes, size_t count
) {
    uint64_t state = (uint32_t)~crc;
    for (; count >= 3 * lane_bytes; bytes += 3 * lane_bytes, count -= 3 * lane_bytes) {
        uint64_t second = 0, third = 0;
        for (int offset = 0; offset < lane_bytes; offset += 8) {
            state = _mm_crc32_u64(state, load(bytes + offset));
            second = _mm_crc32_u64(second, load(bytes + lane_bytes + offset));
            third = _mm_crc32_u64(third, load(bytes + 2 * lane_bytes + offset));
        }
        state = shifted(shifted(state) ^ second) ^ third;
    }
    while (count >= 8) {
        state = _mm_crc32_u64(state, load(bytes));
        bytes += 8;
        count -= 8;
    }
    uint32_t rest = (uint32_t)state;
    while (count-- > 0) {
        rest = _mm_crc32_u8(rest, *bytes++);
    }
    return ~rest;
}

uint32_t triolet_crc32c(uint32_t crc, const uint8_t *bytes, size_t count) {
    if (__builtin_cpu_supports("sse4.2")) return crc32c_sse42(crc, bytes, count);
    return triolet_crc32c_table(crc, bytes, count);
}

#elif defined(__aarch64__) && defined(__linux__)

__attribute__((target("+crc"))) static uint32_t crc32c_arm(
    uint32_t crc, const uint8_t *bytes, size_t count
) {
    uint32_t state = ~crc;
    while (count >= 8) {
        uint64_t word;
        memcpy(&word, bytes, 8);
        state = __crc32cd(state, word);
        bytes += 8;
        count -= 8;
    }
    while (count-- > 0) {
        state = __crc32cb(state, *bytes++);
    }
    return ~state;
}

uint32_t triolet_crc32c(uint32_t crc, const uint8_t *bytes, size_t count) {
    if (getauxval(AT_HWCAP) & HWCAP_CRC32) return crc32c_arm(crc, bytes, count);
    return triolet_crc32c_table(crc, bytes, count);
}

#else

uint32_t triolet_crc32c(uint32_t crc, const uint8_t *bytes, size_t count) {
    return triolet_crc32c_table(crc, bytes, count);
}

#endif
