/* SPDX-License-Identifier: BSD-2-Clause */
/* Virtual memory for sans-I/O code that grows and shrinks its buffers. */
#ifndef XBD_BASE_PAGES_H
#define XBD_BASE_PAGES_H

#include <stdbool.h>
#include <stddef.h>

/* Ranges need no alignment, so that callers need not know the page size. */
struct page_ops {
	void *(*reserve)(size_t bytes);		 /* page-aligned addresses only; NULL = failed */
	bool (*commit)(void *at, size_t bytes);	 /* makes all of the range usable */
	void (*discard)(void *at, size_t bytes); /* frees its whole pages; they stay usable */
	void (*release)(void *at, size_t bytes);
};

/* Implemented in sys/io/pages.c. */
extern const struct page_ops system_pages;

#endif
