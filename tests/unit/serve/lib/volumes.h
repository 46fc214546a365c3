/* SPDX-License-Identifier: BSD-2-Clause */
/* The volumes v and w of the cluster that on_loopback starts. */
#ifndef XBD_TEST_LIB_VOLUMES_H
#define XBD_TEST_LIB_VOLUMES_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <time.h>

#include <cmocka.h>

#include "user.h"

#define SIZE  (64ull << 20)
#define BLOCK 4096u

static inline struct xbd_volume *open_volume(const char *name, unsigned flags)
{
	struct xbd_volume *v = xbd_new();

	assert_non_null(v);
	assert_int_equal(xbd_configure(v, getenv("XBD_CONF")), 0);
	if (xbd_open(v, name, flags))
		fail_msg("%s", xbd_why(v));
	return v;
}

static inline uint64_t now_ms(clockid_t clock)
{
	struct timespec ts;

	clock_gettime(clock, &ts);
	return (uint64_t)ts.tv_sec * 1000 + (uint64_t)ts.tv_nsec / 1000000;
}

#endif
