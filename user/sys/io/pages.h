/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The only module that knows the page size, which on arm64 is 4, 16 or 64 KiB. The kernel extends
 * a range to whole pages, so discarding one buffer directly could erase its neighbors.
 */
#ifndef XBD_IO_PAGES_H
#define XBD_IO_PAGES_H

#include "base/pages.h"

size_t pages_round_up(size_t bytes);
/*
 * Zeroed memory of which only the touched pages are resident; calloc() does not promise that, nor
 * do huge pages. NULL = out of memory, which pages_free accepts.
 */
void *pages_alloc_sparse(size_t bytes);
void pages_free(void *at, size_t bytes);
/* Frees the pages that lie entirely within the range, even if they are locked. They stay usable. */
void pages_discard(void *at, size_t bytes);
/* A child process inherits none of the pages that the range touches. */
void pages_dont_fork(void *at, size_t bytes);

#endif
