#ifndef TRIOLET_CHECKSUM_H
#define TRIOLET_CHECKSUM_H

#include <stddef.h>
#include <stdint.h>

/// CRC-32 of `count` bytes, continuing from `crc` (0 to begin), by ISA-L.
/// Source: RFC 1952, section 8.
uint32_t triolet_crc32(uint32_t crc, const uint8_t *bytes, size_t count);

/// CRC-32C (Castagnoli) of `count` bytes, continuing from `crc` (0 to begin), by ISA-L.
/// Source: RFC 3720, appendix B.4.
uint32_t triolet_crc32c(uint32_t crc, const uint8_t *bytes, size_t count);

/// CRC-64 of the NVM Express specification of `count` bytes, continuing from `crc` (0 to begin).
/// Uses the processor's carry-less multiplication where there is one.
/// Source: NVM Express NVM Command Set 1.0, section 5.2.1.3.4.
uint64_t triolet_crc64nvme(uint64_t crc, const uint8_t *bytes, size_t count);

/// Computes CRC-64/NVME with a lookup table, for tests and processors without carry-less multiply.
uint64_t triolet_crc64nvme_table(uint64_t crc, const uint8_t *bytes, size_t count);

#endif
