/* SPDX-License-Identifier: BSD-2-Clause */
#include "base/error.h"

#include <stdbool.h>
#include <stdint.h>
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

/* Not a control character, nor one that breaks a line or reverses its direction. */
static bool is_printable(uint32_t c)
{
	return c >= ' ' && !(c >= 0x7f && c < 0xa0) && !(c >= 0x2028 && c <= 0x202e) &&
	       !(c >= 0x2066 && c <= 0x2069) && !(c >= 0xd800 && c <= 0xdfff) && c <= 0x10ffff;
}

/* The bytes of the printable UTF-8 character at s; 0 = there is none. */
static unsigned measure_character(const uint8_t *s)
{
	static const uint32_t least[] = {[2] = 0x80, [3] = 0x800, [4] = 0x10000};
	unsigned len = s[0] >= 0xf0 ? 4 : 2 + (s[0] >= 0xe0);
	uint32_t c = s[0] & (0x7fu >> len);

	if (s[0] < 0x80)
		return is_printable(s[0]);
	if (s[0] < 0xc0 || s[0] >= 0xf8)
		return 0;
	for (unsigned i = 1; i < len; i++) {
		if ((s[i] & 0xc0) != 0x80)
			return 0;
		c = c << 6 | (s[i] & 0x3f);
	}
	return c >= least[len] && is_printable(c) ? len : 0;
}

static char *sanitize(char *text, const char *kept)
{
	for (char *c = text; *c;) {
		unsigned len = measure_character((const uint8_t *)c);

		if (!len && !strchr(kept, *c))
			*c = '?';
		c += len ?: 1;
	}
	return text;
}

char *text_sanitize(char *text)
{
	return sanitize(text, "");
}

char *text_sanitize_lines(char *text)
{
	return sanitize(text, "\n\t");
}

char *text_copy_sanitized(char *to, size_t size, const char *from)
{
	snprintf(to, size, "%.*s", (int)size - 1, from);
	return text_sanitize(to);
}

int text_vwhy(char *why, size_t why_size, int err, const char *fmt, va_list ap)
{
	char text[WHY_MAX];

	vsnprintf(text, sizeof(text), fmt, ap);
	if (why && why_size) {
		snprintf(why, why_size, "%s", text);
		text_sanitize_lines(why);
	}
	return err;
}

int text_why(char *why, size_t why_size, int err, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	text_vwhy(why, why_size, err, fmt, ap);
	va_end(ap);
	return err;
}
