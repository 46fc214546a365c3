/* SPDX-License-Identifier: BSD-2-Clause */
/* Drives the handover state machine: replaces coordinators, follows the metadata, and reports. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/time.h"
#include "health/diagnose.h"
#include "volume/private.h"

#define LOOK_UP_RETRY_NS (5 * NS_S)
#define FIRST_REPLIES_NS NS_S
#define WATCH_NS	 (30 * NS_S) /* then the caller reads the metadata again */

static void report_wait(struct volume *vol, bool well, const char *text)
{
	if (text != vol->standby.reported || (text && well != vol->standby.reported_well))
		vol->ops->waiting(vol->ctx, well, text);
	vol->standby.reported = text;
	vol->standby.reported_well = well;
}

static const char *describe_state(enum co_standby_state state, bool clients_wait)
{
	if (state == CO_STANDBY_ASKING)
		return "clients wait: a handover was requested; if the owner refuses, its log has "
		       "the reason";
	if (state != CO_STANDBY_WATCHING)
		return "the volume is free: opening it";
	if (clients_wait)
		return "clients wait until the owner stops, or for \"xbd volume handover\" on this "
		       "host, which is not a named standby";
	return "another host owns the volume: ready to take over";
}

static void report_state(struct volume *vol, enum co_standby_state state)
{
	struct volume_standby *s = &vol->standby;
	uint64_t now = volume_now(vol);

	s->waiters_ns = blk_waiters(&vol->blk).any ? s->waiters_ns ?: now : 0;
	if (state != CO_STANDBY_BLIND)
		report_wait(vol, !s->waiters_ns || now - s->waiters_ns < BLOCKED_MS * NS_MS,
			    describe_state(state, s->waiters_ns));
	else if (now - s->since_ns > FIRST_REPLIES_NS)
		report_wait(
			vol, false,
			"too few nodes reply or have working disks: this standby cannot take over");
}

static void stand_by(struct volume *vol)
{
	vol->standby.since_ns = volume_now(vol);
	vol->handover.cfg.rank = vol->cfg->standby_rank;
	vol->handover.cfg.may_ask = vol->cfg->standby_named;
	handover_stand_by(&vol->handover, vol->co, volume_now(vol));
	vol->has_input = true;
}

void volume_start(struct volume *vol)
{
	const struct volume_config *cfg = vol->cfg;

	if (vol->snapshot)
		return;
	vol->standby.digest = cfg->digest;
	vol->handover = (struct handover){
		.blk = &vol->blk, .is_pinned = vol->ops->is_pinned, .ctx = vol->ctx};
	vol->has_input = true;
	if (cfg->stands_by)
		stand_by(vol);
	else if (cfg->waits) /* without handovers: requests wait in the coordinator */
		co_stand_by(vol->co, volume_now(vol),
			    &(struct co_standby_config){.rank = cfg->standby_rank});
	else
		co_open(vol->co, volume_now(vol));
}

/* Commands find the owner by the name of its control socket. */
static void set_standby(struct volume *vol, bool stands_by)
{
	if (vol->config.stands_by == stands_by)
		return;
	vol->config.stands_by = stands_by;
	vol->summoned_until = 0;
	vol->admin_at = volume_now(vol);
}

/* A coordinator owns its volume only once. */
static int replace_coordinator(struct volume *vol, bool releases)
{
	int err;

	if (releases) {
		co_close(vol->co, volume_now(vol));
		net_flush(vol->net);
		volume_log_info(vol, "handed the volume over to a standby: standing by");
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

/* Starts over with the current members, size and standbys. -EAGAIN: the metadata is unavailable. */
static int reload_metadata(struct volume *vol)
{
	struct volume_config cfg;
	int err;

	if (vol->ops->look_up(vol->ctx, &cfg))
		return -EAGAIN;
	if (!uuid_equal(&cfg.uuid, &vol->cfg->uuid))
		return text_why(vol->why, sizeof(vol->why), -XBD_ENOTFOUND,
				"the volume was deleted, and another one has its name");
	cfg.stands_by = true;
	err = volume_reopen(vol, &cfg);
	if (!err)
		stand_by(vol);
	return err;
}

static int follow_metadata(struct volume *vol)
{
	struct volume_standby *s = &vol->standby;
	uint32_t digest = record_watch_digest(vol->records);
	int err;

	if (!digest || digest == s->digest || volume_now(vol) < s->look_up_at)
		return 0;
	err = reload_metadata(vol);
	if (err == -EAGAIN)
		s->look_up_at = volume_now(vol) + LOOK_UP_RETRY_NS;
	else
		s->digest = digest;
	return err == -EAGAIN ? 0 : err;
}

static int handle_outdated(struct volume *vol)
{
	bool stands_by = vol->handover.role == HANDOVER_STANDBY;
	int err = stands_by && !vol->standby.reloaded ? reload_metadata(vol) : -EAGAIN;

	vol->standby.reloaded = true;
	if (err != -EAGAIN)
		return err;
	return text_why(vol->why, sizeof(vol->why), stands_by ? -EIO : -XBD_ESTALE,
			VOLUME_WHY_OUTDATED);
}

static void begin_serving(struct volume *vol)
{
	unsigned fenced = vol->handover.fenced_clients;

	if (vol->cfg->stands_by)
		volume_log_info(vol, "this host owns the volume now");
	if (fenced)
		volume_log_warn(vol,
				"another host may have written to the volume since clients wrote "
				"here: all requests on their %u connection%s fail; restart them",
				fenced, fenced == 1 ? "" : "s");
	vol->standby.reloaded = false;
	vol->standby.waiters_ns = 0;
	set_standby(vol, false);
	report_wait(vol, true, NULL);
	if (!vol->handover.nepochs)
		vol->ops->acquired(vol->ctx);
}

int volume_run_standby(struct volume *vol)
{
	struct handover *h = &vol->handover;
	enum co_standby_state state = co_standby_state(vol->co);
	bool opening = h->role == HANDOVER_OPENING;
	enum handover_event event;

	vol->why[0] = 0;
	if (opening && volume_is_fenced(vol))
		return -XBD_EFENCED;
	if ((opening || h->role == HANDOVER_STANDBY) && !volume_is_fenced(vol) &&
	    volume_is_outdated(vol))
		return handle_outdated(vol);
	if (vol->cfg->maintenance)
		return 0;
	h->summoned = volume_now(vol) < vol->summoned_until;
	event = handover_step(h, vol->co, vol->cfg->nshards);
	if (event == HANDOVER_ABANDONED) {
		volume_log_warn(vol,
				"giving the volume up: this host reaches too few nodes, and a "
				"standby with clients reaches enough [%s]",
				FINDING_CODE(VOLUME_NO_QUORUM));
		if (opening)
			return -XBD_EFENCED;
		vol->has_input = true;
		event = handover_step(h, vol->co, vol->cfg->nshards);
	}
	if (event == HANDOVER_RELEASE || event == HANDOVER_LOST)
		return replace_coordinator(vol, event == HANDOVER_RELEASE);
	if (event == HANDOVER_ACQUIRED)
		begin_serving(vol);
	else if (event == HANDOVER_FAILED_PINNED)
		volume_log_warn(vol, "the volume is mapped on this host: all requests fail from "
				     "now on");
	else if (event != HANDOVER_NOTHING)
		volume_log_warn(
			vol, "refused a handover to a standby: %s",
			event == HANDOVER_REFUSED_PINNED
				? "the volume is mapped on this host; run \"xbd unmap\" first"
				: "its clients wrote before this host did, and would destroy "
				  "newer data");
	if (h->role != HANDOVER_STANDBY)
		return 0;
	report_state(vol, state);
	return state == CO_STANDBY_TAKING || state == CO_STANDBY_OFF ? 0 : follow_metadata(vol);
}

static void discard_log(void *ctx, bool warning, const struct log_subject *about, const char *text)
{
}

static void wake_loop(struct loop_timer *t)
{
}

static void watch_owner(struct volume *vol, uint32_t silence_ms)
{
	const struct co_standby_config cfg = {.silence_ms = silence_ms, .only_watches = true};
	enum co_standby_state state = CO_STANDBY_BLIND;
	struct loop_timer timer = {.fn = wake_loop};
	uint64_t since_ns = volume_now(vol);

	co_stand_by(vol->co, since_ns, &cfg);
	while (state != CO_STANDBY_TAKING &&
	       volume_now(vol) - since_ns <
		       (state == CO_STANDBY_BLIND ? FIRST_REPLIES_NS : WATCH_NS)) {
		loop_timer_set(vol->loop, &timer, volume_send(vol));
		if (loop_receive(vol->loop, !volume_has_work(vol)))
			break;
		volume_receive(vol);
		volume_step(vol);
		state = co_standby_state(vol->co);
	}
	loop_timer_cancel(vol->loop, &timer);
}

int volume_watch_owner(const struct volume_config *config, uint32_t silence_ms)
{
	static const struct volume_ops ops = {.log = discard_log};
	struct volume *vol = calloc(1, sizeof(*vol));
	struct volume_config cfg = *config;
	struct loop loop;
	int err = vol ? loop_init(&loop, 64, 16) : -ENOMEM;

	if (err) {
		free(vol);
		return err;
	}
	cfg.only_watches = true;
	err = volume_open(vol, &loop, &cfg, &ops, NULL);
	if (!err)
		watch_owner(vol, silence_ms);
	volume_stop(vol, false);
	volume_close(vol);
	loop_free(&loop);
	free(vol);
	return err;
}

/* {"cmd":"take"}: get the volume from its owner, whether clients wait or not. */
json_t *volume_handle_take(void *ctx, const json_t *req)
{
	struct volume *vol = ctx;

	if (vol->cfg->stands_by)
		vol->summoned_until = volume_now(vol) + VOLUME_SUMMON_MS * NS_MS;
	return json_pack("{s:b}", "stands_by", vol->cfg->stands_by);
}
