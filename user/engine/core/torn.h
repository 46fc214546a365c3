/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Notes of the writes that a store's recovery has dropped as torn. It cannot tell them from writes
 * that were damaged after their ACK, so owners must know of them.
 *
 * The size of a shard's state is fixed, so the notes occupy the spare word of each history entry.
 * Older versions move those words with the entries; the checksum then voids the notes.
 */
#ifndef XBD_CORE_TORN_H
#define XBD_CORE_TORN_H

#include <string.h>

#include "base/minmax.h"
#include "proto/wire.h"

#define TORN_EPOCHS 3u

/* Covers all torn writes of one epoch. */
struct torn_note {
	uint64_t version;     /* the lowest; 0 = unused */
	uint32_t first, last; /* blocks */
};

struct torn_notes {
	uint64_t sum;
	struct torn_note at[TORN_EPOCHS];
};

#define TORN_WORDS (sizeof(struct torn_notes) / 4)
_Static_assert(TORN_WORDS <= XBD_HISTORY_MAX - 2, "one word in each entry, and two for use.h");

static inline uint64_t torn_sum(const struct torn_notes *all)
{
	uint64_t sum = 0;

	for (const struct torn_note *t = all->at; t < all->at + TORN_EPOCHS; t++)
		sum = ((sum * 31 + t->version) * 31 + t->first) * 31 + t->last;
	return sum;
}

static inline struct torn_notes torn_load(const struct xbd_state *state)
{
	uint32_t word[TORN_WORDS];
	struct torn_notes all;

	for (unsigned i = 0; i < TORN_WORDS; i++)
		word[i] = state->hist[i].torn;
	memcpy(&all, word, sizeof(all));
	return all.sum == torn_sum(&all) ? all : (struct torn_notes){0};
}

static inline void torn_save(struct xbd_state *state, struct torn_notes all)
{
	uint32_t word[TORN_WORDS];

	all.sum = torn_sum(&all);
	memcpy(word, &all, sizeof(all));
	for (unsigned i = 0; i < TORN_WORDS; i++)
		state->hist[i].torn = word[i];
}

/* Its version is 0 if the epoch has none. */
static inline struct torn_note torn_find(const struct xbd_state *state, uint32_t epoch)
{
	struct torn_notes all = torn_load(state);

	for (unsigned i = 0; i < TORN_EPOCHS; i++)
		if (XBD_VER_EPOCH(all.at[i].version) == epoch)
			return all.at[i];
	return (struct torn_note){0};
}

/* Widens the note of its epoch, or replaces the oldest one. */
static inline void torn_add(struct xbd_state *state, struct torn_note note)
{
	struct torn_notes all = torn_load(state);
	struct torn_note *oldest = all.at;

	for (struct torn_note *t = all.at; t < all.at + TORN_EPOCHS; t++) {
		if (t->version && XBD_VER_EPOCH(t->version) == XBD_VER_EPOCH(note.version)) {
			note.version = min_u64(note.version, t->version);
			note.first = (uint32_t)min_u64(note.first, t->first);
			note.last = (uint32_t)max_u64(note.last, t->last);
			t->version = 0;
		}
		if (t->version < oldest->version)
			oldest = t;
	}
	if (note.version <= oldest->version)
		return;
	*oldest = note;
	torn_save(state, all);
}

static inline void torn_merge(struct xbd_state *into, const struct xbd_state *from)
{
	struct torn_notes all = torn_load(from);

	for (unsigned i = 0; i < TORN_EPOCHS; i++)
		if (all.at[i].version)
			torn_add(into, all.at[i]);
}

#endif
