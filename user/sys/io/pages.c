/* SPDX-License-Identifier: BSD-2-Clause */
#include "base/pages.h"

#include <sys/mman.h>

static void *reserve_pages(size_t bytes)
{
	void *at = mmap(NULL, bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	return at == MAP_FAILED ? NULL : at;
}

static bool commit_pages(void *at, size_t bytes)
{
	return !mprotect(at, bytes, PROT_READ | PROT_WRITE);
}

static void discard_pages(void *at, size_t bytes)
{
	(void)madvise(at, bytes, MADV_DONTNEED);
}

static void release_pages(void *at, size_t bytes)
{
	(void)munmap(at, bytes);
}

const struct page_ops system_pages = {reserve_pages, commit_pages, discard_pages, release_pages};
