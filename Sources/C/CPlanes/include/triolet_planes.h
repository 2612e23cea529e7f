#ifndef TRIOLET_PLANES_H
#define TRIOLET_PLANES_H

#include <stddef.h>
#include <stdint.h>

// Byte planes (the byte shuffle of HDF5 and Blosc): plane p has byte p of each value of `width` bytes.
// The width is 2, 4 or 8. Bytes after the last whole value follow the last plane unchanged.
// Both buffers have `count` bytes, and they do not overlap.

void triolet_split_planes(const uint8_t *values, uint8_t *planes, size_t count, size_t width);

/// The inverse of `triolet_split_planes`.
void triolet_join_planes(const uint8_t *planes, uint8_t *values, size_t count, size_t width);

#endif
