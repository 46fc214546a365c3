/* SPDX-License-Identifier: BSD-2-Clause */
/* Usage: xbd-lib-phases CONFIG VOLUME. Prints each new phase of the volume, until it is fenced. */
#include <poll.h>
#include <stdio.h>

#include "user.h"

int main(int argc, char **argv)
{
	static const char *const names[] = {[XBD_OPENING] = "opening",
					    [XBD_SERVING] = "serving",
					    [XBD_SUSPENDED] = "suspended",
					    [XBD_FENCED] = "fenced"};
	struct xbd_health health = {.phase = XBD_OPENING};
	const char *shown = NULL;
	struct xbd_volume *v;
	int res;

	if (argc != 3)
		return 2;
	setlinebuf(stdout);
	v = xbd_new();
	res = xbd_configure(v, argv[1]) ?: xbd_open(v, argv[2], 0);
	while (res >= 0 && health.phase != XBD_FENCED) {
		(void)poll(&(struct pollfd){.fd = xbd_fd(v), .events = POLLIN}, 1, 100);
		res = xbd_run(v, 0); /* a longer run would hide short phases */
		xbd_get_health(v, &health);
		if (shown != names[health.phase])
			puts(names[health.phase]);
		shown = names[health.phase];
	}
	if (res < 0)
		fprintf(stderr, "%s: %s\n", xbd_strerror(res), xbd_why(v));
	xbd_close(v);
	return res < 0;
}
