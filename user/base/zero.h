/* SPDX-License-Identifier: BSD-2-Clause */
/* Clearing structures on the path of every request. */
#ifndef XBD_BASE_ZERO_H
#define XBD_BASE_ZERO_H

#include <string.h>

/*
 * For about 100 to 2,000 bytes. If GCC knows the size, it emits `rep stos` on x86-64, which is slow
 * to start; the C library uses vector stores.
 */
static inline void zero_bytes(void *p, size_t size)
{
	__asm__("" : "+r"(size));
	memset(p, 0, size);
}

#endif
