/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Gives a test the kernel's rules for pages of $XBD_PAGE_KIB: mappings are aligned, an unaligned
 * address is refused, and a length is rounded up. The linker redirects the calls (--wrap).
 */
#include <errno.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/minmax.h"

/* NOLINTBEGIN: the linker's names */
typeof(getpagesize) __wrap_getpagesize, __real_getpagesize;
typeof(mmap64) __wrap_mmap64, __real_mmap64;
typeof(mprotect) __wrap_mprotect, __real_mprotect;
typeof(madvise) __wrap_madvise, __real_madvise;
/* NOLINTEND */

static size_t page_bytes(void)
{
	return max_u64(strtoul(getenv("XBD_PAGE_KIB") ?: "0", NULL, 10) << 10,
		       (size_t)__real_getpagesize());
}

static size_t round_up(size_t bytes)
{
	return (bytes + page_bytes() - 1) & -page_bytes();
}

static int check_address(const void *at)
{
	if ((uintptr_t)at % page_bytes() == 0)
		return 0;
	errno = EINVAL;
	return -1;
}

int __wrap_getpagesize(void)
{
	return (int)page_bytes();
}

void *__wrap_mmap64(void *at, size_t bytes, int prot, int flags, int fd, off64_t offset)
{
	if (at || !(flags & MAP_ANONYMOUS))
		return __real_mmap64(at, bytes, prot, flags, fd, offset);
	at = __real_mmap64(NULL, round_up(bytes) + page_bytes(), prot, flags, fd, offset);
	return at == MAP_FAILED ? at : (void *)round_up((uintptr_t)at);
}

int __wrap_mprotect(void *at, size_t bytes, int prot)
{
	return check_address(at) ?: __real_mprotect(at, round_up(bytes), prot);
}

int __wrap_madvise(void *at, size_t bytes, int advice)
{
	return check_address(at) ?: __real_madvise(at, round_up(bytes), advice);
}
