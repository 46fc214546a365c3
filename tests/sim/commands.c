/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The administrator takes and deletes snapshots, by any host that has the volume or believes so.
 * Like a real command, it may repeat its request to the next owner.
 */
#include <errno.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "book/changes.h"
#include "frontend.h"
#include "mishap.h"
#include "snapshots.h"

#define RUNNING_MAX 3u

struct command {
	bool is_running;
	enum command_kind kind;
	struct snapshot *snap;
	struct host *host; /* NULL = it looks for an owner */
	uint64_t since;
	bool is_repeated;
	union {
		struct ledger_change change;
		struct ledger_create create;
		struct ledger_delete delete;
	};
};

struct commands {
	struct command all[RUNNING_MAX];
	uint32_t issued;
};

#define FOR_COMMANDS(s, c)                                                                         \
	for (struct command *c = (s)->history->commands->all;                                      \
	     c < (s)->history->commands->all + RUNNING_MAX; c++)

static const char *const kind_names[] = {"create", "delete"};

void commands_init(struct sim *s)
{
	s->history->commands = arena_zero(&s->arena, sizeof(struct commands));
}

static void fill_request(struct sim *s, struct command *c)
{
	if (c->kind == COMMAND_CREATE) {
		c->create = (struct ledger_create){.change.kind = &ledger_create_kind,
						   .snapshot = c->snap->id};
		memcpy(c->create.name, c->snap->name, sizeof(c->snap->name));
	} else {
		c->delete = (struct ledger_delete){.change.kind = &ledger_delete_kind,
						   .snapshot = c->snap->id};
		c->snap->doomed_at = c->snap->doomed_at ?: s->now;
	}
	s->history->commands->issued++;
	memcpy(c->change.id.b, &s->history->commands->issued, sizeof(uint32_t));
}

static void send_to(struct command *c, struct host *h)
{
	TRACE(h->sim, "co %u is asked to %s %s", h->inst, kind_names[c->kind],
	      c->snap ? c->snap->name : "");
	c->host = h;
	host_touch(h);
}

bool commands_begin(struct host *h, enum command_kind kind, struct snapshot *snap)
{
	struct sim *s = h->sim;

	FOR_COMMANDS(s, c)
	{
		if (c->is_running)
			continue;
		*c = (struct command){
			.is_running = true, .kind = kind, .snap = snap, .since = s->now};
		fill_request(s, c);
		send_to(c, h);
		return true;
	}
	return false;
}

/* Without faults, every command succeeds. */
static bool may_fail_with(const struct sim *s, const struct command *c, int res)
{
	bool is_disturbed = s->play || (s->scenario != SC_calm && !s->history->stage);

	if (res == -XBD_ENOTFOUND)
		return c->kind == COMMAND_DELETE &&
		       (c->is_repeated || c->snap->doomed_at < c->since);
	if (res == -ENOSPC)
		return mishap_was_full(s, c->since);
	if (res == -EIO)
		return !s->history->stage && (s->total.corruptions || s->opt.fail_ms || s->opt.eio);
	return res == -XBD_EFENCED || (res == -ETIMEDOUT && is_disturbed);
}

static void end_command(struct sim *s, struct command *c, int res)
{
	TRACE(s, "co %u answers %s %s: %d", c->host->inst, kind_names[c->kind],
	      c->snap ? c->snap->name : "", res);
	c->is_running = false;
	if (res && !may_fail_with(s, c, res))
		sim_fail(s, "co %u: the command %s failed with %d", c->host->inst,
			 kind_names[c->kind], res);
	if (res)
		return;
	if (c->kind == COMMAND_CREATE && !c->snap->exists_at)
		sim_fail(s, "snapshot %s is reported, and not in the book", c->snap->name);
	if (c->kind == COMMAND_DELETE && !c->snap->deleted_at)
		c->snap->deleted_at = s->now;
	if (!s->liveness && !s->play)
		readers_begin_any(s);
}

void commands_poll(struct host *h)
{
	FOR_COMMANDS(h->sim, c)
	{
		const struct ledger_change *state;

		if (!c->is_running || c->host != h)
			continue;
		state = ledger_submit(h->ledger, host_now(h), &c->change);
		XBD_ASSERT(state);
		if (state->res != -EINPROGRESS)
			end_command(h->sim, c, state->res);
	}
}

void commands_lost(struct host *h)
{
	struct sim *s = h->sim;

	if (!s->history)
		return;
	FOR_COMMANDS(s, c)
	{
		if (!c->is_running || c->host != h)
			continue;
		c->host = NULL;
		c->is_repeated = true;
		c->is_running = !s->play && !s->liveness && prng_percent(&s->history->prng, 50);
	}
}

bool commands_are_done(const struct sim *s)
{
	FOR_COMMANDS(s, c)
	if (c->is_running && c->host)
		return false;
	return true;
}

static struct host *pick_owner(struct sim *s)
{
	struct host *chosen = NULL;
	uint32_t n = 0;

	for (struct host *h = s->host + HOST_CO0; h < s->host + HOSTS_MAX; h++)
		if (h->alive && h->front->handover.role != HANDOVER_STANDBY &&
		    prng_below(&s->history->prng, ++n) == 0)
			chosen = h;
	return chosen;
}

static bool may_be_deleted(const struct snapshot *snap)
{
	return snap->exists_at && !snap->deleted_at;
}

/* A repeated create would take a deleted snapshot again. */
static bool is_being_created(const struct sim *s, const struct snapshot *snap)
{
	FOR_COMMANDS(s, c)
	if (c->is_running && c->kind == COMMAND_CREATE && c->snap == snap)
		return true;
	return false;
}

static bool has_room(const struct sim *s)
{
	FOR_COMMANDS(s, c)
	if (!c->is_running)
		return true;
	return false;
}

static void begin_any(struct host *h)
{
	struct sim *s = h->sim;
	bool deletes = prng_percent(&s->history->prng, s->opt.deletes);
	struct snapshot *snap = deletes ? snapshots_pick(s, may_be_deleted) : snapshots_add(s);

	if (snap && !is_being_created(s, snap))
		commands_begin(h, deletes ? COMMAND_DELETE : COMMAND_CREATE, snap);
}

void commands_event(struct sim *s)
{
	struct host *h = pick_owner(s);

	if (s->liveness) {
		FOR_COMMANDS(s, c)
		c->is_running &= c->host != NULL;
		return;
	}
	readers_begin_any(s);
	if (!h)
		return;
	FOR_COMMANDS(s, c)
	if (c->is_running && !c->host)
		send_to(c, h);
	if (has_room(s))
		begin_any(h);
	if (prng_percent(&s->history->prng, 25))
		faults_soon(s, prng_exp(&s->history->prng,
					6 * US * (s->opt.delay_us + s->opt.store_us)));
}

void commands_may_follow(struct sim *s)
{
	if (s->history && !s->liveness && prng_percent(&s->history->prng, s->opt.commands))
		sim_after(s, prng_exp(&s->history->prng, US * (s->opt.delay_us + s->opt.think_us)),
			  EV_COMMAND, 0, 0, 0, NULL);
}
