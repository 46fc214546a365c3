/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The administrator asks for changes of the book, by any host that has the volume or believes so.
 * Like a real command, it may repeat its request to the next owner.
 */
#include <errno.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "engine/book/bases.h"
#include "engine/book/changes.h"
#include "engine/book/private.h"
#include "damage.h"
#include "frontend.h"
#include "mishap.h"
#include "snapshots.h"

#define RUNNING_MAX 3u
#define QUIET_NS    (300 * MS) /* a rollback waits that long for the clients' requests to end */

struct command {
	bool is_running;
	enum command_kind kind;
	struct snapshot *snap;
	struct host *host; /* NULL = it looks for an owner */
	uint64_t since;
	bool had_book;	  /* its host, when it was asked */
	bool is_repeated; /* an earlier attempt may have had its effect */
	union {
		struct ledger_change change;
		struct ledger_create create;
		struct ledger_delete delete;
		struct ledger_rollback rollback;
		struct ledger_flatten flatten;
		struct ledger_pin pin;
		struct ledger_set_base set_base;
	};
};

struct commands {
	struct command all[RUNNING_MAX];
	uint32_t issued;
};

#define FOR_COMMANDS(s, c)                                                                         \
	for (struct command *c = (s)->history->commands->all;                                      \
	     c < (s)->history->commands->all + RUNNING_MAX; c++)

static const struct {
	const char *name;
	const struct ledger_kind *kind;
	bool is_exclusive; /* runs alone, and is repeated until its outcome is known */
} kinds[] = {
	[COMMAND_CREATE] = {"create", &ledger_create_kind},
	[COMMAND_DELETE] = {"delete", &ledger_delete_kind},
	[COMMAND_ROLLBACK] = {"rollback", &ledger_rollback_kind, true},
	[COMMAND_FLATTEN] = {"flatten", &ledger_flatten_kind},
	[COMMAND_PIN] = {"pin", &ledger_pin_kind, true},
	[COMMAND_RETIRE] = {"retire", &ledger_retire_kind, true},
	[COMMAND_SET_BASE] = {"set base", &ledger_set_base_kind, true},
};

void commands_init(struct sim *s)
{
	s->history->commands = arena_zero(&s->arena, sizeof(struct commands));
}

static void choose_id(struct sim *s, struct command *c)
{
	s->history->commands->issued++;
	memcpy(c->change.id.b, &s->history->commands->issued, sizeof(uint32_t));
}

static void fill_request(struct sim *s, struct command *c)
{
	c->change.kind = kinds[c->kind].kind;
	choose_id(s, c);
	if (c->kind == COMMAND_CREATE) {
		c->create.snapshot = c->snap->id;
		memcpy(c->create.name, c->snap->name, sizeof(c->snap->name));
	} else if (c->kind == COMMAND_DELETE) {
		c->delete.snapshot = c->snap->id;
		c->snap->deletes++;
		c->snap->doomed_at = c->snap->doomed_at ?: s->now;
	} else if (c->kind == COMMAND_ROLLBACK) {
		c->rollback.snapshot = c->snap->id;
		s->history->holds_clients = true;
	} else if (c->kind == COMMAND_FLATTEN) {
		s->history->may_be_flat = true;
	} else if (c->kind == COMMAND_PIN) {
		c->pin.snapshot = c->snap->id;
		c->pin.clone.b[0] = 1;
	} else if (c->kind == COMMAND_SET_BASE) {
		c->set_base.base = s->history->base;
		s->history->may_be_flat = s->history->base.depth > XBD_BASES_DEEP;
	}
}

static void send_to(struct command *c, struct host *h)
{
	TRACE(h->sim, "co %u is asked: %s %s", h->inst, kinds[c->kind].name,
	      c->snap ? c->snap->name : "");
	c->host = h;
	c->had_book = h->ledger->has_book;
	host_touch(h);
}

bool commands_begin(struct sim *s, struct host *h, enum command_kind kind, struct snapshot *snap)
{
	FOR_COMMANDS (s, c) {
		if (c->is_running)
			continue;
		memset(c, 0, sizeof(*c));
		c->is_running = true;
		c->kind = kind;
		c->snap = snap;
		c->since = s->now;
		fill_request(s, c);
		if (h)
			send_to(c, h);
		return true;
	}
	return false;
}

/* Without faults, every command succeeds. */
static bool may_fail_with(const struct sim *s, const struct command *c, int res)
{
	bool is_disturbed = s->play || (s->scenario != SC_calm && !s->history->stage);

	if (res == -XBD_ENOTFOUND && !c->had_book)
		return true; /* an owner from before the first snapshot, which has no book to read
			      */
	if (res == -XBD_ENOTFOUND)
		return c->kind == COMMAND_DELETE && (c->is_repeated || c->snap->deletes > 1);
	if (res == -ENOSPC)
		return mishap_was_full(s, c->since);
	if (res == -EIO) /* the ledger reports its last failure, which may precede the command */
		return !s->history->stage &&
		       (damage_explains_book(c->host, c->host->started_at) ||
			(c->kind == COMMAND_FLATTEN &&
			 damage_explains(c->host, c->host->started_at, 0, s->opt.blocks)));
	if (res == -ELOOP)
		return c->kind == COMMAND_CREATE && ledger_is_too_deep(c->host->ledger);
	if (res == -XBD_EFENCED)
		return co_is_fenced(c->host->co);
	/* Any fault may keep a cut from being sealed in time, or on enough stores. */
	return (res == -ETIMEDOUT || res == -EAGAIN) && is_disturbed;
}

static void finish(struct sim *s, struct command *c)
{
	c->is_running = false;
	if (c->kind != COMMAND_ROLLBACK)
		return;
	s->history->holds_clients = false;
	for (struct host *h = s->host + HOST_CO0; h < s->host + HOSTS_MAX; h++)
		if (h->alive && !s->play)
			clients_start(h);
}

static void note_success(struct sim *s, struct command *c)
{
	if (c->kind == COMMAND_CREATE && !c->snap->exists_at)
		sim_fail(s, "snapshot %s is reported, and not in the book", c->snap->name);
	if (c->kind == COMMAND_DELETE && !c->snap->deleted_at)
		c->snap->deleted_at = s->now;
	if (c->kind == COMMAND_ROLLBACK) {
		checker_restore(&s->chk, c->snap->content);
		s->total.rollbacks++;
	}
	if (!s->liveness && !s->play)
		readers_begin_any(s);
}

static void take_answer(struct sim *s, struct command *c, int res)
{
	TRACE(s, "co %u answers %s %s: %d", c->host->inst, kinds[c->kind].name,
	      c->snap ? c->snap->name : "", res);
	if (res && !may_fail_with(s, c, res))
		sim_fail(s, "co %u: the command %s failed with %d", c->host->inst,
			 kinds[c->kind].name, res);
	c->host = NULL;
	c->is_repeated |= res == -ENOSPC || res == -EIO || res == -XBD_EFENCED;
	if (res && kinds[c->kind].is_exclusive && (c->is_repeated || c->kind != COMMAND_ROLLBACK)) {
		choose_id(s, c); /* the ledger remembers the failure */
		return;
	}
	if (!res)
		note_success(s, c);
	finish(s, c);
}

void commands_poll(struct host *h)
{
	FOR_COMMANDS (h->sim, c) {
		const struct ledger_change *state;

		if (!c->is_running || c->host != h)
			continue;
		state = ledger_submit(h->ledger, host_now(h), &c->change);
		XBD_ASSERT(state);
		if (state->res != -EINPROGRESS)
			take_answer(h->sim, c, state->res);
	}
}

void commands_lost(struct host *h)
{
	struct sim *s = h->sim;

	if (!s->history)
		return;
	FOR_COMMANDS (s, c) {
		if (!c->is_running || c->host != h)
			continue;
		c->host = NULL;
		c->is_repeated = true;
		c->is_running = kinds[c->kind].is_exclusive ||
				(!s->play && prng_percent(&s->history->prng, 50));
	}
}

static unsigned count_running(const struct sim *s)
{
	unsigned n = 0;

	FOR_COMMANDS (s, c)
		n += c->is_running;
	return n;
}

bool commands_are_done(const struct sim *s)
{
	return !count_running(s);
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

static bool is_quiet(const struct sim *s)
{
	for (const struct host *h = s->host + HOST_CO0; h < s->host + HOSTS_MAX; h++)
		if (h->alive && h->inflight)
			return false;
	return count_running(s) == 1;
}

void commands_tick(struct sim *s)
{
	if (!s->history)
		return;
	FOR_COMMANDS (s, c) {
		struct host *h = c->is_running && !c->host ? pick_owner(s) : NULL;

		if (h && (c->kind != COMMAND_ROLLBACK || is_quiet(s)))
			send_to(c, h);
		else if (h && !c->is_repeated && s->now >= c->since + QUIET_NS)
			finish(s, c);
	}
}

static bool may_be_deleted(const struct snapshot *snap)
{
	return snap->exists_at && !snap->deleted_at && !snap->is_of_parent;
}

/* A repeated create would take a deleted snapshot again. */
static bool may_begin(const struct sim *s, const struct snapshot *snap)
{
	FOR_COMMANDS (s, c)
		if (c->is_running &&
		    (kinds[c->kind].is_exclusive || (c->kind == COMMAND_CREATE && c->snap == snap)))
			return false;
	return count_running(s) < RUNNING_MAX;
}

static void begin_any(struct host *h)
{
	struct sim *s = h->sim;
	struct prng *p = &s->history->prng;
	struct snapshot *snap;

	/* the request of a client that has hung up may still come after a rollback */
	if (!s->opt.hang_up && prng_percent(p, s->opt.rollbacks) &&
	    (snap = snapshots_pick(s, snapshot_was_read))) {
		commands_begin(s, NULL, COMMAND_ROLLBACK, snap);
	} else if (s->history->is_clone && prng_percent(p, 10)) {
		commands_begin(s, h, COMMAND_FLATTEN, NULL);
	} else if (s->missing && prng_percent(p, 25)) {
		TRACE(s, "the volume grows");
		s->missing = 0;
	} else if (prng_percent(p, s->opt.deletes)) {
		snap = snapshots_pick(s, may_be_deleted);
		if (snap && may_begin(s, snap))
			commands_begin(s, h, COMMAND_DELETE, snap);
	} else if ((snap = snapshots_add(s))) {
		commands_begin(s, h, COMMAND_CREATE, snap);
	}
}

void commands_event(struct sim *s)
{
	struct host *h = pick_owner(s);
	struct prng *p = &s->history->prng;

	if (s->liveness)
		return;
	readers_begin_any(s);
	if (h && may_begin(s, NULL))
		begin_any(h);
	commands_tick(s);
	if (prng_percent(p, 25))
		faults_soon(s, prng_exp(p, 6 * US * (s->opt.delay_us + s->opt.store_us)));
}

void commands_may_follow(struct sim *s)
{
	if (s->history && !s->liveness && prng_percent(&s->history->prng, s->opt.commands))
		sim_after(s, prng_exp(&s->history->prng, US * (s->opt.delay_us + s->opt.think_us)),
			  EV_COMMAND, 0, 0, 0, NULL);
}
