/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A configuration file as people type it, made into what libconfig reads: texts without quotes or
 * with other ones, sizes such as 64 M, numbers beyond 32 bits, "node {" without "=", ";;". Lines
 * stay where they are. What libconfig would read anyway keeps its meaning.
 */
#ifndef XBD_TYPED_H
#define XBD_TYPED_H

#include <stddef.h>

/* Bytes that `out` needs for a text of `len` bytes. */
#define TYPED_BYTES(len) (2 * (len) + 16)
#define TYPED_DOT	 '*' /* takes the place of the dot in GROUP.NAME */

/* -EINVAL with the line of the mistake and what it is, or 0 with the line of a comment that has no
 * end, if there is one. */
int typed_rewrite(const char *text, char *out, unsigned *line, char *why, size_t why_size);

#endif
