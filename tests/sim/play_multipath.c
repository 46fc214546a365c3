/* SPDX-License-Identifier: BSD-2-Clause */
/* Sentences about a client that has a path to each host, as with NVMe/TCP. */
#include <string.h>

#include "frontend.h"
#include "player.h"

#define FOR_FRONT_PATHS(c, f)                                                                      \
	for (struct sim_channel *c = (f)->path; c < (f)->path + FRONT_CHANNELS && c->is_path; c++)

/* The names of clients that share the volume begin with "shared". */
void play_add_path(struct play *p)
{
	if (the_co(p)->front->current && !the_co(p)->front->current->is_path)
		play_disconnect(p);
	front_add_path(the_co(p), p->a.name[0], !strncmp(p->a.name[0], "shared", 6));
}

void play_abandon_paths(struct play *p)
{
	FOR_FRONT_PATHS (c, the_co(p)->front)
		c->left_at = c->left_at ?: p->s->now;
}

void play_deliver_late_write(struct play *p)
{
	struct front *f = the_co(p)->front;
	struct sim_channel *current = f->current;

	f->current = f->path;
	play_write(p);
	f->current = current;
}

static unsigned count_active_paths(struct play *p)
{
	unsigned n = 0;

	FOR_FRONT_PATHS (c, the_co(p)->front)
		n += c->path.state == BLK_PATH_ACTIVE && !c->left_at;
	return n;
}

/* It also counts while a rule is off: no data shows that a client waits forever. */
void play_await_paths(struct play *p)
{
	uint64_t end = p->s->now + PLAY_PATIENCE;

	while (count_active_paths(p) != p->a.number && p->s->now < end)
		play_run_for(p, 10 * MS);
	if (count_active_paths(p) != p->a.number)
		sim_fail(p->s, "'%s': the client has other paths", p->sc->line[p->line]);
}
