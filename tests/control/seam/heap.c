/* SPDX-License-Identifier: BSD-2-Clause */
/* A heap that is emptied for each seed. It keeps its pages, since page faults cost the most. */
#include <stdarg.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/pages.h"
#include "seam.h"

#define PAGE 4096u
/* Class c below POWERS has blocks of 1 << c bytes. The others each have one size of calloc(). */
#define POWERS	   36u
#define CLASSES	   128u
#define CLASS_MIN  5u
#define AREA_SHIFT 35u
#define SPARSE_MIN (256u << 10)
#define SPARSE_MAX (64u << 20)

static char *areas;
static size_t class_bytes[CLASSES];
static PER_SEED size_t used[CLASSES];
static PER_SEED void *free_list[CLASSES];

void heap_reset(void)
{
	extern char __start_per_seed[], __stop_per_seed[]; /* NOLINT: the linker's names */

	areas = areas
			?: mmap(NULL, (size_t)CLASSES << AREA_SHIFT, PROT_READ | PROT_WRITE,
				MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	XBD_ASSERT(areas != MAP_FAILED);
	madvise(areas, (size_t)CLASSES << AREA_SHIFT, MADV_NOHUGEPAGE);
	memset(__start_per_seed, 0, (uintptr_t)__stop_per_seed - (uintptr_t)__start_per_seed);
}

/* CLASSES or more: the C library has allocated it. */
static size_t class_of(const void *p)
{
	return ((uintptr_t)p - (uintptr_t)areas) >> AREA_SHIFT;
}

static inline void *take_block(size_t c, size_t bytes)
{
	void *p = free_list[c];

	if (p) {
		free_list[c] = *(void **)p;
		return p;
	}
	class_bytes[c] = bytes;
	used[c] += bytes;
	XBD_ASSERT(used[c] <= 1ull << AREA_SHIFT);
	return areas + (c << AREA_SHIFT) + used[c] - bytes;
}

static void *allocate(size_t bytes)
{
	size_t c = bytes <= 1u << CLASS_MIN ? CLASS_MIN : 64 - (size_t)__builtin_clzll(bytes - 1);

	XBD_ASSERT(c < POWERS);
	return take_block(c, 1ull << c);
}

/* The product touches little of its large tables, and the same pages each time. */
static void *clear_sparse(char *p, size_t pages)
{
	unsigned char resident[SPARSE_MAX / PAGE];

	if (getpagesize() != PAGE || mincore(p, pages * PAGE, resident))
		return memset(p, 0, pages * PAGE);
	for (size_t first = 0, end = 0; first < pages; first = end) {
		while (end < pages && resident[end] == resident[first])
			end++;
		if (resident[first] ||
		    madvise(p + first * PAGE, (end - first) * PAGE, MADV_DONTNEED))
			memset(p + first * PAGE, 0, (end - first) * PAGE);
	}
	return p;
}

REPLACE(void *, malloc, size_t bytes)
{
	return allocate(bytes);
}

REPLACE(void *, calloc, size_t n, size_t size)
{
	size_t bytes = n * size, pages = (bytes + PAGE - 1) / PAGE;

	for (size_t c = POWERS; bytes >= SPARSE_MIN && bytes <= SPARSE_MAX && c < CLASSES; c++)
		if (!class_bytes[c] || class_bytes[c] == pages * PAGE)
			return clear_sparse(take_block(c, pages * PAGE), pages);
	return memset(allocate(bytes), 0, bytes);
}

REPLACE(void *, aligned_alloc, size_t alignment, size_t bytes)
{
	return allocate(max_u64(alignment, bytes));
}

REPLACE(int, posix_memalign, void **out, size_t alignment, size_t bytes)
{
	*out = allocate(max_u64(alignment, bytes));
	return 0;
}

REPLACE(void, free, void *p)
{
	size_t c = class_of(p);

	if (c >= CLASSES) {
		REAL(free)(p);
		return;
	}
	memset(p, 0xdd, 1u << CLASS_MIN);
	*(void **)p = free_list[c];
	free_list[c] = p;
}

REPLACE(void *, realloc, void *old, size_t bytes)
{
	size_t c = class_of(old);
	void *p;

	if (c >= CLASSES)
		return old ? REAL(realloc)(old, bytes) : allocate(bytes);
	if (bytes <= class_bytes[c])
		return old;
	p = memcpy(allocate(bytes), old, class_bytes[c]);
	__wrap_free(old);
	return p;
}

REPLACE(void *, reallocarray, void *old, size_t n, size_t size)
{
	return __wrap_realloc(old, n * size);
}

REPLACE(char *, strdup, const char *text)
{
	return memcpy(allocate(strlen(text) + 1), text, strlen(text) + 1);
}

static bool commit_pages(void *at, size_t bytes)
{
	return true;
}

static void discard_pages(void *at, size_t bytes)
{
}

static void release_pages(void *at, size_t bytes)
{
	__wrap_free(at);
}

REPLACE_DATA(system_pages) = {__wrap_malloc, commit_pages, discard_pages, release_pages};

void buffer_append(struct buffer *b, const void *bytes, size_t len)
{
	b->bytes = __wrap_realloc(b->bytes, b->len + len + 1);
	memcpy(b->bytes + b->len, bytes, len);
	b->len += len;
	b->bytes[b->len] = 0;
}

char *format(const char *fmt, ...)
{
	char text[PAGE];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	return __wrap_strdup(text);
}
