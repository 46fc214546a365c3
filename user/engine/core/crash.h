/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A disk that ignores flushes loses its last writes in a power cut, and its store cannot notice.
 * Owners and commands decide alike which absent stores may have the only copy of such a write. See
 * "Openings after a crash" in proto/replication.md.
 */
#ifndef XBD_CORE_CRASH_H
#define XBD_CORE_CRASH_H

#include "base/bits.h"
#include "engine/core/record.h"
#include "engine/core/rules.h"

/*
 * Notes about the epoch of a store's record. They are in `boot` of the last entry of `seen` that
 * has no name, which all releases store as it is, and ignore. Five members have no witness.
 */
#define CRASH_AWAY 0xffu /* slots that have given no promise, and so have acknowledged nothing */
#define CRASH_RELEASED 0x100u /* its owner has ended it, so this note follows all its writes */

static inline unsigned crash_find_entry(const struct xbd_seen *seen)
{
	for (unsigned i = XBD_PEERS_SEEN; i-- > 0;)
		if (!seen[i].uuid8)
			return i;
	return XBD_PEERS_SEEN;
}

static inline unsigned crash_get_notes(const struct xbd_seen *seen)
{
	const unsigned i = crash_find_entry(seen);

	return i < XBD_PEERS_SEEN ? (unsigned)seen[i].boot : 0;
}

static inline uint8_t crash_get_away(const struct xbd_seen *seen)
{
	return crash_get_notes(seen) & CRASH_AWAY;
}

static inline void crash_set_notes(struct xbd_seen *seen, unsigned notes)
{
	const unsigned i = crash_find_entry(seen);

	if (i < XBD_PEERS_SEEN)
		seen[i].boot = notes;
}

/* The start in which the store accepted its record; 0 = none. */
static inline uint32_t crash_find_accepting_start(const struct xbd_state *state)
{
	for (const struct xbd_seen *s = state->seen; s < state->seen + XBD_PEERS_SEEN; s++)
		if (s->uuid8 && !memcmp(&s->uuid8, &state->store, sizeof(s->uuid8)))
			return XBD_BOOT_COUNT(s->boot);
	return 0;
}

/* Sets of slots. */
struct crash_facts {
	uint8_t absent;	 /* no reply tells what they hold */
	uint8_t away;	 /* according to each store that replies and has the record */
	uint8_t crashed; /* since they were synced in the record's epoch */
};

/* The absent stores that, with crashed ones alone, may have completed a write under `rec`. */
static inline uint8_t crash_find_awaited(const struct xbd_record *rec, struct crash_facts f)
{
	const uint8_t absent = rec->d_mask & f.absent & (uint8_t)~(XBD_RULE(W8_AWAY) ? f.away : 0);
	const uint8_t crashed = rec->d_mask & f.crashed;

	return crashed && count_bits(crashed | absent) >= rec->w ? absent : 0;
}

#endif
