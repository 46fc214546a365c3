/* SPDX-License-Identifier: BSD-2-Clause */
/* Usage: compare CONFIG VOLUME@NAME IMAGE. Two handles read it in turn; none may write. */
#include <err.h>
#include <stdio.h>
#include <string.h>

#include "user.h"

#define BYTES 1000000u /* not whole blocks */

static struct xbd_volume *open_snapshot(char **argv)
{
	struct xbd_volume *v = xbd_new();
	struct xbd_health health;

	if (!v || xbd_configure(v, argv[1]) || xbd_open(v, argv[2], 0))
		errx(1, "%s", v ? xbd_why(v) : "out of memory");
	xbd_get_health(v, &health);
	if (health.phase != XBD_SERVING || write_now(v, "x", 1, 0) != -EROFS)
		errx(1, "it is not open for reading only");
	return v;
}

int main(int argc, char **argv)
{
	static char want[BYTES], got[BYTES];
	FILE *image = argc == 4 ? fopen(argv[3], "re") : NULL;
	struct xbd_volume *v[2];
	uint64_t at = 0, size = 0;
	struct end last = {0};

	if (!image)
		return 2;
	v[0] = open_snapshot(argv);
	v[1] = open_snapshot(argv);
	for (size_t n; !feof(image) && !ferror(image) && (n = fread(want, 1, BYTES, image));
	     at += n)
		if (read_now(v[at / BYTES % 2], got, n, at) || memcmp(want, got, n))
			errx(1, "it differs at %llu", (unsigned long long)at);
	if (xbd_look_up(v[0], argv[2], &size) || size != at)
		errx(1, "its size is %llu", (unsigned long long)size);
	if (xbd_read(v[0], got, BYTES, 0, note_end, &last))
		return 1;
	xbd_close(v[0]);
	xbd_close(v[1]);
	if (last.ended != 1 || last.result != -XBD_ECLOSED)
		errx(1, "a read in flight ends with %d", last.result);
	return fclose(image) != 0;
}
