/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A coordinator that stands by: it watches the owner of the volume through the stores, and opens
 * the volume when that has closed it or is silent. And the other side: an owner that is asked to
 * hand the volume over. The rules are in proto/replication.md, "Standbys".
 *
 * A coordinator owns its volume once. A host that has handed it over closes the coordinator, and
 * stands by with a new one.
 */
#ifndef XBD_CO_STANDBY_API_H
#define XBD_CO_STANDBY_API_H

#include "engine/coordinator/coordinator.h"

struct co_standby_config {
	uint32_t rank;	      /* standbys with a lower one go first, unless clients wait here */
	bool may_ask;	      /* a living owner is asked to hand over when clients wait */
	uint32_t wrote_in;    /* clients of this host have written: its last epoch; else 0 */
	uint32_t released;    /* the epoch that this host has just handed over; else 0 */
	uint32_t hold_ms;     /* co_next_hold_ms() of the coordinator that did; else 0 */
	uint32_t silence_ms;  /* an owner counts as unresponsive after this time at the earliest */
	bool only_watches;    /* a free volume is reported as CO_STANDBY_TAKING, but not opened */
	bool follows_clients; /* gives and takes the volume as XBD_WANT_ABLE says */
	bool wants_unused;    /* requests the volume as XBD_WANT_UNUSED says */
	bool is_patient;      /* ... for weeks, so it polls an idle owner slowly all the same */
	bool only_readers;    /* despite wrote_in, no client that waits has written itself */
	bool is_summoned;     /* an administrator has requested the takeover */
	const uint32_t *epochs; /* by shard: the last in which this host served; borrowed */
	uint32_t nepochs;
};

/* In place of co_open. Requests may be submitted: they wait, and count as clients that wait. */
void co_stand_by(struct co *co, uint64_t now_ns, const struct co_standby_config *cfg);
/* The same again with other settings; also before co_open, for `epochs`. These must not change once
 * the volume is being opened. */
void co_standby_configure(struct co *co, const struct co_standby_config *cfg);
/*
 * Directly after co_stand_by, for a volume that was free in this epoch of its first shard. If
 * another host was faster, it gives way and goes on watching.
 */
void co_standby_take_if_free(struct co *co, uint32_t last_epoch);
bool co_has_begun_opening(const struct co *co);
/* Do clients wait whose requests the host holds back? */
void co_standby_set_wanted(struct co *co, bool wanted);
/* A store has data that is newer than `epochs`. Stores are queried only while wrote_in is set. */
bool co_standby_is_overwritten(const struct co *co);
/* Some of `epochs` were raised, so what the stores have reported of them is void. */
void co_standby_check_again(struct co *co);

/* X(NAME, word, text) */
#define CO_STANDBY_STATES(X)                                                                       \
	X(OFF, "", "not a standby")                                                                \
	X(BLIND, "blind", "too few nodes report the volume's owner")                               \
	X(WATCHING, "watching", "another host owns the volume")                                    \
	X(ASKING, "asking", "handover requested from the volume's owner")                          \
	X(TAKING, "taking", "the volume has no owner and is being opened")

enum co_standby_state {
#define X(name, word, text) CO_STANDBY_##name,
	CO_STANDBY_STATES(X)
#undef X
};
/* OFF from the moment when a majority has promised the first shard. */
enum co_standby_state co_standby_state(const struct co *co);
enum co_handover {
	CO_HANDOVER_NONE,
	CO_HANDOVER_ASKED,    /* take no new requests; when all have ended, co_close */
	CO_HANDOVER_STRANDED, /* unlike this host, the standby reaches all shards: co_abandon */
	CO_HANDOVER_REFUSED,  /* the clients of the host that asks would write over newer data */
};
/* Has a standby asked for the volume just now? A tick is due when that changes by itself. */
enum co_handover co_handover_state(const struct co *co);
/* A living owner has handed it over to clients that had not written, and they still have not. */
bool co_is_borrowed(const struct co *co);
/* A client that has written waits on another host, which requests the volume or is about to. */
bool co_is_recalled(const struct co *co, uint64_t now_ns);
/* It is borrowed, and its previous owner's writer may still run. Any write here would fence that.
 */
bool co_may_be_recalled(const struct co *co, uint64_t now_ns);
/* A standby without clients requests the volume, provided that nothing uses it here. */
bool co_is_wanted_if_unused(const struct co *co, uint64_t now_ns);
/* The same, and unlike this host it reaches all shards: co_abandon. */
bool co_is_stranded_and_wanted(const struct co *co, uint64_t now_ns);
/* A command needs the volume closed, with the same proviso. */
bool co_is_asked_to_vacate(const struct co *co, uint64_t now_ns);
/* How long this host keeps the volume when it gets it back after this handover. */
uint32_t co_next_hold_ms(const struct co *co);
/* After co_close: gives back the buffers that slow replicas still needed. Only co_free follows. */
void co_leave(struct co *co);

/* Gives the volume up at once. The coordinator is fenced, and its requests end accordingly. */
void co_abandon(struct co *co);

/* Of a shard that serves: no other owner has completed a write to it in a later epoch than this. */
uint32_t co_last_written(const struct co *co, uint32_t index);
/* When an earlier owner last wrote, by this host's clock. 0 = no store has reported a time. */
uint64_t co_foreign_write_at(const struct co *co);

#endif
