/* SPDX-License-Identifier: BSD-2-Clause */
/* The fake disk as a thin volume: pages take space when they are first written. */
#include <errno.h>

#include "base/assert.h"
#include "fakedisk_impl.h"

void fakedisk_space(struct fakedisk *fd, uint64_t pages)
{
	XBD_ASSERT(fd->placed);
	fd->space = pages;
}

int thin_take(struct fakedisk *fd, uint64_t offset, uint64_t len)
{
	uint64_t first = offset / PAGE, end = (offset + len + PAGE - 1) / PAGE, need = 0;

	if (!fd->placed)
		return 0;
	for (uint64_t i = first; i < end; i++)
		need += !fd->placed[i];
	if (need > fd->space) {
		for (fd->fits = 0; fd->placed[first] || fd->space; first++) {
			fd->space -= !fd->placed[first];
			fd->placed[first] = true;
			fd->fits += PAGE - (offset + fd->fits) % PAGE;
		}
		fd->stats.errors++;
		return fakedisk_rand(&fd->rng) % 2 ? -ENOSPC : -EDQUOT;
	}
	fd->space -= need;
	for (uint64_t i = first; i < end; i++)
		fd->placed[i] = true;
	return 0;
}

void thin_place(struct fakedisk *fd, uint64_t offset, uint64_t len)
{
	for (uint64_t i = offset / PAGE; fd->placed && i < (offset + len + PAGE - 1) / PAGE; i++) {
		fd->space -= !fd->placed[i] && fd->space;
		fd->placed[i] = true;
	}
}

void thin_give(struct fakedisk *fd, uint64_t offset, uint64_t len)
{
	for (uint64_t i = offset / PAGE; fd->placed && i < (offset + len) / PAGE; i++) {
		fd->space += fd->placed[i];
		fd->placed[i] = false;
	}
}
