/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/snapshot/schedule.h"

#include <time.h>

#include "base/crc32c.h"
#include "base/guard.h"
#include "base/time.h"
#include "control/query/ancestry.h"
#include "control/query/mirrors.h"
#include "control/query/revision.h"
#include "control/query/read_hold.h"
#include "engine/core/rules.h"
#include "ops/snapshot_limits.h"
#include "ops/volume/intents.h"

#define LATE_S 60u /* the manager notices a new schedule, opens the volume, and retries */

static const struct {
	char letter;
	uint32_t seconds;
} units[] = {{'w', 7 * 86400}, {'d', 86400}, {'h', 3600}, {'m', 60}, {'s', 1}};

const char *schedule_format(uint32_t seconds, char text[SCHEDULE_TEXT_MAX])
{
	size_t i = 0;

	while (seconds % units[i].seconds)
		i++;
	snprintf(text, SCHEDULE_TEXT_MAX, "%u%c", seconds / units[i].seconds, units[i].letter);
	return text;
}

uint32_t schedule_parse(const char *text)
{
	uint64_t seconds;

	if (!text[strspn(text, "0123456789")]) /* which unit is meant? */
		return 0;
	return text_time(text, 1000, 1, META_EVERY_MAX_S, &seconds, NULL, 0) ? 0
									     : (uint32_t)seconds;
}

struct schedule_edit {
	struct meta_schedule to;
	struct meta_schedules *out;
};

/* Retention can always be lowered, also if it is still too high afterwards. */
static int check_limits(struct cluster *cl, const struct meta_volume *v,
			const struct meta_schedules *to)
{
	const uint32_t retained = limits_count_retained(to);
	struct xbd_book_mirror m = {0};

	if (retained <= limits_count_retained(&v->schedules))
		return 0;
	(void)mirror_read(cl, v, &m); /* a schedule can be set while nodes are down */
	return limits_check_shards(cl, v)
		       ?: limits_check_retention(cl, v->name, retained, m.retain);
}

static int edit_schedules(struct commit *c, struct meta_volume *v, void *ctx)
{
	struct meta_intent set = meta_intent_make(INTENT_RETENTION, &v->uuid, v->name);
	const struct schedule_edit *e = ctx;
	struct meta_schedules *s = e->out;
	struct meta_schedule to = e->to;
	int err;

	s->n = 0;
	for (uint32_t i = 0; i < v->schedules.n && to.every_s; i++)
		if (v->schedules.at[i].every_s == to.every_s)
			to.since = v->schedules.at[i].since;
		else
			s->at[s->n++] = v->schedules.at[i];
	if (!to.retain && s->n == v->schedules.n && to.every_s)
		return cluster_fail(c->cl, -XBD_ENOTFOUND, "volume %s has no schedule for every %s",
				    v->name, SCHEDULE_TEXT(to.every_s));
	if (s->n == META_SCHEDULES_MAX)
		return cluster_fail(c->cl, -E2BIG,
				    "a volume can have %u schedules: remove one with xbd snapshot "
				    "unschedule --every",
				    META_SCHEDULES_MAX);
	if (to.retain)
		s->at[s->n++] = to;
	err = check_limits(c->cl, v, s);
	if (err)
		return err;
	c->cl->has_changed |= schedule_digest(s) != schedule_digest(&v->schedules);
	v->schedules = *s;
	commit_put_volume(c, v);
	/* This exposes a restore that replaces the volume's record, but not the revision. */
	set.retention.digest = schedule_digest(s);
	commit_set_intent(c, &set);
	return 0;
}

uint64_t schedule_digest(const struct meta_schedules *all)
{
	uint64_t digest = 0;

	FOR_EACH (s, *all)
		digest += crc32c(s->every_s, &s->retain, sizeof(s->retain));
	return digest;
}

/* On a copy of the record, so that one volume's refusal changes no other. */
static int check_edit(struct op *op, struct schedule_edit *e)
{
	struct meta_volume copy = op->v;
	struct commit unused = op_commit(op);

	return ancestry_check_visible(op->cl, &op->v) ?: edit_schedules(&unused, &copy, e);
}

static const struct meta_schedule *find_schedule(const struct meta_volume *v, uint32_t every_s)
{
	FOR_EACH (s, v->schedules)
		if (s->every_s == every_s)
			return s;
	return NULL;
}

/* Do these volumes, and no others, share a schedule of this interval already? */
static bool is_same_group(struct group *g, uint32_t every_s)
{
	const struct meta_schedule *first = find_schedule(&g->at->v, every_s);
	struct group_names members;

	FOR_EACH (op, *g) {
		const struct meta_schedule *s = find_schedule(&op->v, every_s);

		if (!first || !s || !uuid_equal(&s->group, &first->group))
			return false;
	}
	return first && !schedule_list_group(g->cl, first, &members) && (members.n ?: 1) == g->n;
}

int schedule_set(struct cluster *cl, const struct group_names *volumes, uint32_t every_s,
		 uint32_t retain, struct meta_schedules *out)
{
	struct schedule_edit e = {.to = {every_s, retain, (uint64_t)time(NULL)}, .out = out};
	struct group g;
	int err = group_begin(&g, cl, volumes, 0) ?: group_lock(&g);

	if (!err && retain && !is_same_group(&g, every_s))
		cl->has_changed = true;
	if (!err && g.n > 1)
		err = cluster_new_uuid(cl, &e.to.group);
	FOR_EACH (op, g)
		err = err ?: check_edit(op, &e);
	FOR_EACH (op, g) {
		err = err || !retain ? err : owner_allow_book(&op->owner, &op->v);
		owner_release(&op->owner);
	}
	FOR_EACH (op, g) {
		const struct commit base = op_commit(op);

		err = err ?: commit_edit_volume(&base, op->v.name, edit_schedules, &e);
		e.out++;
	}
	return group_end(&g, err);
}

static uint64_t find_period(const struct meta_schedule *s, uint64_t now)
{
	return now - now % s->every_s;
}

/* The first snapshot is due at once. `since` is by another host's clock, which may be ahead. */
static uint64_t find_due(const struct meta_schedule *s, uint64_t now)
{
	return max_u64(find_period(s, now), s->since <= now ? s->since : 0);
}

uint64_t schedule_last_due(const struct meta_volume *v, uint64_t now)
{
	uint64_t at = 0;

	for (uint32_t i = 0; i < v->schedules.n; i++)
		at = max_u64(at, find_due(&v->schedules.at[i], now));
	return at;
}

uint64_t schedule_next_due(const struct meta_volume *v, uint64_t now)
{
	uint64_t at = UINT64_MAX;

	FOR_EACH (s, v->schedules)
		at = min_u64(at, find_period(s, now) + s->every_s);
	return at;
}

/* Returns the length of the part that all names of the schedule share. */
static size_t make_name(const struct meta_schedule *s, uint64_t now, char name[XBD_NAME_MAX + 1])
{
	size_t len = (size_t)snprintf(name, XBD_NAME_MAX, SCHEDULED_PREFIX "%s-",
				      SCHEDULE_TEXT(s->every_s));
	time_t period = (time_t)find_period(s, now);
	struct tm tm;

	(void)strftime(name + len, XBD_NAME_MAX - len, "%Y%m%d-%H%M%S", gmtime_r(&period, &tm));
	return len;
}

static bool belongs_to(const struct xbd_book_snapshot *snapshot, const struct meta_schedule *s)
{
	char name[XBD_NAME_MAX + 1];
	size_t len = make_name(s, 0, name);

	return book_is_scheduled(snapshot) && !(snapshot->flags & XBD_SNAPSHOT_HIDDEN) &&
	       !strncmp(snapshot->name, name, len);
}

/* The catalog is in the order of the snapshots' versions, so no clock decides which are old. */
static const struct meta_schedule *find_expiring(const struct meta_schedules *all,
						 const struct book_blocks *book, size_t index)
{
	for (const struct meta_schedule *s = all->at; s < all->at + all->n; s++) {
		uint32_t newer = 0;

		if (!belongs_to(&book->at[index].snapshot, s))
			continue;
		for (size_t i = index + 1; i < book->n; i++)
			newer += belongs_to(&book->at[i].snapshot, s);
		return GUARD(RETENTION_COUNT, newer < s->retain) ? NULL : s;
	}
	return NULL;
}

/* 1 = a user or a reader holds it. */
static int is_held(struct op *op, const struct xbd_book_snapshot *s)
{
	json_auto_t *claims = NULL;

	if (!XBD_RULE(O8_HOLD))
		return 0;
	if (s->holds[0])
		return 1;
	return claims_load(op->cl, &claims)
		       ?: read_holds_find(claims, &op->v.uuid, &s->id, NULL) > 0;
}

/* A reader locks and then looks for this claim, so at least one of the two sees the other. */
int schedule_expire(struct op *op, const struct xbd_book_snapshot *old, const char *reason)
{
	const struct claim claim = {CLAIM_EXPIRE, op->v.uuid, UUID_TEXT(&old->id)};
	int res = claim_take(op->cl, &claim, CLAIM_WAIT_MS) ?: is_held(op, old);

	if (!res && (res = snapshot_drop(op, old->name, &old->id)) >= 0)
		cluster_note(op->cl, "deleted snapshot %s@%s: %s", op->v.name, old->name, reason);
	claim_release(op->cl, &claim);
	return res > 0 || res == -XBD_ENOTFOUND ? 0 : res;
}

/* The record is read again, because older releases change a schedule without the lock. */
static int expire_snapshot(struct op *op, const struct book_blocks *book, size_t index)
{
	const struct xbd_book_snapshot *old = &book->at[index].snapshot;
	int res = op_read(op, op->v.name, &op->v.uuid)
			  ?: GUARD(RETENTION_QUORUM, revision_check_quorum(op->cl, &op->nodes));
	const struct meta_schedule *s = find_expiring(&op->v.schedules, book, index);
	struct meta_intent set;
	char reason[48];

	if (res || !s)
		return res;
	res = cluster_get_intent(op->cl, INTENT_RETENTION, &op->v.uuid, &set);
	if (!res && set.version &&
	    GUARD(RETENTION_AS_SET, set.retention.digest != schedule_digest(&op->v.schedules)))
		return -ECANCELED;
	snprintf(reason, sizeof(reason), "its schedule retains %u", s->retain);
	return res ?: schedule_expire(op, old, reason);
}

/* An interrupted round of a mirror continues from these snapshots. */
static bool is_in_round(const struct xbd_book_mirror *m, const struct book_blocks *book,
			size_t index)
{
	for (size_t i = index; m->magic && i < book->n; i++)
		if (xbd_mirror_holds(m, &book->at[i].snapshot.id))
			return xbd_mirror_names(&m->next, &book->at[i].snapshot.id);
	return false;
}

static int apply_retention(struct op *op, bool needs_space)
{
	struct xbd_book_mirror m = {0};
	AUTO(book_blocks) book = {0};
	int err = book_read_snapshots(op->cl, &op->nodes, &op->v, &book);

	if (!err && !needs_space)
		(void)mirror_read(op->cl, &op->v, &m);
	for (size_t i = 0; !err && i < book.n; i++)
		if (find_expiring(&op->v.schedules, &book, i) && !is_in_round(&m, &book, i) &&
		    is_held(op, &book.at[i].snapshot) <= 0)
			err = expire_snapshot(op, &book, i);
	return err > 0 ? -ENOTCONN : err == -ECANCELED ? 0 : err;
}

int schedule_list_group(struct cluster *cl, const struct meta_schedule *of, struct group_names *out)
{
	AUTO(meta_volumes) all = {0};
	int err = uuid_zero(&of->group) ? 0 : cluster_list_volumes(cl, &all);

	*out = (struct group_names){0};
	FOR_EACH (v, all)
		FOR_EACH (s, v->schedules)
			if (uuid_equal(&s->group, &of->group) && !meta_is_hidden(v) &&
			    out->n < XBD_GROUP_MAX)
				memcpy(out->at[out->n++], v->name, sizeof(v->name));
	return err;
}

/* The job of each volume tries this before its retention, and the first one succeeds. */
static int take_with_group(struct op *op, const struct meta_schedule *s, const char *name)
{
	struct group_snapshot snapshot = {.is_scheduled = true};
	struct group_names volumes;
	struct group g;
	int err = schedule_list_group(op->cl, s, &volumes);

	if (err || !volumes.n)
		return err;
	while (snapshot.names.n < volumes.n)
		memcpy(snapshot.names.at[snapshot.names.n++], name, strlen(name));
	op_unlock(op);
	err = group_begin(&g, op->cl, &volumes, OP_KEEP_OWNER) ?: group_lock(&g);
	err = group_end(&g, err ?: group_take_snapshot(&g, &snapshot));
	return op_lock(op, CLAIM_EDIT) ?: err;
}

static int take_due(struct op *op, uint64_t done, uint64_t now)
{
	for (uint32_t i = 0; i < op->v.schedules.n; i++) {
		const struct meta_schedule s = op->v.schedules.at[i];
		char name[XBD_NAME_MAX + 1];
		struct snapshot_taken taken;
		int err;

		if (find_due(&s, now) < done)
			continue;
		make_name(&s, now, name);
		err = uuid_zero(&s.group) ? snapshot_take(op, name, true, &taken)
					  : take_with_group(op, &s, name);
		if (!err)
			cluster_note(op->cl, "took snapshot %s@%s%s", op->v.name, name,
				     uuid_zero(&s.group) ? "" : " with its group");
		else if (err != -XBD_EEXISTS)
			return err;
	}
	return 0;
}

/* Retention also runs on full stores: somebody may have lowered it to make room. */
int schedule_run(struct cluster *cl, const char *volume, uint64_t done, uint64_t now)
{
	struct op op;
	int err = op_begin(&op, cl, volume, OP_EDIT | OP_KEEP_OWNER);

	if (!err && mirror_check_primary(cl, &op.v)) /* the schedule waits for a promotion */
		return op_end(&op, 0);
	err = err ?: take_due(&op, done, now);
	if (err == -ENOSPC || err == -EMLINK)
		err = apply_retention(&op, true) ?: take_due(&op, done, now);
	return op_end(&op, err ?: apply_retention(&op, false));
}

const struct meta_schedule *schedule_find_overdue(const struct meta_volume *v,
						  const struct book_blocks *book, uint64_t now)
{
	FOR_EACH (s, v->schedules) {
		uint64_t last = s->since;

		for (size_t i = 0; i < book->n; i++)
			if (belongs_to(&book->at[i].snapshot, s))
				last = max_u64(last, book->at[i].snapshot.time_ns / NS_S);
		if (now > find_period(s, last) + s->every_s + LATE_S)
			return s;
	}
	return NULL;
}
