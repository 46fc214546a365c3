/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by the files behind path_choice.h. */
#ifndef XBD_PATH_PRIVATE_H
#define XBD_PATH_PRIVATE_H

#include "engine/core/path_choice.h"

#define NEW_PORTS     3u
#define REBIND_NS     (100 * NS_MS) /* a socket that is unused that long may get a new port */
#define REPLY_NS      (400 * NS_MS) /* the longest round trip of a survey or trial */
#define SURVEY_NS     (10 * NS_S)
#define TRIAL_PROBES  128u
#define RACE_FIRST    20u /* calls of path_note_load() before the first race on a path */
#define LOSSY_PERCENT 3u  /* less is within the error of a trial */

static inline bool is_same(struct path a, struct path b)
{
	return a.socket == b.socket && a.address == b.address;
}

static inline void wake(const struct path_choice *c, uint64_t at)
{
	c->all->effects->wake(c->all->ctx, at);
}

/* Bytes per second while the volume has requests. */
static inline uint64_t path_get_rate(const struct path_choice *c)
{
	return c->load.bytes * NS_S / (c->load.rtt_ns + 1);
}

/* Does the volume offer more than the path takes? Only then can it cause loss. */
static inline bool path_is_saturated(const struct path_choice *c, uint64_t now)
{
	return c->load.limited_percent >= 50 && now - c->loaded_at < NS_S;
}

/* path_sockets.c */
uint8_t path_take_socket(struct path_choice *c, uint64_t now, uint32_t *taken);
uint64_t paths_close_unused(struct paths *all, uint64_t now);
void path_ask_who(struct path_choice *c, uint64_t now, struct path p);
struct path_lane path_make_lane(struct path_choice *c, struct path p);
void path_probe(struct path_choice *c, uint64_t now, const struct path_lane *lane);
void path_leave_socket(struct path_choice *c, uint64_t now);
void path_adopt(struct path_choice *c, uint64_t now, struct path p, enum path_state why);
bool path_is_held(const struct path_choice *c, uint64_t now, uint8_t address);
/* Keeps the ports of these lanes. Returns when to call it again. */
uint64_t path_keep_lanes(struct path_choice *c, uint64_t now, const struct path_lane *lane,
			 unsigned count);

/* path_trial.c */
bool path_is_spare(const struct path_choice *c, uint8_t a);
bool path_is_home(const struct path_choice *c, uint64_t now, struct path p);
void path_begin_trial(struct path_choice *c, uint64_t now, bool with_spares, uint8_t repeats);
uint64_t path_run_trial(struct path_choice *c, uint64_t now);
void path_take_trial_reply(struct path_choice *c, uint64_t now, const struct path_reply *r);

/* path_race.c */
uint64_t path_run_race(struct path_choice *c, uint64_t now);
void path_take_race_reply(struct path_choice *c, uint64_t now, const struct path_reply *r);

#endif
