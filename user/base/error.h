/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The errors of xbd: int, 0 = success, negative = an errno value where one fits (-EIO, -ENOSPC,
 * ...) or one of xbd/error.h.
 */
#ifndef XBD_ERROR_H
#define XBD_ERROR_H

#include <errno.h>
#include <stdarg.h>
#include <stddef.h>

#include "xbd/error.h"

/* Text of a code (either sign); errno values by strerror. Static storage, never NULL. */
const char *xbd_strerror(int err);

#define WHY_MAX 2048 /* longer reasons are truncated */

/*
 * Formats the reason for an error into `why` (NULL is allowed) and returns `err`. An argument may
 * point into `why`, so a caller can add context to the reason that it was given. The reason is
 * sanitized, as by text_sanitize_lines().
 */
int text_why(char *why, size_t why_size, int err, const char *fmt, ...)
	__attribute__((format(printf, 4, 5)));
int text_vwhy(char *why, size_t why_size, int err, const char *fmt, va_list ap)
	__attribute__((format(printf, 4, 0)));
/* For an array. `why` must not be a pointer, which the compiler checks. */
#define SET_WHY(why, err, ...) text_why(why, sizeof(why) / sizeof((why)[0]), err, __VA_ARGS__)

/*
 * For foreign text that goes to a terminal, mail or log, or into JSON: leaves one line of valid and
 * printable UTF-8. Each other byte becomes '?'. Truncate first, as that can split a character.
 */
char *text_sanitize(char *text);
/* The same, but keeps line feeds and tabs. */
char *text_sanitize_lines(char *text);
/* Truncates, then text_sanitize(). Returns `to`. */
char *text_copy_sanitized(char *to, size_t size, const char *from);

#endif
