// CRC-32C (Castagnoli) of record batches and Leat's disk formats (RFC 3720 appendix B.4).
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stddef.h>
#include <stdint.h>

/* crc: 0, or the result for the preceding bytes. Uses SSE4.2 (three streams) or ARMv8 if available,
 * else a table. */
uint32_t crc32c(uint32_t crc, const void *data, size_t size);
/* Computes the CRC of two adjacent ranges from their CRCs, without reading the bytes. */
uint32_t crc32c_join(uint32_t crc, uint32_t crc_behind, size_t size_behind);
/* crc32c without special instructions: same result, several times slower. */
uint32_t crc32c_by_table(uint32_t crc, const void *data, size_t size);
