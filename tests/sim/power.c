/* SPDX-License-Identifier: BSD-2-Clause */
#include "power.h"

#include <string.h>

#include "mishap.h"
#include "snapshots.h"

#define LATE_MAX_MS 8000u /* beyond all timeouts of an opening */

void power_draw(struct options *o, uint64_t seed)
{
	static const enum scenario bases[] = {SC_calm,	  SC_net,  SC_crash, SC_zombie, SC_insync,
					      SC_witness, SC_five, SC_two,   SC_history};
	struct prng p = prng_make(seed, 140);

	options_draw(o, seed, bases[seed % (sizeof(bases) / sizeof(*bases))]);
	o->real_store = o->eio = 0;
	o->rot_ms = o->destroy_ms = 0; /* they would take the only copy that the cut has left */
	o->power_ms = prng_range(&p, 100, 600);
	o->safety_ms = 6000;
	o->ops = prng_range(&p, 100, 250);
	o->rest_ms = o->safety_ms * 8 / o->ops;
}

/* Mostly another store misses the same writes, so that they have only one other copy. */
void power_begin(struct sim *s, uint32_t arg)
{
	struct host *h = &s->host[prng_below(&s->fault, s->opt.n)];
	const uint32_t lagging = prng_below(&s->fault, s->opt.n);
	const uint64_t ns =
		MS + prng_exp(&s->fault, 20ull * (s->opt.delay_us + s->opt.store_us) * US);

	if (!h->rep || h->disk->fd)
		return;
	if (lagging != h->id) {
		for (unsigned i = 0; i < HOSTS_MAX; i++)
			s->blocked[i] |= 1ull << lagging;
		faults_heal_part(s, ns + MS);
	}
	sim_after(s, ns, EV_HEAL, h->id, h->gen, arg, mdisk_copy(h->disk));
}

/* A disk that forgets a promise or a record is an old copy, for which mishap_roll() is. */
static bool lacks_only_writes(const struct mdisk *durable, const struct mdisk *d)
{
	for (unsigned k = 0; k < d->sim->opt.shards; k++) {
		struct xbd_state then = durable->shard[k].state;

		then.comp = d->shard[k].state.comp;
		if (memcmp(&then, &d->shard[k].state, sizeof(then)))
			return false;
	}
	return durable->boot == d->boot && !memcmp(&durable->uuid, &d->uuid, sizeof(d->uuid));
}

void power_cut(struct host *h, struct mdisk *durable)
{
	struct sim *s = h->sim;
	const uint32_t late = prng_below(&s->fault, s->opt.n);
	struct host *owner;

	if (s->liveness || !lacks_only_writes(durable, h->disk) || !atlas_may_lose(s, h->id))
		return;
	TRACE(s, "power cut: node %u loses its last writes, and node %u is late", h->id, late);
	for (struct host *n = s->host; n < s->host + NODES_MAX; n++) {
		const uint32_t most_ms = n->id == late ? LATE_MAX_MS : 50;

		if (!n->alive || (n != h && n->id != late && prng_percent(&s->fault, 30)))
			continue;
		node_crash(n);
		sim_after(s, prng_range(&s->fault, 1, most_ms) * MS, EV_BOOT, n->id, 0, 0, NULL);
	}
	if (prng_percent(&s->fault, 60) && cohost_count(s, &owner))
		faults_co_crash(owner);
	s->total.losses++;
	cuts_note_loss(s, h->id);
	atlas_rolled(s, durable);
	mishap_room(s, h->disk);
	h->disk = durable;
}
