/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/lost.h"

#include "base/guard.h"
#include "engine/core/epochs.h"
#include "engine/core/record.h"

#define EPOCH_RANGE  4096u
#define EPOCH_RANGES 16u

int lost_parse(struct cluster *cl, const struct nodes *all, const char *list, struct nodes *lost)
{
	*lost = (struct nodes){calloc(all->n + 1, sizeof(*lost->node))};
	if (!lost->node)
		return cluster_fail_memory(cl);
	while (*list) {
		const struct meta_node *n = nodes_next(cl, all, "lost", &list);

		if (!n)
			return -XBD_ENOTFOUND;
		if (!nodes_find(lost, n->name))
			lost->node[lost->n++] = *n;
	}
	return 0;
}

uint8_t lost_find_slots(const struct nodes *lost, const struct meta_volume *v, uint32_t shard)
{
	uint8_t slots = 0;

	for (uint32_t k = 0; k < XBD_SLOTS; k++)
		if (nodes_find(lost, node_in(v, shard, k)))
			slots |= (uint8_t)(1u << k);
	return slots;
}

bool lost_leaves_data(const struct nodes *lost, const struct copies *copies)
{
	for (uint32_t i = 0; i < copies->v->nshards; i++) {
		unsigned held = 0;

		META_MEMBERS (&copies->v->shards[i], k)
			held |= (unsigned)(copies->of[i][k].here && copies->of[i][k].held) << k;
		if (!(held & ~(unsigned)lost_find_slots(lost, copies->v, i)))
			return false;
	}
	return true;
}

/* By a replica that responds. */
static bool may_be_held(const struct copies *c, uint32_t shard)
{
	for (const struct copy *copy = c->of[shard]; copy < c->of[shard] + XBD_REPLICAS_MAX; copy++)
		if (copy->held)
			return true;
	return false;
}

/* If no replica has the shard: the members whose store has another UUID by now. */
static uint8_t find_changed_stores(const struct copies *c, uint32_t shard)
{
	const struct meta_shard *s = &c->v->shards[shard];
	uint8_t slots = 0;

	META_MEMBERS (s, k)
		if (c->of[shard][k].here && !uuid_equal(&c->of[shard][k].name, &s->member[k].store))
			slots |= (uint8_t)(1u << k);
	return may_be_held(c, shard) ? 0 : slots & (uint8_t)~s->joining;
}

uint8_t lost_find_emptied(const struct copies *c, uint32_t shard)
{
	const struct meta_shard *s = &c->v->shards[shard];
	uint8_t slots = find_changed_stores(c, shard);

	/* The other shards cannot be read without the book. */
	if (!shard && (c->v->encrypted || meta_is_clone(c->v)))
		return 0;
	META_MEMBERS (s, k)
		if (!uuid_same_store(&c->of[shard][k].name, &s->member[k].store))
			slots &= (uint8_t)~(1u << k);
	for (uint32_t i = 0; slots && i < c->v->nshards; i++)
		if (may_be_held(c, i))
			return slots;
	return 0;
}

const struct meta_shard *lost_find_missing(const struct copies *c, const struct nodes *lost)
{
	for (uint32_t i = 0; i < c->v->nshards; i++) {
		bool is_missing = find_changed_stores(c, i) && !lost_find_emptied(c, i);

		META_MEMBERS (&c->v->shards[i], k)
			is_missing &=
				!lost || c->of[i][k].here || nodes_find(lost, node_in(c->v, i, k));
		if (is_missing)
			return &c->v->shards[i];
	}
	return NULL;
}

bool lost_name_unreachable(const struct copies *c, const struct meta_shard *s,
			   char names[LOST_NAMES_MAX])
{
	uint32_t shard = (uint32_t)(s - c->v->shards);
	size_t len = 0;

	META_MEMBERS (s, k)
		if (!c->of[shard][k].here && len < LOST_NAMES_MAX)
			len += (size_t)snprintf(names + len, LOST_NAMES_MAX - len, "%s%s",
						len ? ", " : "", node_in(c->v, shard, k));
	return len;
}

int lost_check_missing(const struct copies *c, struct cluster *cl, const struct nodes *lost)
{
	const struct meta_shard *s = lost_find_missing(c, lost);

	if (!s)
		return 0;
	return cluster_fail(cl, -ENODATA, "volume %s: %s", c->v->name,
			    FINDING_LINE(SHARD_MISSING, .n = NUMBER(s->id)));
}

bool lost_is_needed(const struct copies *c, uint32_t shard)
{
	return (c->record[shard].n && copies_are_damaged(c, shard)) || lost_find_emptied(c, shard);
}

bool lost_name_damaged(const struct copies *c, char names[LOST_NAMES_MAX])
{
	const char *listed[LOST_NAMES_MAX / 2];
	size_t len = 0, n = 0;

	FOR_ALL_SLOTS (c->v, i, k) {
		const char *node = node_in(c->v, i, k);
		size_t at = 0;

		if (!*node || !lost_is_needed(c, i) || copies_find_intact(c, i) >> k & 1 ||
		    (k == XBD_SLOT_WITNESS && c->of[i][k].held))
			continue;
		while (at < n && strcmp(listed[at], node))
			at++;
		if (at < n || len + strlen(node) + 2 > LOST_NAMES_MAX)
			continue;
		len += (size_t)snprintf(names + len, LOST_NAMES_MAX - len, "%s%s", n ? "," : "",
					node);
		listed[n++] = node;
	}
	return n;
}

int lost_check_damage(const struct copies *c, struct cluster *cl)
{
	char names[LOST_NAMES_MAX];

	if (!lost_name_damaged(c, names))
		return 0;
	return cluster_fail(cl, -ENOTCONN, "volume %s: %s", c->v->name,
			    FINDING_LINE(VOLUME_DAMAGED, .other = c->v->name, .reason = names));
}

uint64_t lost_next_generation(const struct copies *copies)
{
	uint64_t gen = copies->v->gen;

	for (uint32_t i = 0; i < copies->v->nshards; i++)
		if (copies->record[i].n && rec_gen_is_older(gen, copies->record[i].gen))
			gen = copies->record[i].gen;
	return gen + 1;
}

/*
 * The lost disks may have used epochs that no survivor saw, also after an earlier declaration.
 * Their versions must not be reused: so skip a range of epochs, and go to one that this generation
 * owns.
 */
uint32_t lost_choose_epoch(const struct copies *copies, uint32_t shard, uint8_t slots, uint64_t gen)
{
	const struct xbd_record *rec = &copies->record[shard];
	uint32_t range = copies_epoch(copies, shard) / EPOCH_RANGE + 2;
	uint32_t after;

	/* Above the range of a generation that these stores missed: its disks would fence us. */
	if (rec->n && rec_gen_is_older(rec->gen + 1, gen))
		range += 2 * EPOCH_RANGES;
	after = (range + (uint32_t)((gen - range) % EPOCH_RANGES)) * EPOCH_RANGE;
	if (slots && copies_are_damaged(copies, shard) && after < EPOCH_READ_ONLY)
		return after; /* its promises may be lost, and its blocks newer than they show */
	if (rec->n)	      /* a repeated --lost skips nothing */
		slots &= rec_slots(rec) | (unsigned)rec_has_witness(rec) << XBD_SLOT_WITNESS;
	for (unsigned k = 0; k < XBD_SLOTS; k++)
		if ((slots >> k & 1) && !copies->of[shard][k].held && after < EPOCH_READ_ONLY)
			return after;
	return 0;
}

bool lost_may_precede(uint32_t epoch)
{
	return epoch > 2 * EPOCH_RANGE;
}
