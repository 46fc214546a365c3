/* SPDX-License-Identifier: BSD-2-Clause */
/* Usage: xbd-lib-close CONFIG VOLUME N. Completes a write, submits N more, and closes at once. */
#include <stdio.h>
#include <string.h>

#include "user.h"

int main(int argc, char **argv)
{
	static uint8_t data[128 << 10];
	struct xbd_volume *v;
	struct end e = {0};
	unsigned n;
	int err;

	if (argc != 4)
		return 2;
	n = (unsigned)strtoul(argv[3], NULL, 10);
	memset(data, 7, sizeof(data));
	v = xbd_new();
	err = xbd_configure(v, argv[1]) ?: xbd_open(v, argv[2], 0);
	err = err ?: write_now(v, data, sizeof(data), 0);
	for (unsigned i = 0; !err && i < n; i++)
		err = xbd_write(v, data, sizeof(data), i * sizeof(data), note_end, &e);
	if (err)
		fprintf(stderr, "%s: %s\n", xbd_strerror(err), xbd_why(v));
	xbd_close(v);
	return err || e.ended != n || (n && e.result != -XBD_ECLOSED);
}
