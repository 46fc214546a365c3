/* SPDX-License-Identifier: BSD-2-Clause */
/* Drives the handover state machine: replaces coordinators, and follows the metadata. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/guard.h"
#include "base/plural.h"
#include "base/time.h"
#include "engine/coordinator/use.h"
#include "engine/health/diagnose.h"
#include "volume/private.h"
#include "volume/standby_query.h"

#define LOOK_UP_RETRY_NS (5 * NS_S)
#define NAME_CHECK_NS	 (30 * NS_S)
#define VACATED_POLL_NS	 (200 * NS_MS)
#define ANNOUNCE_NS	 ((HANDOVER_QUIET_MS + 50) * NS_MS)

void volume_set_steady(struct volume *vol, bool is_steady)
{
	vol->config.is_steady = is_steady;
	vol->handover.terms.silence_ms = is_steady ? TAKE_OVER_SILENCE_MS : 0;
	vol->handover.may_vacate =
		opener_rules(vol->cfg->opener).may_vacate && !GUARD(WAITING_STAYS_OPEN, is_steady);
}

static void stand_by(struct volume *vol)
{
	const struct opener_rules rules = opener_rules(vol->cfg->opener);
	const struct handover_terms terms = {.rank = vol->cfg->standby_rank,
					     .silence_ms = vol->handover.terms.silence_ms,
					     .may_ask = rules.asks == ASKS_ALWAYS ||
							volume_names_host(vol->cfg)};

	vol->standby.since_ns = volume_now(vol);
	handover_stand_by(&vol->handover, vol->co, volume_now(vol), &terms);
	volume_wake(vol);
}

void volume_start(struct volume *vol)
{
	const struct volume_config *cfg = vol->cfg;
	enum opener_start start = opener_rules(cfg->opener).start;

	if (vol->snapshot)
		return;
	volume_set_steady(vol, cfg->is_steady);
	vol->standby.digest = cfg->digest;
	/* The last client may have left while no worker could report that. */
	vol->use.was_attached = GUARD(SERVICE_REPEATS_DONE, opener_is_on_demand(cfg->opener));
	volume_wake(vol);
	if (start == START_AS_STANDBY)
		stand_by(vol);
	else if (start == START_WHEN_FREE)
		co_stand_by(vol->co, volume_now(vol),
			    &(struct co_standby_config){.rank = cfg->standby_rank});
	else
		co_open(vol->co, volume_now(vol));
	if (start == START_AS_STANDBY && cfg->free_epoch)
		co_standby_take_if_free(vol->co, cfg->free_epoch);
}

/* Commands find the owner by the name of its control socket. */
static void set_standby(struct volume *vol, bool stands_by)
{
	if (vol->stands_by == stands_by)
		return;
	vol->stands_by = stands_by;
	vol->summoned_until = 0;
	if (vol->admin)
		vol->admin_at = volume_now(vol);
}

static void end_standby(struct volume *vol)
{
	vol->standby.reloaded = vol->standby.is_dropped = false;
	vol->standby.waiters_ns = 0;
	set_standby(vol, false);
	standby_report_wait(vol, true, NULL);
}

/* A coordinator owns its volume only once. */
static int replace_coordinator(struct volume *vol, bool releases)
{
	int err;

	if (releases) {
		co_use_end(vol->co, blk_count_clients(&vol->blk, 1));
		co_close(vol->co, volume_now(vol));
		net_flush(vol->net);
		volume_log_info(vol, "handed the volume over to a %s: standing by",
				vol->handover.away_until ? "command" : "standby");
	}
	co_leave(vol->co);
	volume_free_coordinator(vol);
	request_queue_free(&vol->queue);
	if (vol->grown_size > vol->config.size) /* its shards are those of that size already */
		volume_set_size(vol, vol->grown_size);
	vol->fenced = vol->up_to_date = false;
	memset(vol->silence, 0, sizeof(vol->silence));
	set_standby(vol, true);
	volume_set_places(vol);
	err = volume_make_coordinator(vol);
	if (!err)
		stand_by(vol);
	return err;
}

static int fail_replaced(struct volume *vol)
{
	return SET_WHY(vol->why, -XBD_ENOTFOUND,
		       "the volume was deleted, and another one has its name");
}

/* Starts over with the current members, size and standbys. */
static int reopen_with(struct volume *vol, struct standby_query *q)
{
	bool has_admin = vol->admin || vol->admin_at;
	struct volume_config cfg = q->config;
	int err;

	cfg.conf = vol->cfg->conf;
	cfg.opener = vol->cfg->opener;
	cfg.program = vol->cfg->program;
	cfg.read_only = vol->cfg->read_only;
	cfg.admin_optional = vol->cfg->admin_optional;
	/* Another standby on this host may have the socket's name, so that is retried. */
	cfg.no_admin = true;
	vol->standby.digest =
		q->digest ?: cfg.digest; /* the stores may have corrected the latter */
	vol->standby.is_dropped = false;
	err = volume_reopen(vol, &cfg);
	volume_plan_delete(vol->standby.plan);
	vol->standby.plan = q->plan;
	q->plan = NULL;
	vol->admin_at = has_admin ? volume_now(vol) : 0;
	if (!err)
		stand_by(vol);
	return err;
}

static bool is_querying(const struct volume *vol, enum standby_query_kind kind)
{
	return vol->standby.query && vol->standby.query->kind == kind;
}

/* Replaces a pending one. Clients are not served by a plan or a name that is in doubt. */
static bool start_query(struct volume *vol, enum standby_query_kind kind)
{
	struct volume_standby *s = &vol->standby;

	volume_drop_query(vol);
	s->query = standby_query_start(vol, kind);
	s->query_ns = volume_now(vol);
	handover_pause(
		&vol->handover, vol->co,
		s->query && (kind == QUERY_PLAN || GUARD(STANDBY_AWAITS_NAME, kind == QUERY_NAME)));
	return s->query;
}

static void postpone_reload(struct volume *vol, const char *why)
{
	volume_log_warn(vol, "cannot reload the changed metadata of the volume: %s", why);
	vol->standby.look_up_at = volume_now(vol) + LOOK_UP_RETRY_NS;
}

/* digest: of the change that it follows, or 0. */
static bool start_reload(struct volume *vol, uint32_t digest)
{
	if (!start_query(vol, QUERY_PLAN)) {
		postpone_reload(vol, "memory or descriptors are exhausted");
		return false;
	}
	vol->standby.query->digest = digest;
	return true;
}

static int finish_reload(struct volume *vol, struct standby_query *q)
{
	for (size_t i = 0; i < json_array_size(q->notes); i++)
		volume_log_warn(vol, "%s", json_string_value(json_array_get(q->notes, i)));
	if (!q->err)
		return q->is_replaced ? fail_replaced(vol) : reopen_with(vol, q);
	postpone_reload(vol, q->why);
	return 0;
}

/* Nodes that were down during the look-up may know that the name now belongs to another volume. */
static void check_name_again(struct volume *vol)
{
	if (vol->cfg->program || volume_now(vol) - vol->start_ns < FIRST_REPLIES_NS ||
	    !start_query(vol, QUERY_NAME))
		vol->standby.has_checked_name = true;
}

static int finish_name_check(struct volume *vol, const struct standby_query *q)
{
	vol->standby.has_checked_name = true;
	return q->err == -ERR_METADATA_OUTDATED ? SET_WHY(vol->why, q->err, "%s", q->why) : 0;
}

/* Its shards may have been retired since it has found the volume free. */
static bool is_opening_stuck(const struct volume *vol)
{
	return co_has_begun_opening(vol->co) &&
	       GUARD(OPENING_SEES_DELETION, !vol->standby.reported_well);
}

/* A missing record alone proves nothing, because the metadata may have been lost. */
static void check_not_deleted(struct volume *vol, bool is_blind)
{
	bool has_vacated =
		volume_now(vol) < vol->handover.away_until && !co_has_begun_opening(vol->co);
	struct volume_standby *s = &vol->standby;

	if (is_blind)
		volume_query_stores(vol);
	if ((!has_vacated && !(is_blind && s->is_dropped)) || volume_now(vol) < s->check_at ||
	    s->query)
		return;
	s->is_dropped = false;
	s->check_at = volume_now(vol) + LOOK_UP_RETRY_NS;
	(void)start_query(vol, has_vacated ? QUERY_RECORD : QUERY_EXISTENCE);
}

static int finish_deletion_check(struct volume *vol, const struct standby_query *q)
{
	vol->standby.check_at = volume_now(vol) + (q->err ? LOOK_UP_RETRY_NS : VACATED_POLL_NS);
	if (q->err != -XBD_ENOTFOUND)
		return q->is_replaced ? fail_replaced(vol) : 0;
	volume_log_info(vol, "the volume was deleted or renamed");
	return -EIDRM;
}

/* The coordinator may have been replaced meanwhile. Only the name concerns a host that owns it. */
static int finish_query(struct volume *vol)
{
	struct standby_query *q = vol->standby.query;
	int err;

	if (q->kind != QUERY_NAME && vol->handover.role != HANDOVER_STANDBY) {
		volume_drop_query(vol);
		return 0;
	}
	/* As if the metadata were unreachable: while this host holds the lease, no other serves. */
	if (vol->handover.role == HANDOVER_OPENING &&
	    GUARD(NAME_CHECK_ENDS, volume_now(vol) - vol->standby.query_ns >= NAME_CHECK_NS)) {
		vol->standby.has_checked_name = true;
		volume_drop_query(vol);
		return 0;
	}
	if (!loop_call_take(&q->call))
		return 0;
	vol->standby.query = NULL;
	handover_pause(&vol->handover, vol->co, false);
	if (q->kind == QUERY_PLAN)
		err = finish_reload(vol, q);
	else if (q->kind == QUERY_NAME)
		err = finish_name_check(vol, q);
	else
		err = finish_deletion_check(vol, q);
	loop_call_free(&q->call);
	volume_wake(vol);
	return err;
}

static void follow_metadata(struct volume *vol)
{
	struct volume_standby *s = &vol->standby;
	uint32_t digest = record_watch_digest(vol->records);
	/* After a rename, each new watch reports the namesake's record and then the volume's own.
	 */
	bool is_own = GUARD(OWN_RECORD_IS_CURRENT, digest == vol->cfg->digest);
	bool is_due = digest && digest != s->digest && !is_own && volume_now(vol) >= s->look_up_at;

	/* A new coordinator is silent at first, but the owner must learn of clients here. */
	s->announces =
		is_due && vol->handover.released && volume_now(vol) - s->since_ns < ANNOUNCE_NS;
	if (is_due && !s->announces && !s->query)
		(void)start_reload(vol, digest);
}

static int handle_outdated(struct volume *vol)
{
	bool stands_by = vol->handover.role == HANDOVER_STANDBY;
	struct volume_standby *s = &vol->standby;

	if (stands_by && is_querying(vol, QUERY_PLAN))
		return 0;
	if (stands_by && !s->reloaded) {
		s->reloaded = true;
		if (start_reload(vol, 0))
			return 0;
	}
	return text_why(vol->why, sizeof(vol->why), stands_by ? -EIO : -XBD_ESTALE,
			VOLUME_WHY_OUTDATED);
}

static void log_fenced_clients(struct volume *vol)
{
	unsigned fenced = vol->handover.verdict.fenced_clients;

	if (fenced)
		volume_log_warn(vol,
				"another host may have written to the volume since clients wrote "
				"here: all requests on their %u connection%s fail; restart them",
				fenced, PLURAL(fenced));
}

static void report_old_writers(struct volume *vol)
{
	log_fenced_clients(vol);
	if (!vol->cfg->program)
		vol->ops->overwritten(vol->ctx, &vol->handover.verdict);
}

static void begin_serving(struct volume *vol)
{
	if (vol->stands_by)
		volume_log_info(vol, "this host owns the volume now");
	log_fenced_clients(vol);
	end_standby(vol);
	volume_arm_resume(vol);
	if (!vol->cfg->program)
		vol->ops->acquired(vol->ctx, &vol->handover.verdict);
}

static int leave_volume(struct volume *vol, bool releases)
{
	bool resumes = volume_is_resuming(vol);
	int err = replace_coordinator(vol, releases);

	vol->resume.state = resumes ? RESUME_REOPENING : RESUME_OFF;
	if (err || !resumes)
		return err;
	volume_log_info(vol, "the volume was opened without clients meanwhile: reopening it");
	(void)start_reload(vol, 0); /* replicas may have moved */
	return 0;
}

static void log_refusal(struct volume *vol, enum handover_event event)
{
	const char *why = "its clients wrote before this host did, and would destroy newer data";

	if (event == HANDOVER_REFUSED_PINNED)
		why = "the volume is mapped on this host; run \"xbd unmap\" first";
	else if (event == HANDOVER_REFUSED_TAKEN)
		why = "this export has taken the volume over from its clients; stop the export "
		      "before it writes, and they continue";
	volume_log_warn(vol, "refused a handover to a standby: %s", why);
}

/* A program hands its volume over to nobody. */
static bool takes_part(const struct volume *vol)
{
	if (!vol->cfg->program)
		return vol->cfg->opener != OPEN_MAINTENANCE;
	return volume_is_resuming(vol) ||
	       (vol->handover.role == HANDOVER_OPENING && co_is_serving(vol->co) &&
		co_handover_state(vol->co) != CO_HANDOVER_STRANDED);
}

static enum handover_event step_handover(struct volume *vol)
{
	const struct handover_wishes wishes = {.summoned = volume_now(vol) < vol->summoned_until,
					       .wants_unused = volume_now(vol) <
							       vol->standby.wants_unused_until,
					       .only_watches = vol->standby.announces,
					       .only_resumes = vol->resume.may_reopen};

	return handover_step(&vol->handover, vol->co, &wishes);
}

static int run_standby(struct volume *vol)
{
	const struct handover *h = &vol->handover;
	bool opening = h->role == HANDOVER_OPENING;
	enum co_standby_state state;
	enum handover_event event;
	int err;

	vol->why[0] = 0;
	if (opening && volume_is_fenced(vol))
		return -XBD_EFENCED;
	if (!volume_run_resume(vol))
		return 0;
	err = vol->standby.query ? finish_query(vol) : 0;
	if (err)
		return err;
	state = co_standby_state(vol->co);
	if ((opening || h->role == HANDOVER_STANDBY) && !co_is_fenced(vol->co) &&
	    volume_is_outdated(vol))
		return handle_outdated(vol);
	if (!takes_part(vol))
		return 0;
	if (!vol->standby.has_checked_name && !is_querying(vol, QUERY_NAME) &&
	    !is_querying(vol, QUERY_PLAN) &&
	    (co_is_serving(vol->co) || (!opening && state != CO_STANDBY_BLIND)))
		check_name_again(vol);
	event = step_handover(vol);
	if (event == HANDOVER_ABANDONED) {
		volume_log_warn(vol,
				"giving the volume up: this host reaches too few nodes, and a "
				"standby with clients reaches enough [%s]",
				FINDING_CODE(VOLUME_NO_QUORUM));
		if (opening)
			return -XBD_EFENCED;
		if (vol->resume.state == RESUME_ARMED)
			vol->resume.state = RESUME_OFF; /* it is a standby from now on */
		volume_wake(vol);
		event = step_handover(vol);
	}
	if (event == HANDOVER_RELEASE || event == HANDOVER_LOST)
		return leave_volume(vol, event == HANDOVER_RELEASE);
	if (event == HANDOVER_ACQUIRED)
		begin_serving(vol);
	else if (event == HANDOVER_OVERWRITTEN)
		report_old_writers(vol);
	else if (event == HANDOVER_FAILED_PINNED && volume_is_resuming(vol))
		volume_stay_fenced(vol);
	else if (event == HANDOVER_FAILED_PINNED)
		volume_log_warn(vol, "the volume is mapped on this host: all requests fail from "
				     "now on");
	else if (event != HANDOVER_NOTHING)
		log_refusal(vol, event);
	if (h->role != HANDOVER_STANDBY)
		return 0;
	standby_report_state(vol, state);
	check_not_deleted(vol, state == CO_STANDBY_BLIND || is_opening_stuck(vol));
	if (!co_has_begun_opening(vol->co))
		follow_metadata(vol);
	return 0;
}

int volume_run_standby(struct volume *vol)
{
	int err = run_standby(vol);

	if (vol->leave_at && volume_now(vol) >= vol->leave_at)
		return SET_WHY(vol->why, -EMEDIUMTYPE,
			       "the volume is now the secondary of its mirror");
	if (err && vol->co && volume_is_resuming(vol)) {
		if (vol->why[0])
			volume_log_warn(vol, "%s", vol->why);
		volume_stay_fenced(vol);
		err = 0;
	}
	if (vol->stands_by && vol->handover.role == HANDOVER_SERVING) /* it stays fenced */
		end_standby(vol);
	return err;
}
