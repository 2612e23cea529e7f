#include "triolet_checksum.h"

#include <string.h>

#if defined(__x86_64__)
#include <wmmintrin.h>
#elif defined(__aarch64__) && defined(__linux__)
#include <arm_neon.h>
#include <sys/auxv.h>
#endif

// Checksums are remainders of polynomials over GF(2), with mirrored bits: the highest bit of a word
// is the coefficient of x^0, and the lowest bit of the first byte that of the highest power.
static const uint64_t polynomial = 0x9a6c9329ac4bc9b5;

static uint64_t times_x(uint64_t word) {
    return (word >> 1) ^ ((word & 1) ? polynomial : 0);
}

// Eight bytes per step: tables[k][b] is the CRC of byte b followed by k zero bytes.
static uint64_t tables[8][256];

__attribute__((constructor)) static void fill_tables(void) {
    for (int byte = 0; byte < 256; byte++) {
        uint64_t crc = (uint64_t)byte;
        for (int bit = 0; bit < 8; bit++) crc = times_x(crc);
        tables[0][byte] = crc;
    }
    for (int k = 1; k < 8; k++) {
        for (int byte = 0; byte < 256; byte++) {
            uint64_t before = tables[k - 1][byte];
            tables[k][byte] = (before >> 8) ^ tables[0][before & 0xff];
        }
    }
}

static uint64_t update_by_tables(uint64_t state, const uint8_t *bytes, size_t count) {
    while (count >= 8) {
        for (int k = 0; k < 8; k++) state ^= (uint64_t)bytes[k] << (8 * k);
        state = tables[7][state & 0xff] ^ tables[6][(state >> 8) & 0xff]
            ^ tables[5][(state >> 16) & 0xff] ^ tables[4][(state >> 24) & 0xff]
            ^ tables[3][(state >> 32) & 0xff] ^ tables[2][(state >> 40) & 0xff]
            ^ tables[1][(state >> 48) & 0xff] ^ tables[0][state >> 56];
        bytes += 8;
        count -= 8;
    }
    while (count-- > 0) {
        state = (state >> 8) ^ tables[0][(state ^ *bytes++) & 0xff];
    }
    return state;
}

uint64_t triolet_crc64nvme_table(uint64_t crc, const uint8_t *bytes, size_t count) {
    return ~update_by_tables(~crc, bytes, count);
}

#if defined(__x86_64__) || (defined(__aarch64__) && defined(__linux__))

// 16 bytes of a message; in memory order, which is that of the bits.
typedef uint64_t block __attribute__((vector_size(16)));

#if defined(__x86_64__)

#define CARRYLESS __attribute__((target("pclmul")))

static int has_carryless_multiplication(void) { return __builtin_cpu_supports("pclmul"); }

CARRYLESS static inline block multiply(block value, block factors) {
    __m128i first = _mm_clmulepi64_si128((__m128i)value, (__m128i)factors, 0x00);
    __m128i second = _mm_clmulepi64_si128((__m128i)value, (__m128i)factors, 0x11);
    return (block)first ^ (block)second;
}

#else

#define CARRYLESS __attribute__((target("aes")))

static int has_carryless_multiplication(void) {
    return (getauxval(AT_HWCAP) & HWCAP_PMULL) != 0;
}

CARRYLESS static inline block multiply(block value, block factors) {
    poly128_t first = vmull_p64((poly64_t)value[0], (poly64_t)factors[0]);
    poly128_t second = vmull_p64((poly64_t)value[1], (poly64_t)factors[1]);
    return (block)vreinterpretq_u64_p128(first) ^ (block)vreinterpretq_u64_p128(second);
}

#endif

// What `multiply` needs to move a block n bytes ahead: x^(8n + 63) for its first half, x^(8n - 1)
// for the second. The product of two mirrored words has one factor x too many.
static block ahead_16, ahead_64;

static uint64_t power(int exponent) {
    uint64_t word = (uint64_t)1 << 63;
    while (exponent-- > 0) word = times_x(word);
    return word;
}

__attribute__((constructor)) static void fill_factors(void) {
    ahead_16 = (block){power(8 * 16 + 63), power(8 * 16 - 1)};
    ahead_64 = (block){power(8 * 64 + 63), power(8 * 64 - 1)};
}

CARRYLESS static inline block load(const uint8_t *bytes) {
    block loaded;
    memcpy(&loaded, bytes, sizeof loaded);
    return loaded;
}

// Folds 64 bytes onto the next 64 until 16 are left that have the same remainder, for the tables.
// Source: V. Gopal et al., "Fast CRC Computation for Generic Polynomials Using PCLMULQDQ
// Instruction", Intel, 2009. There are at least 64 bytes.
CARRYLESS static uint64_t update_by_folding(uint64_t state, const uint8_t *bytes, size_t count) {
    block a = load(bytes) ^ (block){state, 0};
    block b = load(bytes + 16), c = load(bytes + 32), d = load(bytes + 48);
    for (bytes += 64, count -= 64; count >= 64; bytes += 64, count -= 64) {
        a = multiply(a, ahead_64) ^ load(bytes);
        b = multiply(b, ahead_64) ^ load(bytes + 16);
        c = multiply(c, ahead_64) ^ load(bytes + 32);
        d = multiply(d, ahead_64) ^ load(bytes + 48);
    }
    a = multiply(a, ahead_16) ^ b;
    a = multiply(a, ahead_16) ^ c;
    a = multiply(a, ahead_16) ^ d;
    for (; count >= 16; bytes += 16, count -= 16) a = multiply(a, ahead_16) ^ load(bytes);
    uint8_t rest[16];
    memcpy(rest, &a, sizeof rest);
    return update_by_tables(update_by_tables(0, rest, sizeof rest), bytes, count);
}

uint64_t triolet_crc64nvme(uint64_t crc, const uint8_t *bytes, size_t count) {
    if (count < 64 || !has_carryless_multiplication()) {
        return triolet_crc64nvme_table(crc, bytes, count);
    }
    return ~update_by_folding(~crc, bytes, count);
}

#else

uint64_t triolet_crc64nvme(uint64_t crc, const uint8_t *bytes, size_t count) {
    return triolet_crc64nvme_table(crc, bytes, count);
}

#endif
