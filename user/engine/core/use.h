/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The last use of a volume: see "Closing" in proto/replication.md. It is one word, of the epoch of
 * the first shard, a phase and the user. A later statement has a higher word, so stores and readers
 * keep the maximum. 0 = none is known.
 */
#ifndef XBD_CORE_USE_H
#define XBD_CORE_USE_H

#include <string.h>

#include "base/crc32c.h"
#include "proto/wire.h"

/* FOREIGN: the owner is not the user, which has not closed it. */
enum use_phase { USE_FOREIGN, USE_OPEN, USE_LEFT, USE_CLOSED };

#define USE_USER_BITS	  38
#define USE_INSTANCE_BITS 14
/* In place of a user that has no clients any more. It is above every user, so it replaces it. */
#define USE_NOBODY ((1ull << USE_USER_BITS) - 1)

/* user: 0 = not known. */
static inline uint64_t use_make(uint32_t epoch, enum use_phase phase, uint64_t user)
{
	return XBD_VER(epoch, (uint64_t)phase << USE_USER_BITS | user);
}

static inline enum use_phase use_phase(uint64_t use)
{
	return (enum use_phase)(XBD_VER_SEQ(use) >> USE_USER_BITS);
}

static inline uint64_t use_user(uint64_t use)
{
	return use & ((1ull << USE_USER_BITS) - 1);
}

static inline uint32_t use_hash_host(const char *host)
{
	return crc32c(0, host, strlen(host)) >> 8 ?: 1;
}

/* Exports with one run directory succeed each other. A program runs beside them. */
static inline uint64_t use_make_user(const char *host, const char *run_dir, bool is_program)
{
	uint32_t instance = crc32c(0, run_dir, strlen(run_dir)) << 1 | is_program;

	return (uint64_t)use_hash_host(host) << USE_INSTANCE_BITS |
	       (instance & ((1u << USE_INSTANCE_BITS) - 1));
}

static inline bool use_is_of_host(uint64_t use, const char *host)
{
	return use_user(use) >> USE_INSTANCE_BITS == use_hash_host(host);
}

/* What a word proves of the last epoch in which clients could write. Epoch 1 is the creation. */
static inline uint64_t use_judge(uint64_t use, uint32_t last_used)
{
	if (last_used <= 1)
		return use_make(1, USE_CLOSED, 0);
	return XBD_VER_EPOCH(use) >= last_used ? use : 0;
}

/* It takes the two spare words of the history that engine/core/torn.h leaves. */
static inline uint64_t use_load(const struct xbd_state *state)
{
	return (uint64_t)state->hist[XBD_HISTORY_MAX - 1].torn << 32 |
	       state->hist[XBD_HISTORY_MAX - 2].torn;
}

static inline void use_save(struct xbd_state *state, uint64_t use)
{
	state->hist[XBD_HISTORY_MAX - 1].torn = (uint32_t)(use >> 32);
	state->hist[XBD_HISTORY_MAX - 2].torn = (uint32_t)use;
}

#endif
