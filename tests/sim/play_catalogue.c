/* SPDX-License-Identifier: BSD-2-Clause */
/* Catalogues that are old, and volumes that grow while they are served. */
#include <errno.h>

#include "engine/coordinator/state/state.h"
#include "player.h"
#include "startup.h"

/* As user/serve/export does: an owner that finds its catalogue old looks it up and begins anew. */
static void look_up_if_outdated(struct play *p, struct host *h)
{
	uint64_t end = p->s->now + PLAY_PATIENCE;

	while (h->alive && !co_is_serving(h->co) && !co_is_outdated(h->co) && p->s->now < end)
		play_step(p);
	if (!h->alive || !co_is_outdated(h->co))
		return;
	cohost_kill(h, "its catalogue is old");
	cohost_start_on(h, NULL);
}

void play_open_shorter(struct play *p)
{
	uint32_t blocks = p->s->shard_blocks[0];

	p->s->shard_blocks[0] = p->a.number;
	cohost_start_on(the_co(p), NULL);
	p->s->shard_blocks[0] = blocks;
	look_up_if_outdated(p, the_co(p));
}

void play_open_without(struct play *p)
{
	unsigned slot = (unsigned)__builtin_ctz(p->a.hosts[1]);
	uint8_t holder = p->s->holder[slot];

	p->s->holder[slot] = XBD_SLOT_NONE;
	cohost_start_on(the_co(p), NULL);
	p->s->holder[slot] = holder;
	look_up_if_outdated(p, the_co(p));
}

/* It counts while a rule is off, too: no data shows that a copy is left out. */
void play_check_uses(struct play *p)
{
	const struct co_shard *sh = &the_co(p)->co->shards[0];

	if (sh->replica[__builtin_ctz(p->a.hosts[1])].node == XBD_SLOT_NONE)
		sim_fail(p->s, "'%s': the volume is served with a copy less", p->sc->line[p->line]);
}

void play_grow(struct play *p)
{
	struct co_shard_config shards[SHARDS_MAX];
	uint64_t end = p->s->now + PLAY_PATIENCE;
	struct host *h = the_co(p);
	struct co_config cfg = {0};
	int err = -EINPROGRESS;

	p->s->shard_blocks[0] = p->a.number;
	cohost_fill_config(p->s, &cfg, shards);
	while (err == -EINPROGRESS && h->alive && p->s->now < end) {
		startup_begin();
		err = co_grow(h->co, host_now(h), cfg.size, shards, cfg.nshards);
		startup_end();
		host_touch(h);
		play_run_for(p, MS);
	}
	if (err)
		play_wrong(p, "refused: %d", err);
}

void play_config(const struct play *p, struct co_shard_config *cfg)
{
	/* more may have joined the cluster */
	for (uint8_t i = 0; i < p->s->opt.n && !pairs_change(p->s); i++)
		cfg->node[i] = p->s->holder[i];
	cfg->joining = p->joining;
	cfg->leaving = p->leaving;
	cfg->lost = p->lost;
	cfg->raises_gen = p->lost;
}

void play_add_witness(struct play *p)
{
	pairs_add_witness(p->s);
}

void play_add_third(struct play *p)
{
	pairs_grow(p->s);
}

void play_request_change(struct play *p)
{
	moves_go_on(p->s);
}

void play_finish_change(struct play *p)
{
	for (uint64_t end = p->s->now + PLAY_PATIENCE; p->s->now < end; play_run_for(p, 10 * MS)) {
		moves_go_on(p->s);
		if (!p->s->adding && !pairs_is_pending(p->s))
			return;
	}
	play_wrong(p, "it is not");
}

/* A command repeats the request until the status shows the result. */
bool play_drops_replica(struct play *p)
{
	struct host *h = the_co(p);
	uint8_t slot = (uint8_t)__builtin_ctz(p->a.hosts[1]);
	uint64_t due_at = co_deadline(h->co);
	struct co_shard_status st;

	(void)co_drop_replica(h->co, host_now(h), 0, slot);
	if (co_deadline(h->co) < due_at)
		host_touch(h);
	return co_shard_status(h->co, 0, &st) && (st.replica[slot].state == CO_REPLICA_NONE ||
						  st.replica[slot].state == CO_REPLICA_LEFT);
}
