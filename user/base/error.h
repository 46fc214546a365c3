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
 * point into `why`, so a caller can add context to the reason that it was given.
 */
int text_why(char *why, size_t why_size, int err, const char *fmt, ...)
	__attribute__((format(printf, 4, 5)));
int text_vwhy(char *why, size_t why_size, int err, const char *fmt, va_list ap)
	__attribute__((format(printf, 4, 0)));
/* For an array. `why` must not be a pointer, which the compiler checks. */
#define SET_WHY(why, err, ...) text_why(why, sizeof(why) / sizeof((why)[0]), err, __VA_ARGS__)
/* For foreign text that goes to terminals or into JSON: leaves only printable ASCII. */
char *text_sanitize(char *text);

#endif
