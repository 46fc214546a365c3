/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Leases: while those of a majority run, no other host can own the volume. Every LEASE also carries
 * the replica's commit point: the version up to which it holds every write of this epoch.
 *
 *	lease.c    leases, and what is looked at whenever they are renewed
 *	defer.c    a volume with few requests renews them less often
 *	rest.c     a volume without requests does without
 *	batch.c    leases of many shards leave for a node together
 *	alive.c    which replicas answer
 *	silence.c  why one does not
 */
#ifndef XBD_CO_LEASE_H
#define XBD_CO_LEASE_H

#include "engine/coordinator/state/state.h"

/* A store has promised, and states how long its leases last. */
void co_lease_set_grant(struct co *co, struct co_replica *r, uint64_t grant_ms);
/* A request begins: renew leases that are too short to last until their regular renewal. */
void co_lease_refresh(struct co_shard *sh);
/* The shard serves from now on: renew leases. */
void co_lease_begin(struct co_shard *sh);
/* The shard is opened anew. */
void co_lease_end(struct co_shard *sh);
/* Renew the shard's leases if they are due, and check which replicas answer. True = the shard must
 * be opened anew. */
bool co_lease_tick(struct co_shard *sh);
/* Are those of all shards due? */
bool co_lease_is_due(struct co *co);
uint64_t co_lease_deadline(const struct co *co);

enum co_lease_answer {
	LEASE_RENEWED,
	LEASE_OF_RESTARTED_NODE, /* the node did not promise this epoch, or has restarted since */
	LEASE_OF_OTHER_STORE,	 /* another store than the one that promised this epoch */
};
enum co_lease_answer co_lease_receive(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m);
void co_lease_forget(struct co_replica *r);
/* Give all leases back, so that another host can open the volume at once. */
void co_lease_release(struct co_shard *sh);

#endif
