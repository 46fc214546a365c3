/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/take_over.h"

#include "base/guard.h"
#include "control/admin/admin.h"
#include "control/admin/line.h"
#include "control/query/ask.h"
#include "control/query/daemons.h"
#include "control/query/service.h"
#include "control/query/holdings.h"
#include "control/query/lost.h"
#include "engine/core/record.h"
#include "sys/io/clock.h"

#define HANDOVER_POLL_MS  5u
#define STANDBY_ABSENT_MS 3000u
#define MAINTENANCE_MS	  800u
#define WANT_MS		  20u /* WANT has no reply */

int take_over_decide(enum opener opener, enum last_owner owner, int stores)
{
	enum {
		OPEN,
		WAIT, /* until the stores report the volume as free */
		HERE = -XBD_EINUSE,
		KEEP = -EHOSTDOWN,
		BLIND = -ENOTCONN
	};
	/* An export of this host refuses another one later, by its control socket. */
	static const int verdicts[LAST_OWNERS][OPENERS] = {
		/* forced, if free, waiting, receive, maintenance, optional */
		[OWNER_NONE] = {OPEN, OPEN, OPEN, OPEN, OPEN, OPEN},
		[OWNER_LIVE] = {OPEN, WAIT, WAIT, WAIT, WAIT, WAIT},
		[OWNER_SILENT] = {OPEN, OPEN, WAIT, WAIT, WAIT, KEEP},
		[OWNER_UNHEARD] = {OPEN, BLIND, BLIND, BLIND, WAIT, WAIT},
		[OWNER_FORGOTTEN] = {OPEN, OPEN, WAIT, WAIT, WAIT, WAIT},
		[OWNER_WITHOUT_CLIENTS] = {OPEN, OPEN, OPEN, OPEN, WAIT, WAIT},
		[OWNER_DEAD_HERE] = {OPEN, OPEN, OPEN, OPEN, WAIT, WAIT},
		[OWNER_EXPORT_HERE] = {OPEN, OPEN, OPEN, HERE, WAIT, WAIT},
		[OWNER_PROGRAM_HERE] = {OPEN, HERE, HERE, HERE, WAIT, WAIT},
		[OWNER_UNREPORTED] = {OPEN, OPEN, OPEN, OPEN, WAIT, WAIT},
	};
	int verdict = verdicts[owner][opener];

	return verdict == WAIT || (stores == -ENOTCONN && opener != OPENER_FORCED) ? stores
										   : verdict;
}

static bool was_last_owner(const struct cluster *cl, const struct copies *c, enum line_kind kind)
{
	char path[CONF_PATH_MAX + XBD_NAME_MAX + 16];
	struct line l = {.path = path, .volume = c->v->uuid};

	return !line_path(path, sizeof(path), cl->conf->run_dir, kind, c->v->name) &&
	       line_has_owned(&l, copies_epoch(c, 0));
}

/* OWNER_NONE: it is not known to be of this host. */
static enum last_owner find_local_owner(struct cluster *cl, const struct copies *c, bool is_live)
{
	bool program = was_last_owner(cl, c, LINE_PROGRAM);
	char path[ADMIN_PATH_MAX];
	int pid;

	if (!program && !was_last_owner(cl, c, LINE_EXPORT))
		return OWNER_NONE;
	pid = admin_path(path, sizeof(path), cl->conf->run_dir, "export", c->v->name)
		      ?: admin_pid(path);
	if (pid == -ENOENT || pid == -ECONNREFUSED)
		return OWNER_DEAD_HERE;
	if (pid == -EACCES) /* another user's socket */
		return is_live ? OWNER_PROGRAM_HERE : OWNER_NONE;
	return program ? OWNER_PROGRAM_HERE : OWNER_EXPORT_HERE;
}

/* While such an owner changes epochs, the stores cannot tell who is next. */
bool take_over_is_idle(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		       uint64_t since)
{
	struct meta_volume first = *v;

	first.nshards = 1;
	for (struct deadline d = {MAINTENANCE_MS};;) {
		struct xbd_record rec = {0};
		AUTO(holdings) h = {0};
		uint32_t promised = 0;
		int err = holdings_ask(&h, cl, nodes, &first, ASK_QUICK_MS);

		for (size_t i = 0; !err && i < h.n; i++) {
			promised = (uint32_t)max_u64(promised, h.all[i].promised);
			rec = rec_is_newer(&h.all[i].rec, &rec) ? h.all[i].rec : rec;
		}
		if (!rec.idle_epoch || rec.idle_epoch != rec.epoch || rec.idle_since > since)
			return false;
		if (promised == rec.epoch || cluster_wait(cl, &d))
			return promised == rec.epoch;
	}
}

/* Stores forget in a restart whether the volume was closed, so only those that heard it count. */
bool take_over_was_left_open(const struct copies *c)
{
	uint32_t epoch = copies_epoch(c, 0);
	bool was_heard = false;

	for (const struct copy *one = c->of[0]; one < c->of[0] + XBD_SLOTS; one++) {
		if (!one->held || one->promised != epoch)
			continue;
		if (one->closed)
			return false;
		was_heard |= !one->unheard;
	}
	return was_heard && epoch > 1;
}

static enum last_owner find_last_owner(struct cluster *cl, const struct copies *c, int stores)
{
	bool is_left_open = take_over_was_left_open(c) && !meta_is_hidden(c->v);
	enum last_owner local;

	if (stores == -ENOTCONN)
		return OWNER_UNREPORTED;
	if (!stores && !is_left_open)
		return OWNER_NONE;
	local = find_local_owner(cl, c, stores == -EBUSY);
	if (local || stores == -EBUSY)
		return local ?: OWNER_LIVE;
	if (stores && copies_may_have_idle_owner(c))
		return OWNER_UNHEARD;
	return is_left_open ? OWNER_SILENT : OWNER_FORGOTTEN;
}

int take_over_judge(struct cluster *cl, const struct nodes *nodes, const struct copies *c,
		    enum opener opener)
{
	enum last_owner owner;
	struct copies timed = *c;
	int stores, err;

	timed.patience_ms = opener < OPENER_MAINTENANCE ? TAKE_OVER_SILENCE_MS : COPIES_QUIET_MS;
	stores = copies_check_free(&timed, cl);
	if (stores != -EBUSY)
		stores = lost_check_damage(c, cl) ?: stores;
	owner = find_last_owner(cl, c, stores);
	err = GUARD(TAKE_OVER_POLICY, take_over_decide(opener, owner, stores));
	/* This takes another query, so only if it matters. */
	if ((err == -EHOSTDOWN || (err == -EBUSY && opener < OPENER_MAINTENANCE)) &&
	    take_over_is_idle(cl, nodes, c->v, UINT32_MAX))
		err = take_over_decide(opener, OWNER_WITHOUT_CLIENTS, stores);
	if (err == -EBUSY && opener < OPENER_MAINTENANCE)
		return cluster_fail(cl, err, "another host uses volume %s", c->v->name);
	if (err == -XBD_EINUSE)
		return cluster_fail(cl, err, "another process on this host uses volume %s",
				    c->v->name);
	if (err == -EHOSTDOWN)
		return cluster_fail(
			cl, err,
			"the owner of volume %s does not respond, and opening the volume would "
			"fence it: bring it back, or export the volume on another host",
			c->v->name);
	if (err && err != stores)
		return cluster_fail(cl, err,
				    "the nodes of volume %s have just started and need up to %u s "
				    "to detect whether an idle host has it open",
				    c->v->name, COPIES_REST_MS / 1000);
	return err;
}

int take_over_query_epoch(struct cluster *cl, const struct meta_volume *v, enum opener opener,
			  uint32_t *epoch)
{
	AUTO(nodes) nodes = {0};
	AUTO(copies) copies = {0};
	int err = nodes_load(cl, &nodes) ?: copies_ask(&copies, cl, &nodes, v);

	*epoch = err ? 0 : copies_epoch(&copies, 0);
	return err ?: take_over_judge(cl, &nodes, &copies, opener);
}

uint32_t take_over_find_unclosed(struct cluster *cl, const struct meta_volume *v)
{
	AUTO(nodes) nodes = {0};
	AUTO(copies) c = {0};
	unsigned closed = 0;
	int stores;

	if (nodes_load(cl, &nodes) || copies_ask(&c, cl, &nodes, v))
		return 0;
	for (unsigned k = 0; k < XBD_SLOTS; k++)
		closed += c.of[0][k].closed;
	if (closed > v->replicas / 2)
		return 0;
	c.patience_ms = TAKE_OVER_SILENCE_MS;
	stores = copies_check_free(&c, cl);
	if (stores && (stores != -EBUSY || find_last_owner(cl, &c, stores) != OWNER_DEAD_HERE))
		return 0;
	return copies_epoch(&c, 0);
}

int take_over_query(struct cluster *cl, const struct meta_volume *v, enum opener opener)
{
	return take_over_query_epoch(cl, v, opener, &(uint32_t){0});
}

int take_over_await_free(struct cluster *cl, const struct meta_volume *v)
{
	struct deadline d = {UINT32_MAX, 1000};
	int err;

	while ((err = take_over_query(cl, v, OPENER_WAITING)) == -EBUSY || err == -EAGAIN)
		if ((err = cluster_wait(cl, &d)))
			return err;
	return 0;
}

void take_over_request(struct cluster *cl, const struct nodes *nodes, const struct copies *c,
		       uint64_t flags)
{
	const struct xbd_send want = {.type = XBD_T_WANT,
				      .shard = c->v->shards->id,
				      .ver = XBD_VER(copies_epoch(c, 0), 0),
				      .commit = flags};
	struct wire_call calls[XBD_REPLICAS_MAX];
	unsigned n = 0;

	META_MEMBERS (c->v->shards, k)
		if (c->of[0][k].owned) {
			calls[n] = (struct wire_call){.send = want, .answer = XBD_T_WANTED};
			node_address(nodes_find(nodes, c->v->shards->member[k].node),
				     &calls[n++].addr);
		}
	ask_run(cl, calls, n, WANT_MS);
}

/* The requests wake an idle owner, so one that stays silent for a lease has failed. */
int take_over_if_unused(struct cluster *cl, const struct meta_volume *v)
{
	static const uint64_t requests[] = {XBD_WANT_VACATE, XBD_WANT_ABLE, XBD_WANT_UNUSED};
	struct deadline d = {3 * XBD_LEASE_MAX_MS, HANDOVER_POLL_MS};
	AUTO(nodes) nodes = {0};
	int64_t woken_ms = 0;
	int err = nodes_load(cl, &nodes);

	for (unsigned i = 0; !err; i++) {
		AUTO(copies) c = {0};
		int64_t asked_ms = clock_now_ms();

		err = copies_ask(&c, cl, &nodes, v);
		if (err || !copies_are_owned(&c))
			return err;
		if (i && asked_ms - woken_ms >= XBD_LEASE_MAX_MS / 2 &&
		    copies_quiet_ms(&c) >= XBD_LEASE_MAX_MS)
			return 0;
		if (!i)
			woken_ms = clock_now_ms();
		take_over_request(cl, &nodes, &c,
				  requests[i % (sizeof(requests) / sizeof(*requests))]);
		err = cluster_wait(cl, &d);
	}
	return err == -ETIMEDOUT ? cluster_fail(cl, -EBUSY, "another host uses volume %s", v->name)
				 : err;
}

static bool is_served_here(struct cluster *cl, const char *volume)
{
	struct daemon_status *status;
	bool serves = !export_query(cl, volume, &status) && status->serving;

	status_free(status);
	return serves;
}

/*
 * The request is repeated: an owner that has just lost the volume is no standby yet, and a standby
 * forgets the request when it reloads the metadata.
 */
int take_over_by_standby(struct cluster *cl, const char *volume, unsigned timeout_ms)
{
	struct deadline d = {timeout_ms, HANDOVER_POLL_MS}, absence = {STANDBY_ABSENT_MS, 20};
	const struct service_demand demand = {volume, clock_now_ms()};

	(void)service_demand(cl, &demand);
	deadline_note_progress(&d);
	while (!is_served_here(cl, volume)) {
		json_int_t left_ms = d.first_ms + timeout_ms - clock_now_ms();
		json_auto_t *req = json_pack("{s:s, s:I}", "cmd", "take", "ms", left_ms);
		json_auto_t *reply = NULL;
		int refusal, err = daemon_request(cl, "standby", volume, req, &reply);
		const struct failure first = cluster_save_failure(cl, err);

		if (!err)
			deadline_note_progress(&absence);
		else if ((refusal = service_demand(cl, &demand)) < 0)
			return refusal;
		else if (cluster_wait(cl, &absence))
			return cluster_fail(cl, err == -ENOENT ? -ERR_NOT_EXPORTED : err,
					    "no standby of volume %s responds on this host (%s): "
					    "run \"xbd export %s --standby\"",
					    volume, first.why, volume);
		if (cluster_wait(cl, &d))
			return cluster_fail(
				cl, -ETIMEDOUT,
				"volume %s was not handed over within %u s: see \"xbd status\" on "
				"this host, and the log of the export that owns the volume",
				volume, timeout_ms / 1000);
	}
	return 0;
}
