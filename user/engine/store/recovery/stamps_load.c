/* SPDX-License-Identifier: BSD-2-Clause */
/* Reads zone V (ondisk/stamps.h). */
#include <string.h>

#include "engine/store/internal.h"

static void read_more(struct store *st);

static bool is_copy(const struct store *st, const struct stamp_page *p, uint32_t number)
{
	return page_is_valid(st->super, p, STAMPS_MAGIC) && p->number == number;
}

/* The tables are read instead. */
static void discard_stamps(struct store *st)
{
	memset(st->stamps.pages, 0, (size_t)st->stamps.used * FMT_PAGE);
	st->stamps.used = 0;
	st->super->stamps.boot = 0;
}

static void take_page(struct store *st, const struct stamp_page *a, const struct stamp_page *b)
{
	uint32_t number = st->stamps.used++;
	struct store_finding f = {.kind = FINDING_STAMPS_COPY, .at = number};
	bool ok_a = is_copy(st, a, number), ok_b = is_copy(st, b, number);

	if (ok_a || ok_b)
		st->stamps.pages[number] = ok_a && (!ok_b || a->seq >= b->seq) ? *a : *b;
	if (!ok_a || !ok_b || stamps_counted_seq(st, a) != stamps_counted_seq(st, b))
		st_add_finding(st, &f);
	bitmap_assign(st->stamps.dirty, number, !ok_a || !ok_b || a->seq != b->seq);
	bitmap_assign(st->stamps.second_first, number, ok_a && (!ok_b || a->seq > b->seq));
}

static void check_sum(struct store *st)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < st->stamps.used; i++)
		sum += stamps_counted_seq(st, &st->stamps.pages[i]);
	if (sum == st->super->stamps.sum || !STORE_RULE(V4_SUM))
		return;
	/* A disk that has lost both copies of this page may have dropped writes of any page. */
	st_add_finding(st, &(struct store_finding){.kind = FINDING_STAMPS_STALE});
	doubt_all(st);
	discard_stamps(st);
}

static void handle_alarm(struct store *st)
{
	const struct stamp_page *p = (const struct stamp_page *)st->scratch[0];

	if (st->recover->is_offline) {
		st_fail_call(st, -EIO, "recovery: the disk cannot be read");
		return;
	}
	if (is_copy(st, p, STAMPS_ALARM) && p->seq > st->super->stamps.seq) {
		gap_note_loss(st, st->super->ckpt_lsn + 1);
		doubt_all(st);
	}
	check_sum(st);
	st->recover->stamps_loaded(st);
}

static void handle_second_copies(struct store *st)
{
	for (uint64_t i = 0; i < st->recover->read.len / FMT_PAGE; i++)
		take_page(st, (const struct stamp_page *)st->scratch[0] + i,
			  (const struct stamp_page *)st->scratch[1] + i);
	read_more(st);
}

static void handle_first_copies(struct store *st)
{
	recover_read(st, stamps_offset(st, st->stamps.used, 1), st->recover->read.len,
		     st->scratch[1], handle_second_copies);
}

static void read_more(struct store *st)
{
	uint64_t pages =
		min_u64(st->super->stamps.pages - st->stamps.used, SCRATCH_BYTES / FMT_PAGE);

	if (pages)
		recover_read(st, stamps_offset(st, st->stamps.used, 0), pages * FMT_PAGE,
			     st->scratch[0], handle_first_copies);
	else
		recover_read(st, layout_alarm_at(st->super), FMT_PAGE, st->scratch[0],
			     handle_alarm);
}

void stamps_check_name(struct fmt_super *sb)
{
	if (sb->stamps.boot != sb->boot || !layout_has_stamps(sb) ||
	    sb->stamps.pages > layout_count_stamp_pages(sb) || sb->stamps.levels > FMT_LOOSE_LEVELS)
		sb->stamps = (struct fmt_stamps){0};
}

void stamps_load(struct store *st, void (*next)(struct store *st))
{
	st->recover->stamps_loaded = next;
	if (st_has_stamps(st))
		read_more(st);
	else
		next(st);
}
