/* SPDX-License-Identifier: BSD-2-Clause */
/* Sentences about mapped devices, unused volumes and handovers. */
#include "frontend.h"
#include "player.h"

static bool *is_mapped(struct play *p)
{
	return &p->s->lines.at[the_co(p)->id - HOST_CO0].is_mapped;
}

void play_map(struct play *p)
{
	*is_mapped(p) = true;
}

void play_map_shared(struct play *p)
{
	p->s->lines.at[the_co(p)->id - HOST_CO0].has_guest = true;
}

void play_device_resumes(struct play *p)
{
	if (!*is_mapped(p) || the_co(p)->front->handover.role != HANDOVER_SERVING)
		play_wrong(p, "it does not");
}

void play_device_is_stale(struct play *p)
{
	if (*is_mapped(p))
		play_wrong(p, "it is not");
}

void play_want_unused(struct play *p)
{
	the_co(p)->front->wishes.wants_unused = true;
}

void play_disconnect(struct play *p)
{
	struct front *f = the_co(p)->front;

	for (unsigned i = 0; i < FRONT_CHANNELS; i++)
		blk_channel_close(&f->channel[i].ch);
	f->current = NULL;
	host_touch(the_co(p));
}

void play_park(struct play *p)
{
	if (!cohost_park(the_co(p)))
		play_wrong(p, "it is no standby, or has requests");
}

void play_change_client(struct play *p)
{
	front_reconnect(the_co(p));
}

void play_add_client(struct play *p)
{
	struct front *f = the_co(p)->front;
	struct sim_channel *c = f->current + 1;

	blk_channel_open(&c->ch, &f->blk, f->current->ch.ops, NULL, f);
	f->current = c;
}

void play_summon(struct play *p)
{
	the_co(p)->front->wishes.summoned = true;
	host_touch(the_co(p));
}

void play_begin_reload(struct play *p)
{
	the_co(p)->front->wishes.only_watches = true;
}

void play_end_reload(struct play *p)
{
	the_co(p)->front->wishes.only_watches = false;
	host_touch(the_co(p));
}

void play_has_not_written(struct play *p)
{
	if (the_co(p)->written_at)
		sim_fail(p->s, "'%s': a second writer has written", p->sc->line[p->line]);
}

void play_finds_volume_free(struct play *p)
{
	if (co_standby_state(the_co(p)->co) != CO_STANDBY_TAKING)
		play_wrong(p, "it does not");
}

void play_finds_volume_in_use(struct play *p)
{
	if (co_standby_state(the_co(p)->co) != CO_STANDBY_WATCHING)
		play_wrong(p, "it does not");
}
