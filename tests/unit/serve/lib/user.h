/* SPDX-License-Identifier: BSD-2-Clause */
/* What the tests of the library share: requests that are waited for. The cluster is described by
 * the environment: XBD_CONF is its configuration file. */
#ifndef XBD_TEST_LIB_USER_H
#define XBD_TEST_LIB_USER_H

#include <errno.h>
#include <stdbool.h>
#include <stdlib.h>

#include "xbd/xbd.h"

struct end {
	unsigned ended; /* how many requests */
	int result;	/* the first that is not 0 */
};

static inline void note_end(void *arg, int result)
{
	struct end *e = arg;

	e->ended++;
	if (!e->result)
		e->result = result;
}

/* Until `n` requests have ended. The result of all of them. */
static inline int wait_for(struct xbd_volume *v, struct end *e, unsigned n)
{
	while (e->ended < n) {
		int err = xbd_run(v, 20000);

		if (err <= 0)
			return err ? err : -ETIMEDOUT;
	}
	return e->result;
}

static inline int write_now(struct xbd_volume *v, const void *buf, size_t len, uint64_t at)
{
	struct end e = {0};
	int err = xbd_write(v, buf, len, at, note_end, &e);

	return err ? err : wait_for(v, &e, 1);
}

static inline int read_now(struct xbd_volume *v, void *buf, size_t len, uint64_t at)
{
	struct end e = {0};
	int err = xbd_read(v, buf, len, at, note_end, &e);

	return err ? err : wait_for(v, &e, 1);
}

#endif
