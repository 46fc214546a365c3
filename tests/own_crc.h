/* SPDX-License-Identifier: BSD-2-Clause */
/* Data that carries its own checksum, like the superblock of ext4. */
#ifndef XBD_TEST_OWN_CRC_H
#define XBD_TEST_OWN_CRC_H

#include <string.h>

#include "base/crc32c.h"

/*
 * Replaces the last four bytes with the CRC32C of the others. Without the usual inversions, so that
 * no CRC32C can tell the piece from another such piece, or from zeroes.
 */
static inline void end_in_own_crc(uint8_t *piece, size_t len)
{
	uint32_t crc = ~crc32c(UINT32_MAX, piece, len - sizeof(crc));

	memcpy(piece + len - sizeof(crc), &crc, sizeof(crc));
}

#endif
