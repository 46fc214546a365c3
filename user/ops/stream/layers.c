/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/stream/layers.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/bitmap.h"
#include "base/guard.h"

int layers_init(struct layers *l)
{
	XBD_ASSERT(l->n);
	l->merged = l->at[l->n - 1];
	l->merged.from = l->at->from;
	memcpy(l->merged.from_name, l->at->from_name, sizeof(l->merged.from_name));
	if (l->nkeys)
		l->merged.keys = l->keys[l->nkeys - 1];
	l->is_known = calloc(BITMAP_WORDS(l->merged.size / XBD_BLOCK_SIZE), sizeof(*l->is_known));
	if (l->replaces)
		l->has_data =
			calloc(BITMAP_WORDS(l->merged.size / XBD_BLOCK_SIZE), sizeof(*l->has_data));
	return l->is_known && (l->has_data || !l->replaces) ? 0 : -ENOMEM;
}

void layers_free(struct layers *l)
{
	free(l->is_known);
	free(l->has_data);
	l->is_known = l->has_data = NULL;
}

static void mark_known(struct layers *l, uint64_t block, uint64_t end)
{
	if (!l->current) /* no older stream follows */
		return;
	while (block < end) {
		const bool is_word = !(block % 64) && end - block >= 64;

		l->is_known[block / 64] |= is_word ? UINT64_MAX : 1ull << block % 64;
		block += is_word ? 64 : 1;
	}
}

/* Zeroes only hide older data. */
bool layers_take(struct layers *l, struct stream_run *rest, struct stream_run *out)
{
	const uint64_t begin = rest->offset / XBD_BLOCK_SIZE;
	const uint64_t end = begin + rest->len / XBD_BLOCK_SIZE;
	uint64_t first = begin, last;

	XBD_ASSERT(rest->offset + rest->len <= l->merged.size);
	if (rest->type != XBD_STREAM_DATA) {
		mark_known(l, begin, end);
		return false;
	}
	while (first < end && GUARD(LAYERS_NEWEST_WINS, bitmap_test(l->is_known, first)))
		first++;
	if (first == end)
		return false;
	for (last = first + 1; last < end && !bitmap_test(l->is_known, last);)
		last++;
	mark_known(l, first, last);
	for (uint64_t block = first; l->has_data && block < last; block++)
		bitmap_set(l->has_data, block);
	*out = (struct stream_run){XBD_STREAM_DATA, first * XBD_BLOCK_SIZE,
				   (last - first) * XBD_BLOCK_SIZE,
				   rest->data + (first - begin) * XBD_BLOCK_SIZE};
	*rest = (struct stream_run){XBD_STREAM_DATA, last * XBD_BLOCK_SIZE,
				    (end - last) * XBD_BLOCK_SIZE, out->data + out->len};
	return true;
}

static uint64_t skip_blocks(const struct layers *l, uint64_t block, bool has_data)
{
	const uint64_t end = l->merged.size / XBD_BLOCK_SIZE;

	while (block < end && bitmap_test(l->has_data, block) == has_data)
		block = l->has_data[block / 64] == (has_data ? UINT64_MAX : 0) ? (block | 63) + 1
									       : block + 1;
	return block;
}

bool layers_next_gap(const struct layers *l, uint64_t size, struct stream_run *run)
{
	const uint64_t first =
		skip_blocks(l, (run->offset + run->len) / XBD_BLOCK_SIZE, true) * XBD_BLOCK_SIZE;
	const uint64_t end = skip_blocks(l, first / XBD_BLOCK_SIZE, false) * XBD_BLOCK_SIZE;

	XBD_ASSERT(l->replaces && size >= l->merged.size && first <= size);
	*run = (struct stream_run){XBD_STREAM_ZERO, first,
				   (end < l->merged.size ? end : size) - first};
	return run->len;
}
