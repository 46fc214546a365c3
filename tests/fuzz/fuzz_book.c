/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Fuzzes the records of a book. The input is a row of: an area, a block in it, a length of two
 * bytes, and the block's content after its magic. An owner loads the book and runs each kind of
 * change. Whatever it has accepted and then written, the next owner must accept.
 */
#include <string.h>

#include "base/error.h"
#include "base/minmax.h"
#include "base/time.h"
#include "engine/book/bases.h"
#include "engine/book/changes.h"
#include "engine/book/fake_coordinator.h"
#include "engine/book/mirror.h"
#include "proto/stream.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define AREA_BLOCKS 8u
#define STEPS_MAX   100000u

static const struct area {
	uint32_t first, blocks, magic;
} areas[] = {
	{XBD_BOOK_KEYS, 1, XBD_BOOK_KEYS_MAGIC},
	{XBD_BOOK_HEAD, 1, XBD_BOOK_HEAD_MAGIC},
	{XBD_BOOK_RECEIVE, 1, XBD_BOOK_RECEIVE_MAGIC},
	{XBD_BOOK_MIRROR, 1, XBD_BOOK_MIRROR_MAGIC},
	{XBD_BOOK_MIRROR, 1, XBD_BOOK_MIRROR_JOINS},
	{XBD_BOOK_SNAPSHOTS, AREA_BLOCKS, XBD_BOOK_SNAPSHOT_MAGIC},
	{XBD_BOOK_BASES, AREA_BLOCKS, XBD_BOOK_BASE_MAGIC},
	{XBD_BOOK_PINS, AREA_BLOCKS, XBD_BOOK_PINS_MAGIC},
};
#define AREAS (sizeof(areas) / sizeof(areas[0]))

static struct co co;
static uint64_t now;

static int open_base(void *ctx, const struct xbd_book_base *base)
{
	return 0;
}

static void close_base(void *ctx)
{
}

static bool has_clients(void *ctx)
{
	return false;
}

static void settle(void)
{
	unsigned steps = 0;

	do {
		XBD_ASSERT(steps++ < STEPS_MAX);
		(void)ledger_tick(co.ledger, now);
	} while (fake_step(&co) || ledger_deadline(co.ledger) <= now);
}

static int load_book(bool maintenance)
{
	static const struct ledger_base_effects effects = {open_base, close_base, NULL,
							   has_clients};
	static const struct xbd_uuid volume = {{7}};

	ledger_free(co.ledger);
	co.ledger = ledger_new(&co, &volume);
	co.status = (struct co_base_status){0};
	ledger_use_bases(co.ledger, &(struct ledger_base_config){.effects = &effects,
								 .maintenance = maintenance});
	settle();
	return ledger_state(co.ledger);
}

/* The top bit of the area marks the block as lost. An owner fills each area from its start. */
static void write_book(const uint8_t *data, size_t size)
{
	for (const struct area *a = areas; a < areas + AREAS; a++) {
		memset(co.book[a->first], 0,
		       (a->blocks > 1 ? 2 * a->blocks : 1) * sizeof(co.book[0]));
		memset(&co.is_lost[a->first], 0, a->blocks);
	}
	for (size_t at = 0, len; at + 4 <= size; at += 4 + len) {
		const struct area *a = &areas[data[at] % AREAS];
		uint32_t no = a->first + data[at + 1] % a->blocks;

		len = min_u64(data[at + 2] | data[at + 3] << 8, size - at - 4);
		memcpy(co.book[no], &a->magic, sizeof(a->magic));
		memcpy(co.book[no] + sizeof(a->magic), data + at + 4,
		       min_u64(len, XBD_BLOCK_SIZE - sizeof(a->magic)));
		co.is_lost[no] = data[at] >> 7 && no != XBD_BOOK_KEYS;
	}
	co.has_book = 1;
	co.last_cut = 1000;
}

static void run(struct ledger_change *request, const struct ledger_kind *kind)
{
	static uint32_t id;

	id++;
	memcpy(&request->id, &id, sizeof(id));
	request->kind = kind;
	(void)ledger_submit(co.ledger, now, request);
	settle();
	now += 20 * NS_S; /* what still waits gives up */
	settle();
}
#define RUN(kind, type, ...) run(&(struct type){__VA_ARGS__}.change, &ledger_##kind##_kind)

static void change_book(void)
{
	RUN(hold, ledger_tag, .name = "a", .tag = "x");
	RUN(release, ledger_tag, .name = "b", .tag = "x");
	RUN(pin, ledger_pin, .clone = {{9}}, .snapshot = {{1}});
	RUN(create, ledger_create, .name = "new");
	RUN(mirror, ledger_mirror, .access = MIRROR_READ);
	RUN(label, ledger_label, .snapshot = {{2}}, .name = "c");
	RUN(rollback, ledger_rollback, .name = "a");
	RUN(flatten, ledger_flatten, .only_resumes = false);
	RUN(delete, ledger_delete, .snapshot = {{2}});
	RUN(unpin, ledger_pin, .clone = {{9}});
	run(&(struct ledger_keys){.keys = {XBD_BOOK_KEYS_MAGIC, 1, 2}}.change, &ledger_keys_kind);
	run(&(struct ledger_keys){0}.change, &ledger_prune_keys_kind);
	RUN(discard, ledger_discard, .has_clones = false);
	RUN(mirror, ledger_mirror, .access = MIRROR_ERASE);
	RUN(retire, ledger_flatten, .only_resumes = false);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	write_book(data, size);
	if (load_book(size & 1))
		return 0;
	change_book();
	XBD_ASSERT(load_book(false) != -XBD_EFORMAT);
	return 0;
}
