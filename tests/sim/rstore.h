/* SPDX-License-Identifier: BSD-2-Clause */
/* The real store on a fake disk, behind the shim; keeps a shadow of it in struct mdisk. */
#ifndef SIM_RSTORE_H
#define SIM_RSTORE_H

#include "mstore.h"

/* The argument of EV_DISK. */
enum rstore_event {
	RSTORE_COMPLETE, /* a disk operation */
	RSTORE_OPEN,
	RSTORE_REFUSED, /* the store did not open */
	RSTORE_CHECK,	/* restart, and check all tables */
	RSTORE_RESTART,
};

void rstore_boot(struct store *st, void (*ready)(struct host *h));
/* What is on the disk of a running store now, on another one. */
struct mdisk *rstore_copy(const struct store *st);
/* Power is lost: the disk keeps what was flushed and any part of the rest. */
void rstore_crash(struct store *st);
void rstore_submit(struct store *st, struct store_op *op);
void rstore_kick(struct store *st);
bool rstore_find_bad_block(struct store *st, uint32_t shard, uint32_t *block, uint64_t *ver);
uint64_t rstore_free_space(const struct store *st);
const struct xbd_state *rstore_state(const struct store *st, uint32_t shard);
void real_store_submit(struct rstore *st, struct store_op *op);
size_t real_store_list_cuts(const struct rstore *st, uint32_t shard, uint64_t from,
			    struct xbd_cut *out, size_t max);
bool real_store_holds_above(const struct rstore *st, uint32_t shard, uint64_t ver);
bool real_store_has_damaged_history(const struct rstore *st, uint32_t shard);
bool real_store_take_finding(struct rstore *st, struct store_finding *out);
const char *real_store_error_text(const struct rstore *st);
void real_store_info(const struct rstore *st, struct store_info *out);
uint64_t rstore_count_slots(const struct store *st);
/* rhistory.c: the shadow learns the cuts of a shard; the views of those that have become whole
 * are compared. */
void rstore_learn_cuts(struct store *st, unsigned shard);
/* Compares all views of all running real stores. */
void rstore_check_views(struct sim *s);
/* The event loop turns now and then though nothing happens. */
void rstore_idle(struct sim *s);
/* The node crashes after the delay, and starts again at once. */
void rstore_restart(struct host *h, uint64_t delay);
/* EV_DISK */
void rstore_event(struct sim *s, const struct event *ev);
/* The content of a block on the disk is damaged. False: it is not there. */
bool rstore_rot(struct mdisk *d, unsigned shard, uint32_t block);
bool rstore_rot_version(struct mdisk *d, unsigned shard, uint32_t block,
			const struct xbd_list_entry *e);
/* Metadata is damaged: shards may come up under new names, or the store not at all. */
void rstore_damage(struct mdisk *d);
/* The store has opened with this UUID: the shadow forgets the shards that lost their names. */
void rstore_note_losses(struct store *st, const struct xbd_uuid *uuid);
void rstore_trace_findings(struct store *st);
/* Like xbdd, reopens a store that damage has taken out of service. */
void rstore_reopen_if_failed(struct host *h);
/* The store did not open. Fails the seed unless a fault explains that. */
void rstore_note_refusal(struct store *st, int err);
/* Which blocks has it hit? The shadow learns it. */
void rstore_find_rot(struct mdisk *d);
/* End of a seed. */
void rstore_cleanup(struct sim *s);
/* No disk error has taken the store out of service. */
bool rstore_works(const struct store *st);

#endif
