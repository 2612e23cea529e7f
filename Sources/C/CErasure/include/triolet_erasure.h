#ifndef TRIOLET_ERASURE_H
#define TRIOLET_ERASURE_H

#include <stdbool.h>
#include <stdint.h>

// Arithmetic over GF(2^8) with the polynomial 0x11d, by ISA-L.

/// Rows that one call of `triolet_gf_add` updates, at most.
#define TRIOLET_GF_ROWS_MAX 6

uint8_t triolet_gf_multiply(uint8_t left, uint8_t right);

/// Inverts a matrix of `size` rows and columns, and destroys it; returns false if it is singular.
bool triolet_gf_invert(uint8_t *matrix, uint8_t *inverse, int size);

/// Adds `count` bytes of `source` to each of `rows` rows, multiplied by that row's coefficient.
/// The first row begins at `target`, and each further one `stride` bytes later.
void triolet_gf_add(const uint8_t *source, int count, const uint8_t *coefficients, int rows,
                    uint8_t *target, int stride);

#endif
