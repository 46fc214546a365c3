/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/io/pages.h"

#include <stdint.h>
#include <sys/mman.h>
#include <unistd.h>

static size_t round_down(size_t bytes)
{
	return bytes & -(size_t)getpagesize();
}

size_t pages_round_up(size_t bytes)
{
	return round_down(bytes + (size_t)getpagesize() - 1);
}

void *pages_alloc_sparse(size_t bytes)
{
	void *at = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	if (at == MAP_FAILED)
		return NULL;
	(void)madvise(at, bytes, MADV_NOHUGEPAGE);
	return at;
}

void pages_free(void *at, size_t bytes)
{
	if (at)
		(void)munmap(at, bytes);
}

void pages_discard(void *at, size_t bytes)
{
	uintptr_t start = pages_round_up((uintptr_t)at), end = round_down((uintptr_t)at + bytes);

	if (start < end)
		(void)madvise((void *)start, end - start, MADV_DONTNEED_LOCKED);
}

void pages_dont_fork(void *at, size_t bytes)
{
	uintptr_t start = round_down((uintptr_t)at), end = pages_round_up((uintptr_t)at + bytes);

	(void)madvise((void *)start, end - start, MADV_DONTFORK);
}

static void *reserve_pages(size_t bytes)
{
	void *at = mmap(NULL, bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	return at == MAP_FAILED ? NULL : at;
}

static bool commit_pages(void *at, size_t bytes)
{
	uintptr_t start = round_down((uintptr_t)at), end = pages_round_up((uintptr_t)at + bytes);

	return !mprotect((void *)start, end - start, PROT_READ | PROT_WRITE);
}

const struct page_ops system_pages = {reserve_pages, commit_pages, pages_discard, pages_free};
