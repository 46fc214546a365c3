/* SPDX-License-Identifier: BSD-2-Clause */
#include "base/error.h"

#include <stdio.h>
#include <string.h>

const char *xbd_strerror(int err)
{
	int code = err < 0 ? -err : err;

	switch (code) {
#define X(name, value, text)                                                                       \
	case XBD_E##name:                                                                          \
		return text;
		XBD_ERRORS(X)
#undef X
	case EMEDIUMTYPE:
		return "the volume is not the primary of its mirror";
	default:
		return strerror(code);
	}
}

int text_vwhy(char *why, size_t why_size, int err, const char *fmt, va_list ap)
{
	char text[WHY_MAX];

	vsnprintf(text, sizeof(text), fmt, ap);
	if (why)
		snprintf(why, why_size, "%s", text);
	return err;
}

char *text_sanitize(char *text)
{
	for (char *c = text; *c; c++)
		if (*c < ' ' || *c > '~')
			*c = '?';
	return text;
}

int text_why(char *why, size_t why_size, int err, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	text_vwhy(why, why_size, err, fmt, ap);
	va_end(ap);
	return err;
}
