/* SPDX-License-Identifier: BSD-2-Clause */
#include <stdarg.h>
#include <stdio.h>

#include "volume/private.h"

#define LINE_MAX 1024

static void report(const struct volume *vol, bool warning, const char *fmt, va_list ap)
{
	char text[LINE_MAX];

	vsnprintf(text, sizeof(text), fmt, ap);
	vol->ops->log(vol->ctx, warning, vol->about, text);
}

void volume_log_info(const struct volume *vol, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	report(vol, false, fmt, ap);
	va_end(ap);
}

void volume_log_warn(const struct volume *vol, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	report(vol, true, fmt, ap);
	va_end(ap);
}
