/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A volume's logical sector size: 512, 4096, or 0 = it has none. It never changes and is a field of
 * the volume's UUID (proto/wire.md), which stores, metadata and older releases all preserve.
 *
 * So is its padding: the bytes at the end of the last block that clients do not see. Sizes in the
 * metadata, the book and the engine include it, and so are whole blocks.
 */
#ifndef XBD_BASE_SECTOR_H
#define XBD_BASE_SECTOR_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/wire.h"

#define SECTOR_SMALL 512u  /* the default; VMs see it if the volume has none */
#define SECTOR_LARGE 4096u /* mapped devices have it if the volume has none */

#define UUID_PADDED 0xa0u /* in byte 8, plus the number of small sectors */

static inline uint8_t sector_shift(uint32_t size)
{
	return size ? (uint8_t)__builtin_ctz(size) : 0;
}

static inline uint32_t sector_size_of_shift(uint8_t shift)
{
	return shift == 9 || shift == 12 ? 1u << shift : 0;
}

/* The padding of a new volume of this size, which is a multiple of SECTOR_SMALL. */
static inline uint32_t padding_for(uint64_t size)
{
	return (uint32_t)(-size % XBD_BLOCK_SIZE);
}

static inline uint32_t padding_of(const struct xbd_uuid *volume)
{
	bool is_padded = volume->b[6] >> 4 == 8 && (volume->b[8] & 0xf8) == UUID_PADDED;

	return is_padded ? (volume->b[8] & 7u) * SECTOR_SMALL : 0;
}

/* What clients see of the volume, or of one of its snapshots. */
static inline uint64_t size_without_padding(const struct xbd_uuid *volume, uint64_t size)
{
	return size - padding_of(volume);
}

static inline uint32_t sector_size_of(const struct xbd_uuid *volume)
{
	if (padding_of(volume))
		return SECTOR_SMALL;
	return volume->b[6] >> 4 == 8 ? sector_size_of_shift(volume->b[8] & 0x3f) : 0;
}

/* volume: a new random UUID. */
static inline void sector_size_set(struct xbd_uuid *volume, uint32_t size)
{
	if (!size)
		return;
	volume->b[6] = 0x80 | (volume->b[6] & 0x0f);
	volume->b[8] = 0x80 | sector_shift(size);
}

/* After sector_size_set() with SECTOR_SMALL. */
static inline void padding_set(struct xbd_uuid *volume, uint32_t padding)
{
	if (padding)
		volume->b[8] = (uint8_t)(UUID_PADDED | padding / SECTOR_SMALL);
}

#endif
