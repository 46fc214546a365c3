/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/core/path_choice.h"

#include "base/assert.h"
#include "base/container.h"
#include "base/minmax.h"
#include "engine/core/path_private.h"

#define QUICK_ROUNDS  8u	    /* of a search; later ones try one port a second */
#define ADOPT_NS      (20 * NS_MS)  /* a daemon that was stalled replies on all paths at once */
#define UNKNOWN_NS    (300 * NS_MS) /* of silence, before a daemon that may be a clone is used */
#define RESORT_NS     (200 * NS_MS) /* ... and before an address that is known to be worse */
#define RETRY_IDLE_NS (60 * NS_S)   /* between trials of a lossy address while no data flows */
#define WANTED_NS     (2 * NS_S)    /* a search goes on that long after the last request */
#define REFUSED_NS    (3 * NS_S)    /* hosts send at most one refusal a second */

/* --- search --- */

/* The active path is always probed first, so that it replies first if it works. */
static void send_round(struct path_choice *c, uint64_t now)
{
	uint32_t round = c->search.rounds++, taken = 0;
	unsigned ports = round < QUICK_ROUNDS ? NEW_PORTS : 1;
	uint8_t naddresses = c->naddresses;

	XBD_ASSERT(naddresses);
	c->search.next_at = now + (round < QUICK_ROUNDS ? PATH_SUSPECT_NS : NS_S);
	path_ask_who(c, now, c->active);
	for (uint8_t a = 0; round && a < naddresses; a++)
		if (!is_same((struct path){0, a}, c->active) && !c->address[a].is_foreign)
			path_ask_who(c, now, (struct path){0, a});
	for (unsigned i = 0; round && i < ports && now >= c->refused_until; i++) {
		struct path p = {path_take_socket(c, now, &taken),
				 (c->active.address + (round - 1) * ports + i) % naddresses};

		if (p.socket && !c->address[p.address].is_foreign)
			path_ask_who(c, now, p);
	}
}

static uint64_t run_search(struct path_choice *c, uint64_t now)
{
	if (!c->asked_at || c->asked_at > c->search.began_at ||
	    now - c->search.wanted_at > WANTED_NS)
		c->search.began_at = c->search.adopt_at = 0;
	if (c->search.adopt_at && now >= c->search.adopt_at)
		path_adopt(c, now, c->search.found, PATH_SILENT);
	if (!c->search.began_at)
		return UINT64_MAX;
	if (now >= c->search.next_at)
		send_round(c, now);
	return min_u64(c->search.next_at, c->search.adopt_at ?: UINT64_MAX);
}

static bool is_last_resort(const struct path_choice *c, uint8_t address)
{
	const struct path_address *a = &c->address[address];

	return address != c->active.address &&
	       (a->is_fallback || a->slow_ns || a->loss_percent >= LOSSY_PERCENT);
}

static void note_found(struct path_choice *c, uint64_t now, const struct path_reply *r)
{
	bool is_known = r->path.address == c->active.address ||
			r->daemon == c->address[c->active.address].daemon;
	uint64_t at = max_u64(now + ADOPT_NS, is_known ? 0 : c->search.began_at + UNKNOWN_NS);

	if (c->address[r->path.address].is_foreign || (!is_known && r->has_other_store))
		return;
	if (is_last_resort(c, r->path.address))
		at = max_u64(at, c->search.began_at + RESORT_NS);
	/* The first port counts as broken while another is used. */
	if (!r->path.socket && r->path.address == c->search.found.address)
		c->search.found.socket = 0;
	if (c->search.adopt_at && c->search.adopt_at <= at)
		return;
	c->search.found = r->path;
	c->search.adopt_at = at;
	wake(c, at);
}

/* --- survey --- */

static void begin_survey(struct path_choice *c, uint64_t now)
{
	uint32_t taken = 0;

	c->survey_at = now;
	c->check_at = UINT64_MAX;
	path_ask_who(c, now, c->active);
	for (uint8_t a = 0; a < c->naddresses; a++) {
		if (!is_same((struct path){0, a}, c->active))
			path_ask_who(c, now, (struct path){0, a});
		for (unsigned i = 0; i < NEW_PORTS && c->address[a].misses; i++) {
			struct path p = {path_take_socket(c, now, &taken), a};

			if (p.socket)
				path_ask_who(c, now, p);
		}
	}
	wake(c, now + REPLY_NS);
}

/*
 * The first address with the right store tells which daemon is the node's. It may restart during a
 * survey, so the same two must reply to two in a row. True = the second is due.
 */
static bool find_foreign(struct path_choice *c)
{
	struct path_address *right = &c->address[0];
	bool is_new = false;

	if (right->replied_at < c->survey_at)
		right = &c->address[c->active.address];
	for (struct path_address *a = c->address; a < c->address + c->naddresses; a++)
		if (right->has_other_store && !a->has_other_store && a->replied_at >= c->survey_at)
			right = a;
	right->is_foreign &= right != c->address;
	for (struct path_address *a = c->address; a < c->address + c->naddresses; a++) {
		if (a == right || a->replied_at < c->survey_at)
			continue;
		a->is_foreign |= a->daemon == a->doubted && right->daemon == a->doubted_beside;
		a->is_foreign &= a->daemon != right->daemon;
		a->doubted_beside = right->daemon;
		a->doubted = a->daemon != right->daemon ? a->daemon : 0;
		is_new |= a->doubted && !a->is_foreign;
	}
	return is_new;
}

/* True = an address has missed a survey for the first time. */
static bool count_misses(struct path_choice *c, uint64_t now)
{
	bool is_new = false;

	for (struct path_address *a = c->address; a < c->address + c->naddresses; a++) {
		a->misses = a->replied_at >= c->survey_at ? 0 : min_u64(a->misses + 1, 2);
		a->home_since = a->home_at < c->survey_at ? 0 : a->home_since ?: now;
		a->is_narrow &= !a->misses;
		is_new |= a->misses == 1;
	}
	return is_new;
}

static bool needs_trial(const struct path_choice *c, uint64_t now)
{
	bool is_due = c->loaded_at > c->trial.ended_at || now - c->trial.ended_at >= RETRY_IDLE_NS;

	for (uint8_t a = 0; a < c->naddresses; a++)
		if ((is_due && c->address[a].loss_percent >= LOSSY_PERCENT) ||
		    (path_is_spare(c, a) &&
		     (c->address[a].needs_trial || path_is_home(c, now, (struct path){0, a}))))
			return true;
	return false;
}

static uint8_t find_own(const struct path_choice *c)
{
	for (uint8_t a = 0; a < c->naddresses; a++)
		if (!c->address[a].is_foreign && !c->address[a].misses)
			return a;
	return 0;
}

/* Where a new volume goes after its first survey. */
static uint8_t find_start(const struct path_choice *c)
{
	if (path_is_spare(c, c->preferred))
		return c->preferred;
	for (uint8_t a = 0; a < c->naddresses && c->address[c->active.address].is_fallback; a++)
		if (path_is_spare(c, a) && !c->address[a].is_fallback)
			return a;
	return c->active.address;
}

static void end_survey(struct path_choice *c, uint64_t now)
{
	bool is_heard = c->address[c->active.address].replied_at >= c->survey_at;

	c->check_at = now + (is_heard ? SURVEY_NS : NS_S);
	if (is_heard && find_foreign(c))
		c->check_at = now;
	if (is_heard && count_misses(c, now))
		c->check_at = now;
	c->survey_at = 0;
	if (!is_heard)
		return;
	if (c->address[c->active.address].is_foreign)
		path_adopt(c, now, (struct path){0, find_own(c)}, PATH_FOREIGN);
	else if (!c->has_moved && find_start(c) != c->active.address)
		path_adopt(c, now, (struct path){0, find_start(c)}, PATH_GOOD);
	else if (!c->trial.began_at && needs_trial(c, now))
		path_begin_trial(c, now, true, 0);
}

static uint64_t run_survey(struct path_choice *c, uint64_t now)
{
	if (c->survey_at && now >= c->survey_at + REPLY_NS)
		end_survey(c, now);
	return c->survey_at ? c->survey_at + REPLY_NS : UINT64_MAX;
}

/* --- events --- */

void paths_init(struct paths *all, const struct path_effects *effects, void *ctx,
		bool has_fixed_port)
{
	*all = (struct paths){.effects = effects, .ctx = ctx, .has_fixed_port = has_fixed_port};
	list_init(&all->choices);
}

void path_choice_add(struct paths *all, struct path_choice *c, uint8_t naddresses,
		     unsigned fallbacks, uint32_t spread)
{
	uint8_t usual[XBD_ADDRESSES_MAX], count = 0;

	XBD_ASSERT(naddresses && naddresses <= XBD_ADDRESSES_MAX);
	*c = (struct path_choice){.all = all, .naddresses = naddresses, .race_in = RACE_FIRST};
	for (uint8_t a = 0; a < naddresses; a++)
		if (!(fallbacks >> a & 1))
			usual[count++] = a;
	for (uint8_t a = 0; a < naddresses; a++)
		c->address[a].is_fallback = count && fallbacks >> a & 1;
	c->preferred = count ? usual[spread % count] : spread % naddresses;
	list_append(&all->choices, &c->link);
}

void path_choice_remove(struct path_choice *c, uint64_t now)
{
	path_leave_socket(c, now);
	list_remove(&c->link);
}

void path_check(struct path_choice *c, uint64_t now)
{
	bool is_searching = c->search.began_at && c->asked_at <= c->search.began_at;

	c->search.wanted_at = now;
	if (now - c->asked_at >= PATH_SUSPECT_NS && !is_searching) {
		c->search.began_at = c->search.next_at = now;
		c->search.adopt_at = c->search.rounds = 0;
		wake(c, now);
	}
	if (now < c->check_at || is_searching)
		return;
	if (c->naddresses > 1 || c->active.socket || c->address[0].loss_percent >= LOSSY_PERCENT)
		begin_survey(c, now);
	else
		c->check_at = UINT64_MAX;
}

void path_take_reply(struct path_choice *c, uint64_t now, const struct path_reply *r)
{
	struct path_address *a = &c->address[r->path.address];

	XBD_ASSERT(r->path.address < c->naddresses && r->path.socket < XBD_SOCKETS_MAX);
	if (r->sent_at > now || now - r->sent_at > WANTED_NS)
		return;
	path_note_reply(c, r->path);
	path_take_trial_reply(c, now, r);
	if (!r->daemon) {
		path_take_race_reply(c, now, r);
		return;
	}
	if (c->asked_at && c->search.began_at && r->sent_at >= c->search.began_at)
		note_found(c, now, r);
	a->daemon = r->daemon;
	a->has_other_store = r->has_other_store;
	a->replied_at = r->sent_at;
	a->home_at = r->path.socket ? a->home_at : r->sent_at;
}

void path_note_refusal(struct path_choice *c, uint64_t now)
{
	c->refused_until = now + REFUSED_NS;
	c->trial.began_at = c->race.sent_at = 0;
}

uint64_t paths_tick(struct paths *all, uint64_t now)
{
	uint64_t next = UINT64_MAX;

	LIST_FOR_EACH (struct path_choice, c, &all->choices, link) {
		next = min_u64(next, run_search(c, now));
		if (c->search.began_at && c->search.rounds > NEW_PORTS) /* silence is not loss */
			c->trial.began_at = c->race.sent_at = 0;
		next = min_u64(next, run_survey(c, now));
		next = min_u64(next, path_run_race(c, now));
		next = min_u64(next, path_run_trial(c, now));
	}
	return min_u64(next, paths_close_unused(all, now));
}

enum path_state path_get_state(const struct path_choice *c, uint8_t address)
{
	const struct path_address *a = &c->address[address];

	if (a->is_foreign)
		return PATH_FOREIGN;
	if (c->asked_at && c->search.began_at && c->search.rounds > QUICK_ROUNDS)
		return PATH_UNKNOWN;
	if (a->misses > 1 && address != c->active.address)
		return PATH_SILENT;
	if (a->loss_percent >= LOSSY_PERCENT)
		return PATH_LOSSY;
	return a->slow_ns && address != c->active.address ? PATH_SLOW : PATH_GOOD;
}

bool path_avoids_first_port(const struct path_choice *c)
{
	const struct path_address *a = &c->address[c->active.address];

	/* While it is held, the volume's own load is the likely reason that it was left. */
	return c->active.socket &&
	       (a->slow_ns || !a->home_since || !(a->held_until || a->was_slow));
}
