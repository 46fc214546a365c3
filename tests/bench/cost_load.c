/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The exporting host of scripts/bench cost: cost_load CONFIG xdp|udp r|w,BYTES,DEPTH,REQUESTS...
 * It fills vol0, then runs each workload between two marks. It works with every released libxbd.
 */
#include <err.h>
#include <stdbool.h>
#include <string.h>

#include "cost_workload.h"
#include "lockstep.h"
#include "xbd/xbd.h"

/* Each offset has its own buffer, so requests in flight share none. */
static _Alignas(BLOCK) char data[AREA];

static void complete(void *arg, int result)
{
	if (result)
		errx(1, "request failed: %s", xbd_strerror(result));
	++*(unsigned *)arg;
}

static void print_log(void *arg, enum xbd_log_level level, const char *text)
{
	warnx("%s", text);
}

static void run(struct xbd_volume *v, const struct workload *w, unsigned requests)
{
	for (unsigned issued = 0, done = 0; done < requests;) {
		for (; issued < requests && issued - done < w->depth; issued++) {
			unsigned at = next_offset(w);

			if (w->kind == 'w' ? xbd_write(v, data + at, w->bytes, at, complete, &done)
					   : xbd_read(v, data + at, w->bytes, at, complete, &done))
				errx(1, "%s", xbd_why(v));
		}
		if (xbd_run(v, -1) < 0)
			errx(1, "%s", xbd_why(v));
	}
}

static void check_health(const struct xbd_volume *v, bool needs_bpf)
{
	struct xbd_health h;

	xbd_get_health(v, &h);
	if (h.replicas_down)
		errx(1, "%u replicas are down", h.replicas_down);
	if (needs_bpf && !h.bpf)
		errx(1, "BPF is not in use: %s", h.bpf_why);
}

int main(int argc, char **argv)
{
	struct workload w = {.kind = 'w', .bytes = LARGE, .depth = 8};
	struct xbd_volume *v = xbd_new();

	if (argc < 4 || !v)
		errx(2, "usage: cost_load CONFIG xdp|udp r|w,BYTES,DEPTH,REQUESTS...");
	memset(data, 0x5a, sizeof(data));
	xbd_set_log(v, print_log, NULL);
	/* Restarted nodes wait for old leases, and paths are probed. */
	if (xbd_configure(v, argv[1]) || xbd_open(v, "vol0", 0) || xbd_run(v, 5000) < 0)
		errx(1, "%s", xbd_why(v));
	run(v, &w, AREA / LARGE);
	for (int i = 3; i < argc; i++) {
		w = parse_workload(argv[i]);
		run(v, &w, w.requests / 4); /* windows and estimates adapt */
		lockstep_mark();
		run(v, &w, w.requests);
		lockstep_mark();
		check_health(v, !strcmp(argv[2], "xdp"));
	}
	return 0;
}
