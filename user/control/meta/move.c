/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/meta/move.h"

#include <errno.h>
#include <string.h>

#include "engine/core/record.h"

int meta_find_slot(const struct meta_shard *s, const char *node)
{
	META_MEMBERS (s, i)
		if (!strcmp(s->member[i].node, node))
			return (int)i;
	return -ENOENT;
}

bool meta_move_slots(const struct meta_shard *s, const char *from, const char *to,
		     uint8_t *from_slot, uint8_t *to_slot)
{
	int out = meta_find_slot(s, from), in = meta_find_slot(s, to);

	if (out < 0 || in < 0 || !(s->leaving >> out & 1) || !(s->joining >> in & 1))
		return false;
	*from_slot = (uint8_t)out;
	*to_slot = (uint8_t)in;
	return true;
}

int meta_move_begin(struct meta_shard *s, const char *from, const struct meta_member *to,
		    uint8_t taken)
{
	int out = meta_find_slot(s, from);
	uint8_t a, b, slot = 0;

	if (out < 0)
		return -ENOENT;
	if (meta_move_slots(s, from, to->node, &a, &b))
		return 0;
	if (s->joining | s->leaving)
		return -EBUSY;
	if (meta_find_slot(s, to->node) >= 0)
		return -EEXIST;
	while (slot < XBD_REPLICAS_MAX && (s->member[slot].node[0] || (taken >> slot & 1)))
		slot++;
	if (slot == XBD_REPLICAS_MAX)
		return -ENOSPC;
	s->member[slot] = *to;
	s->joining = (uint8_t)(1u << slot);
	s->leaving = (uint8_t)(1u << out);
	return 0;
}

int meta_move_replace(struct meta_shard *s, const char *from, const struct meta_member *to)
{
	int slot = meta_find_slot(s, from);

	if (slot < 0)
		return slot;
	if (s->joining | s->leaving)
		return -EBUSY;
	if (meta_find_slot(s, to->node) >= 0)
		return -EEXIST;
	for (uint32_t i = 0; i < XBD_REPLICAS_MAX; i++)
		if (!s->member[i].node[0])
			return -ENOSPC;
	memcpy(s->member[slot].node, to->node, sizeof(to->node));
	/* back where it was: its store has dropped everything, so it is another one by now */
	if (!memcmp(&s->member[slot].store, &to->store, sizeof(to->store)))
		s->member[slot].store.b[0] ^= 0xff;
	return slot;
}

static struct xbd_uuid make_up_store(const struct meta_volume *v, uint32_t slot)
{
	return uuid_xor(&v->uuid, &(struct xbd_uuid){{0, (uint8_t)(slot + 1)}});
}

int meta_add_begin(struct meta_volume *v, uint32_t index, const char *node, uint8_t taken)
{
	struct meta_shard *s = &v->shards[index];

	if (meta_find_slot(s, node) >= 0)
		return -EEXIST;
	if (s->joining || meta_adding_slots(v, index))
		return -EBUSY;
	for (uint32_t slot = 0; slot < XBD_REPLICAS_MAX; slot++) {
		if (s->member[slot].node[0] || taken >> slot & 1)
			continue;
		memcpy(s->member[slot].node, node, strlen(node) + 1);
		s->member[slot].store = make_up_store(v, slot);
		return (int)slot;
	}
	return -ENOSPC;
}

uint8_t meta_adding_slots(const struct meta_volume *v, uint32_t index)
{
	uint8_t slots = 0;

	META_MEMBERS (&v->shards[index], i) {
		struct xbd_uuid made_up = make_up_store(v, i);

		slots |= (uint8_t)(uuid_equal(&v->shards[index].member[i].store, &made_up) << i);
	}
	return slots;
}

bool meta_move_end(struct meta_shard *s, const char *from, const char *to)
{
	uint8_t out, in;

	if (!meta_move_slots(s, from, to, &out, &in))
		return false;
	s->member[out] = (struct meta_member){.node = ""};
	s->joining &= (uint8_t)~(1u << in);
	s->leaving &= (uint8_t)~(1u << out);
	return true;
}

bool meta_move_cancel(struct meta_shard *s, uint8_t to)
{
	if (to >= XBD_REPLICAS_MAX || !(s->joining >> to & 1))
		return false;
	s->member[to] = (struct meta_member){.node = ""};
	s->joining = s->leaving = 0; /* one replica of a shard moves at a time */
	return true;
}

const char *meta_move_text(const struct meta_shard *s, uint32_t slot)
{
	if (s->joining >> slot & 1)
		return "joining";
	return s->leaving >> slot & 1 ? "leaving" : NULL;
}

enum witness_change meta_witness_change(const struct meta_volume *v, const struct xbd_uuid *store)
{
	if (!v->witness.node[0] || uuid_equal(&v->witness.store, store))
		return WITNESS_IS_SETTLED;
	return v->replicas == 3 ? WITNESS_IS_LEAVING : WITNESS_IS_JOINING;
}

void meta_witness_begin(struct meta_volume *v, const struct meta_member *to)
{
	v->witness = *to;
	v->witness.store = uuid_placeholder(&to->store);
}

void meta_witness_keep_mode(struct meta_volume *v)
{
	v->mode = XBD_MODE_IN_SYNC;
	v->min_copies = v->min_copies ?: 1;
}

void meta_witness_remove(struct meta_volume *v)
{
	v->witness = (struct meta_member){0};
	if (v->min_copies != 1)
		return;
	v->mode = XBD_MODE_MAJORITY;
	v->min_copies = 0;
}
