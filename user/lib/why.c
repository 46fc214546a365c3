/* SPDX-License-Identifier: BSD-2-Clause */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "lib/private.h"

int lib_fail(struct xbd_volume *v, int err, const char *fmt, ...)
{
	char text[VOLUME_WHY_MAX]; /* an argument may lie in v->why */
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	memcpy(v->why, text, sizeof(text));
	return err;
}

const char *xbd_why(const struct xbd_volume *v)
{
	return v->why;
}

int lib_check_caller(struct xbd_volume *v)
{
	if (!v->open || v->closing)
		return lib_fail(v, -XBD_ECLOSED, "the volume is not open");
	if (lib_is_inherited(v))
		return lib_fail(v, -XBD_ECLOSED,
				"the volume was opened before fork(), by the parent");
	if (!pthread_equal(v->thread, pthread_self()))
		return lib_fail(v, -EPERM, "the volume was opened by another thread");
	return 0;
}
