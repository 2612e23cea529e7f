#include "triolet_planes.h"

#include <string.h>

// Both directions handle 16 values at a time, in `width` vectors. Separating the even bytes from the odd ones
// log2(width) times leaves one plane in each vector. The compiler turns that into SSE2 or NEON instructions.
enum { LANES = 16, WIDTH_MAX = 8 };
typedef uint8_t vector __attribute__((vector_size(LANES)));

#define EVEN 0, 2, 4, 6, 8, 10, 12, 14, 16, 18, 20, 22, 24, 26, 28, 30
#define ODD 1, 3, 5, 7, 9, 11, 13, 15, 17, 19, 21, 23, 25, 27, 29, 31
#define LOW_HALVES 0, 16, 1, 17, 2, 18, 3, 19, 4, 20, 5, 21, 6, 22, 7, 23
#define HIGH_HALVES 8, 24, 9, 25, 10, 26, 11, 27, 12, 28, 13, 29, 14, 30, 15, 31

// The callers pass a constant width, so that the inner loops are unrolled.
#define INLINE static inline __attribute__((always_inline))

INLINE void split(const uint8_t *values, uint8_t *planes, size_t length, size_t width) {
    size_t index = 0;
    for (; index + LANES <= length; index += LANES) {
        vector old[WIDTH_MAX], new[WIDTH_MAX];
        for (size_t i = 0; i < width; i++) memcpy(&old[i], values + index * width + i * LANES, LANES);
        for (size_t step = 1; step < width; step *= 2) {
            for (size_t i = 0; i < width / 2; i++) {
                new[i] = __builtin_shufflevector(old[2 * i], old[2 * i + 1], EVEN);
                new[i + width / 2] = __builtin_shufflevector(old[2 * i], old[2 * i + 1], ODD);
            }
            for (size_t i = 0; i < width; i++) old[i] = new[i];
        }
        for (size_t plane = 0; plane < width; plane++) memcpy(planes + plane * length + index, &old[plane], LANES);
    }
    for (; index < length; index++)
        for (size_t plane = 0; plane < width; plane++) planes[plane * length + index] = values[index * width + plane];
}

INLINE void join(const uint8_t *planes, uint8_t *values, size_t length, size_t width) {
    size_t index = 0;
    for (; index + LANES <= length; index += LANES) {
        vector old[WIDTH_MAX], new[WIDTH_MAX];
        for (size_t plane = 0; plane < width; plane++) memcpy(&old[plane], planes + plane * length + index, LANES);
        for (size_t step = 1; step < width; step *= 2) {
            for (size_t i = 0; i < width / 2; i++) {
                new[2 * i] = __builtin_shufflevector(old[i], old[i + width / 2], LOW_HALVES);
                new[2 * i + 1] = __builtin_shufflevector(old[i], old[i + width / 2], HIGH_HALVES);
            }
            for (size_t i = 0; i < width; i++) old[i] = new[i];
        }
        for (size_t i = 0; i < width; i++) memcpy(values + index * width + i * LANES, &old[i], LANES);
    }
    for (; index < length; index++)
        for (size_t plane = 0; plane < width; plane++) values[index * width + plane] = planes[plane * length + index];
}

void triolet_split_planes(const uint8_t *values, uint8_t *planes, size_t count, size_t width) {
    size_t length = count / width;
    switch (width) {
    case 2: split(values, planes, length, 2); break;
    case 4: split(values, planes, length, 4); break;
    default: split(values, planes, length, 8); break;
    }
    memcpy(planes + length * width, values + length * width, count % width);
}

void triolet_join_planes(const uint8_t *planes, uint8_t *values, size_t count, size_t width) {
    size_t length = count / width;
    switch (width) {
    case 2: join(planes, values, length, 2); break;
    case 4: join(planes, values, length, 4); break;
    default: join(planes, values, length, 8); break;
    }
    memcpy(values + length * width, planes + length * width, count % width);
}
