/* SPDX-License-Identifier: BSD-2-Clause */
#include "slower.h"

void slower_draw(struct options *o, uint64_t seed, enum scenario sc)
{
	struct prng p = prng_make(seed, 130);

	/* Openings that wait for absent stores outlast short leases, and so hide errors in those.
	 */
	o->gather_ms = sc != SC_slower && prng_percent(&p, 50) ? 30 : 0;
	if (sc != SC_slower)
		return;
	o->slower = prng_below(&p, o->n + o->witness);
	o->slower_link_ms = prng_percent(&p, 70) ? prng_range(&p, 5, 200) : 0;
	o->slower_disk_ms = !o->slower_link_ms || prng_percent(&p, 30) ? prng_range(&p, 5, 200) : 0;
	o->lease_ms = 600; /* the limits hold for the default settings */
	o->lag_ms = 1000;
	o->vary = 0;
}

void slower_apply(struct sim *s)
{
	struct host *h = &s->host[s->opt.slower < s->opt.n ? s->opt.slower : HOST_WITNESS];

	h->far_ns = s->opt.slower_link_ms * MS / 2;
	h->disk_least_ns = s->opt.slower_disk_ms * MS;
}
