/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * An export whose volume moves between hosts. Its clients stay connected all the time; their
 * requests are held while another host has the volume.
 *
 *	STANDS_BY -> SERVES	the coordinator has taken the volume
 *	SERVES    -> LEAVES	a standby asks for it, or has fenced this host
 *	LEAVES    -> STANDS_BY	the coordinator has no request any more
 *	LEAVES    -> SERVES	nobody asks any more
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "export/private.h"
#include "io/log.h"
#include "io/service.h"

#define MAPPED_NS     250000000u
#define LOOK_AGAIN_NS 5000000000ull

/* For `xbd status` and the service manager. */
static void tell_state(struct export *x, bool well, const char *text)
{
	char status[256];

	if (text == x->standby.told)
		return;
	x->standby.told = text;
	x->args->tell(x->args->ctx, well, text);
	snprintf(status, sizeof(status), "STATUS=%s", text ? text : "");
	service_tell(status);
}

static void describe_state(struct export *x, bool waits)
{
	switch (co_standby_state(x->vol.co)) {
	case CO_STANDBY_BLIND:
		/* The first answers are still on their way. */
		if (daemon_now(&x->daemon) - x->standby.since_ns > 1000000000)
			tell_state(x, false, "too few nodes answer: no standby can take over");
		break;
	case CO_STANDBY_ASKING:
		tell_state(x, true,
			   "clients wait: the host that has the volume is asked for it; its log "
			   "says why if it refuses");
		break;
	case CO_STANDBY_WATCHING:
		if (waits)
			tell_state(x, true,
				   "clients wait until the host that has the volume ends, or for "
				   "\"xbd volume handover\" here: this host is no named standby");
		else
			tell_state(x, true, "another host has the volume: ready to take over");
		break;
	case CO_STANDBY_TAKING:
	case CO_STANDBY_OFF:
		tell_state(x, true, "the volume is free: it is being opened");
	}
}

static struct co_standby_config make_config(const struct export *x, bool writer_waits)
{
	const struct export_standby *s = &x->standby;
	const struct volume_config *cfg = x->vol.cfg;
	bool summoned = volume_is_summoned(&x->vol);

	return (struct co_standby_config){
		.rank = cfg->standby_rank,
		.may_ask = cfg->standby_named || s->nepochs || summoned,
		.wrote_in = writer_waits && !summoned && s->nepochs ? s->epoch[0] : 0,
		.released = s->released,
		.hold_ms = s->hold_ms,
	};
}

void export_stand_by(struct export *x)
{
	struct co_standby_config cfg = make_config(x, false);

	x->standby.role = EXPORT_STANDS_BY;
	x->standby.since_ns = daemon_now(&x->daemon);
	x->vol.returns = true;
	nbd_server_hold(x->nbd);
	nbd_server_hold_when_fenced(x->nbd, true);
	volume_stand_by(&x->vol, &cfg);
}

/* Members, size and standbys are as the records and the stores say now. False: nothing is done. */
static bool look_up_again(struct export *x)
{
	struct volume_config cfg;
	int err;

	if (x->args->look_up(x->args->ctx, &cfg))
		return false;
	if (!uuid_equal(&cfg.uuid, &x->args->volume.uuid)) {
		export_fail(x, -XBD_ENOTFOUND,
			    "the volume was deleted, and another one has its name");
		return true;
	}
	volume_stop(&x->vol, true);
	volume_close(&x->vol);
	memset(&x->vol, 0, sizeof(x->vol));
	cfg.stands_by = true;
	err = export_open_client(x, &cfg);
	if (err) {
		export_fail(x, err, x->vol.why);
		return true;
	}
	nbd_server_resize(x->nbd, cfg.size);
	export_stand_by(x);
	return true;
}

static void follow_record(struct export *x)
{
	struct export_standby *s = &x->standby;
	uint32_t digest = volume_record_digest(&x->vol);

	if (!digest || digest == s->digest || daemon_now(&x->daemon) < s->look_at_ns)
		return;
	if (look_up_again(x))
		s->digest = digest;
	else
		s->look_at_ns = daemon_now(&x->daemon) + LOOK_AGAIN_NS;
}

static bool has_another_host_written(const struct export *x)
{
	const struct export_standby *s = &x->standby;

	for (uint32_t i = 0; i < x->vol.cfg->nshards; i++)
		if (i >= s->nepochs || co_last_written(x->vol.co, i) > s->epoch[i])
			return true;
	return false;
}

static void begin_to_serve(struct export *x)
{
	struct export_standby *s = &x->standby;
	unsigned fenced = has_another_host_written(x) ? nbd_server_fence_writers(x->nbd) : 0;

	log_info("this host has the volume now");
	if (fenced)
		log_warn("another host may have written to the volume since clients wrote here: "
			 "every request of their %u connection%s fails; start these clients again",
			 fenced, fenced == 1 ? "" : "s");
	s->role = EXPORT_SERVES;
	s->looked_again = false;
	nbd_server_resume(x->nbd);
	volume_end_standby(&x->vol);
	tell_state(x, true, NULL);
	if (!s->nepochs)
		export_resume_device(x);
}

/* With a new coordinator. */
static void stand_by_again(struct export *x, bool hands_over)
{
	int err = volume_leave(&x->vol, hands_over);

	if (err)
		export_fail(x, err, x->vol.why);
	else
		export_stand_by(x);
}

static void run_standby(struct export *x)
{
	struct export_standby *s = &x->standby;
	struct nbd_holding h = nbd_server_holding(x->nbd);
	struct co_standby_config cfg = make_config(x, h.writer_waits);
	enum co_standby_state state = co_standby_state(x->vol.co);

	if (co_is_fenced(x->vol.co)) {
		stand_by_again(x, false);
	} else if (volume_is_outdated(&x->vol)) {
		if (s->looked_again || !look_up_again(x))
			export_fail(x, -EIO, VOLUME_WHY_OUTDATED);
		s->looked_again = true;
	} else if (co_is_serving(x->vol.co)) {
		begin_to_serve(x);
	} else {
		co_standby_configure(x->vol.co, &cfg);
		co_standby_set_wanted(x->vol.co, h.held || volume_is_summoned(&x->vol));
		describe_state(x, h.held);
		if (state != CO_STANDBY_TAKING && state != CO_STANDBY_OFF)
			follow_record(x);
	}
}

/* What a block device has cached would be old when the volume comes back. */
static bool is_mapped(const struct export *x)
{
	struct nbd_device d;

	return nbd_device_list(NBD_DEVICES, x->args->volume.volume, &d, 1);
}

static void consider_handover(struct export *x, enum co_handover asked)
{
	struct export_standby *s = &x->standby;
	bool still_mapped = daemon_now(&x->daemon) < s->mapped_until_ns;
	const char *why = NULL;

	if (asked == CO_HANDOVER_REFUSED)
		why = "its clients wrote before this host did, and would destroy newer data";
	else if (asked == CO_HANDOVER_ASKED && (still_mapped || is_mapped(x)))
		why = "it is a block device here: call xbd unmap first";
	if (why && s->last_asked != asked)
		log_warn("a standby asks for the volume, and does not get it: %s", why);
	s->last_asked = asked;
	if (why && asked == CO_HANDOVER_ASKED && !still_mapped)
		s->mapped_until_ns = daemon_now(&x->daemon) + MAPPED_NS;
	if (why || asked == CO_HANDOVER_NONE)
		return;
	nbd_server_hold(x->nbd);
	s->role = EXPORT_LEAVES;
}

static void run_owner(struct export *x)
{
	struct export_standby *s = &x->standby;

	if (!co_is_fenced(x->vol.co)) {
		consider_handover(x, co_handover_state(x->vol.co));
	} else if (x->vol.returns && !is_mapped(x)) {
		nbd_server_hold(x->nbd);
		s->role = EXPORT_LEAVES;
	} else if (x->vol.returns) {
		log_warn("the volume is a block device here: every request fails from now on");
		x->vol.returns = false;
		nbd_server_hold_when_fenced(x->nbd, false);
		nbd_server_resume(x->nbd);
	}
}

/* Without memory for them, clients that have written count as old ones. */
static void remember_epochs(struct export *x)
{
	struct export_standby *s = &x->standby;
	struct co_shard_status st;

	free(s->epoch);
	s->epoch = calloc(x->vol.cfg->nshards, sizeof(*s->epoch));
	for (s->nepochs = 0; s->epoch && co_shard_status(x->vol.co, s->nepochs, &st);)
		s->epoch[s->nepochs++] = st.served_epoch;
}

static void run_leaver(struct export *x)
{
	struct export_standby *s = &x->standby;
	bool fenced = co_is_fenced(x->vol.co);

	if (fenced ? !x->vol.returns : co_handover_state(x->vol.co) != CO_HANDOVER_ASKED) {
		nbd_server_resume(x->nbd);
		s->role = EXPORT_SERVES;
		return;
	}
	if (nbd_server_holding(x->nbd).at_backend)
		return;
	remember_epochs(x);
	nbd_server_note_writers(x->nbd);
	s->released = !fenced && s->nepochs ? s->epoch[0] : 0;
	s->hold_ms = fenced ? 0 : co_next_hold_ms(x->vol.co);
	stand_by_again(x, !fenced);
	if (!fenced)
		log_info("the volume is handed over to a standby that asked for it: standing by");
}

void export_run_standby(struct export *x)
{
	struct export_standby *s = &x->standby;

	if (s->role == EXPORT_SERVES)
		run_owner(x);
	if (s->role == EXPORT_LEAVES)
		run_leaver(x);
	else if (s->role == EXPORT_STANDS_BY)
		run_standby(x);
}
