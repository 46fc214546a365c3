/* SPDX-License-Identifier: BSD-2-Clause */
/* What happens to hosts and their disks. */
#include "mstore.h"
#include "player.h"
#include "snapshots.h"

void play_fall_asleep(struct play *p)
{
	FOR_HOSTS (p, h)
		h->paused_until = NEVER;
}

void play_stall(struct play *p)
{
	FOR_HOSTS (p, h)
		host_stall(h, NEVER);
}

void play_set_lease(struct play *p)
{
	FOR_HOSTS (p, h)
		h->lease_ms = p->a.number;
}

void play_keep(struct play *p, const struct event *ev)
{
	if (p->nkept == PLAY_KEPT)
		sim_fail(p->s, "a host slept through %u events", PLAY_KEPT);
	p->kept[p->nkept++] = *ev;
}

/* All that waits for it comes now, in the order in which it came. */
static void wake_host(struct play *p, struct host *h)
{
	unsigned left = 0;

	h->paused_until = 0;
	for (unsigned i = 0; i < p->nkept; i++) {
		const struct event *ev = &p->kept[i];

		if (ev->host == h->id)
			sim_after(p->s, 0, (enum event_kind)ev->kind, ev->host, ev->gen, ev->arg,
				  ev->ptr);
		else
			p->kept[left++] = *ev;
	}
	p->nkept = left;
}

void play_wake(struct play *p)
{
	FOR_HOSTS (p, h)
		wake_host(p, h);
}

void play_crash(struct play *p)
{
	FOR_HOSTS (p, h) {
		if (is_node(h->id))
			node_crash(h);
		else
			cohost_kill(h, "crash");
		wake_host(p, h);
	}
}

void play_stop(struct play *p)
{
	play_crash(p);
	FOR_HOSTS (p, h)
		h->disk->is_stopped = true;
}

/* As "xbd node set --stop-waiting". */
void play_stop_waiting(struct play *p)
{
	FOR_HOSTS (p, h)
		node_packet(h, &(struct xbd_msg){.h = {.type = XBD_T_INFO,
						       .shard = p->s->shard_id[0],
						       .block = XBD_INFO_STOP_WAITING,
						       .commit = h->disk->boot,
						       .sender = XBD_SLOT_NONE},
						 .from = 7});
}

/* Of what is not durable any part may survive: by chance, but the same each time. */
void play_power_fails(struct play *p)
{
	p->s->fault = prng_make(++p->power_cuts, 5);
	play_crash(p);
	p->s->fault.still = true;
}

void play_volume_size(struct play *p)
{
	p->s->shard_blocks[0] = p->a.number;
}

void play_boot(struct play *p)
{
	FOR_HOSTS (p, h)
		if (h->disk)
			node_boot(h);
}

void play_lose_disk(struct play *p)
{
	uint32_t blocks = p->s->shard_blocks[0];

	play_crash(p);
	p->s->shard_blocks[0] = p->s->opt.blocks; /* room for a volume that grows */
	FOR_HOSTS (p, h) {
		cuts_note_loss(p->s, h->id);
		p->old[h->id] = h->disk;
		h->disk = mdisk_new(p->s, h->id);
	}
	p->s->shard_blocks[0] = blocks;
}

/* It was retired, and others needed its place. The administrator's messages come again and again.
 */
void play_forget_volume(struct play *p)
{
	play_crash(p);
	FOR_HOSTS (p, h) {
		struct mdisk *old = p->old[h->id] = h->disk;

		h->disk = mdisk_new(p->s, h->id);
		h->disk->uuid = old->uuid;
		h->disk->boot = old->boot;
		h->disk->gone.shard = p->s->shard_id[0];
		h->disk->gone.epoch = old->shard[0].state.prom;
		audit_forget(p->s, h->id);
		node_boot(h);
	}
}

void play_number_again(struct play *p)
{
	FOR_HOSTS (p, h)
		if (h->disk->shard[0].state.prom >= p->s->since)
			p->s->since = h->disk->shard[0].state.prom + 1;
	play_forget_volume(p);
}

/* One more node; coordinators that start from now on know where it is. */
void play_new_node(struct play *p)
{
	FOR_HOSTS (p, h) {
		if (h->disk || h->id != p->s->opt.n) {
			play_wrong(p, "the next node is r%u", p->s->opt.n + 1);
			return;
		}
		h->disk = mdisk_new(p->s, h->id);
		node_boot(h);
		p->s->opt.n++;
	}
}

void play_copy_disk(struct play *p)
{
	FOR_HOSTS (p, h) {
		p->old[h->id] = mdisk_copy(h->disk);
		p->old[h->id]->damaged = true; /* it will claim what it lacks: no audit */
	}
}

void play_old_disk(struct play *p)
{
	play_crash(p);
	FOR_HOSTS (p, h) {
		struct mdisk *other = p->old[h->id];

		if (!other) {
			play_wrong(p, "it has no other disk");
			continue;
		}
		p->old[h->id] = h->disk; /* the same sentence swaps them back */
		h->disk = other;
		audit_forget(p->s, h->id);
	}
}

/* As shard_demote() leaves it. The record of its last start was in the journal. */
void play_lose_metadata(struct play *p)
{
	play_crash(p);
	FOR_HOSTS (p, h) {
		struct mshard *sh = &h->disk->shard[0];

		cuts_note_loss(p->s, h->id);
		h->disk->was_damaged = true;
		h->disk->damaged = false; /* it no longer claims what it lacks */
		sh->state.comp = sh->state.synced = sh->state.nlin = sh->state.nhist = 0;
		sh->state.boot = 0;
		memset(sh->state.seen, 0, sizeof(sh->state.seen));
		for (uint32_t i = 0; i < sh->ncuts; i++)
			sh->cut[i].flags &= ~XBD_CUT_F_WHOLE;
	}
}

void play_new_uuid(struct play *p)
{
	play_crash(p);
	FOR_HOSTS (p, h)
		h->disk->uuid.b[8]++;
}

void play_new_alias(struct play *p)
{
	play_crash(p);
	FOR_HOSTS (p, h) {
		struct xbd_state *st = &h->disk->shard[0].state;

		st->alias.b[1]++;
		st->store = uuid_xor(&h->disk->uuid, &st->alias);
	}
}

void play_disk_fails(struct play *p)
{
	FOR_HOSTS (p, h)
		h->disk->failed = true;
}

void play_disk_takes(struct play *p)
{
	FOR_HOSTS (p, h)
		h->slow = p->a.number * (p->s->opt.real_store ? 2000 : 1000) / p->s->opt.store_us;
}

void play_disk_takes_at_least(struct play *p)
{
	FOR_HOSTS (p, h)
		h->disk_least_ns = p->a.number * MS;
}

static bool has_rotted_everywhere(const struct sim *s, uint32_t block)
{
	for (uint32_t i = 0; i < s->opt.n; i++) {
		const struct mblock *b = mdisk_block(s->host[i].disk, 0, block);

		if (!b || !b->rot)
			return false;
	}
	return true;
}

void play_rot(struct play *p)
{
	FOR_HOSTS (p, h)
		for (uint32_t b = p->a.block; b < p->a.block + p->a.count; b++) {
			mdisk_block_make(h->disk, 0, b)->rot = true;
			if (has_rotted_everywhere(p->s, b))
				(void)destroy_note(p->s, b);
		}
	p->s->total.corruptions++;
}
