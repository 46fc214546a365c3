/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * calloc, aligned_alloc, realloc and free for the store under the fuzzer. What is freed is kept,
 * out of bounds for everybody, for the next allocation of the same size: a run allocates the same
 * megabytes several times, and getting them from the kernel took more time than the run.
 */
#undef calloc
#undef aligned_alloc
#undef realloc
#undef free
#include <sanitizer/asan_interface.h>
#include <stdbool.h>
#include <string.h>

#define KEPT 64u

/* stdlib.h has declared the names that the macros made of them. */
void *calloc(size_t n, size_t size);
void *aligned_alloc(size_t align, size_t size);
void *realloc(void *p, size_t size);
void free(void *p);

void *pool_calloc(size_t n, size_t size);
void *pool_aligned_alloc(size_t align, size_t size);
void *pool_realloc(void *p, size_t size);
void pool_free(void *p);

static struct {
	void *p;
	size_t size;
	bool used;
} kept[KEPT];

void *pool_aligned_alloc(size_t align, size_t size)
{
	void *p;

	for (unsigned i = 0; i < KEPT; i++) {
		if (kept[i].used || kept[i].size != size || (size_t)kept[i].p % align)
			continue;
		kept[i].used = true;
		ASAN_UNPOISON_MEMORY_REGION(kept[i].p, size);
		return kept[i].p;
	}
	p = aligned_alloc(align, size);
	for (unsigned i = 0; p && i < KEPT; i++) {
		if (kept[i].p)
			continue;
		kept[i].p = p;
		kept[i].size = size;
		kept[i].used = true;
		break;
	}
	return p;
}

void *pool_calloc(size_t n, size_t size)
{
	void *p = n * size < 32768 ? NULL : pool_aligned_alloc(64, (n * size + 63) / 64 * 64);

	return p ? memset(p, 0, n * size) : calloc(n, size);
}

void *pool_realloc(void *p, size_t size)
{
	for (unsigned i = 0; p && i < KEPT; i++)
		if (kept[i].p == p)
			memset(&kept[i], 0, sizeof(kept[i]));
	return realloc(p, size);
}

void pool_free(void *p)
{
	for (unsigned i = 0; p && i < KEPT; i++) {
		if (kept[i].p != p)
			continue;
		kept[i].used = false;
		ASAN_POISON_MEMORY_REGION(p, kept[i].size);
		return;
	}
	free(p);
}
