/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A remote NBD client may reconnect at any time and to any host, so the volume itself knows its
 * machine. One change of the table is awaited at a time, while the block layer holds the request.
 */
#include "volume/writers.h"

#include <string.h>

#include "base/error.h"
#include "base/guard.h"
#include "engine/book/bases.h"
#include "engine/book/writers.h"
#include "volume/private.h"

static struct writers_news make_news(enum writers_event event, const struct blk_machine *machine,
				     uint32_t epoch)
{
	struct writers_news news = {.event = event, .epoch = epoch};

	memcpy(news.address, machine->address, sizeof(news.address));
	return news;
}

static struct writers_news describe_departure(const struct blk_machine *machine,
					      struct blk_departure d)
{
	static const enum writers_event events[] = {[BLK_FINISHED] = WRITERS_FINISHED,
						    [BLK_HAS_READ] = WRITERS_HAS_READ,
						    [BLK_GAVE_UP] = WRITERS_GAVE_UP};

	return make_news(events[d.kind], machine, d.epoch);
}

static struct ledger_writers name_last_change(const struct volume *vol)
{
	struct ledger_writers c = {.change.kind = &ledger_writers_kind};

	memcpy(&c.change.id, &vol->writers.changes, sizeof(vol->writers.changes));
	return c;
}

/* 0 also if there is none. */
static int find_last_result(const struct volume *vol)
{
	const struct ledger_writers last = name_last_change(vol);
	const struct ledger_change *c = ledger_find_change(vol->ledger, &last.change);

	return c ? c->res : 0;
}

static void submit_news(struct volume *vol, const struct writers_news *news)
{
	struct ledger_writers c;

	vol->writers.changes++;
	c = name_last_change(vol);
	c.news = *news;
	(void)ledger_submit(vol->ledger, volume_now(vol), &c.change);
	volume_wake(vol);
}

static bool is_news(const struct volume *vol, const struct writers_news *news)
{
	struct xbd_book_writers table = *ledger_get_writers(vol->ledger);

	return writers_apply(&table, news);
}

static int find_book(const struct volume *vol)
{
	return co_find_book(vol->co) ?: vol->writers.has_book;
}

void volume_allow_book(void *ctx)
{
	struct volume *vol = ctx;

	if (!vol->writers.has_book)
		LIST_FOR_EACH (struct blk_channel, ch, &vol->blk.channels, link)
			ch->may_write &= !blk_has_machine(ch);
	vol->writers.has_book = GUARD(OWNER_ADDS_BOOK, true);
}

/* Without a book or after fencing, the coordinator deals with the request. */
static bool has_table(const struct volume *vol)
{
	return vol->co && find_book(vol) && !co_is_fenced(vol->co);
}

static bool is_table_loaded(const struct volume *vol)
{
	return has_table(vol) && find_book(vol) > 0 && !ledger_hold(vol->ledger);
}

static int await_table(struct volume *vol)
{
	vol->writers.is_awaited = true;
	return vol->has_queue && vol->queue.failing ? -EIO : -EINPROGRESS;
}

/* 0 = the table has the news. A change that has failed for good fails one request. */
static int settle_news(struct volume *vol, const struct writers_news *news)
{
	int last = find_last_result(vol);

	if (last == -EINPROGRESS)
		return await_table(vol);
	if (!is_news(vol, news))
		return 0;
	if (last && last != -EAGAIN && last != -ETIMEDOUT && last != -XBD_EFENCED) {
		vol->writers.changes++;
		return last;
	}
	/* Every queued change would fail at once, also while the head is readable. */
	last = ledger_state(vol->ledger);
	if (last && last != -EAGAIN)
		return last;
	submit_news(vol, news);
	return await_table(vol);
}

static bool has_other_writer(const struct volume *vol, const struct blk_channel *ch)
{
	LIST_FOR_EACH (struct blk_channel, other, &vol->blk.channels, link)
		if (other != ch && other->is_writing && !other->fenced)
			return true;
	return writers_have_current(ledger_get_writers(vol->ledger));
}

int volume_judge_channel(void *ctx, struct blk_channel *ch, bool is_change)
{
	const struct writers_news left = describe_departure(&ch->machine, ch->departure);
	struct volume *vol = ctx;
	uint32_t state;
	int err;

	if (!blk_has_machine(ch) || !has_table(vol) || blk_is_read_only(&vol->blk))
		return 0;
	if (!is_table_loaded(vol))
		return await_table(vol);
	err = settle_news(vol, &left);
	if (err)
		return err;
	ch->judged_in = volume_served_epoch(vol, 0);
	state = writers_find_state(ledger_get_writers(vol->ledger), ch->machine.address);
	if (GUARD(DISPLACED_MACHINE, state == XBD_WRITER_OLD))
		return -ESHUTDOWN;
	/* A proxy that retries closes its connection too, and looks like a new client. */
	if (state == XBD_WRITER_REFUSED && is_change && !ch->is_writing &&
	    GUARD(RETRYING_MACHINE, has_other_writer(vol, ch)))
		return -ESHUTDOWN;
	return 0;
}

int volume_record_writer(void *ctx, const struct blk_channel *ch)
{
	struct volume *vol = ctx;
	struct writers_news news;

	if (!has_table(vol) || !(blk_has_machine(ch) || GUARD(LOCAL_WRITER_DISPLACES, true)))
		return 0;
	if (is_table_loaded(vol)) {
		news = make_news(WRITERS_BEGINS, &ch->machine, volume_served_epoch(vol, 0));
		return settle_news(vol, &news);
	}
	if (blk_has_machine(ch) ||
	    (find_book(vol) > 0 && ledger_head_state(vol->ledger) == -EAGAIN))
		return await_table(vol);
	/* The write must wait in the coordinator, which requests the volume or reports the cause.
	 */
	vol->writers.is_owed = true;
	return 0;
}

void volume_run_writers(struct volume *vol)
{
	struct volume_writers *w = &vol->writers;
	const struct writers_news local = {.event = WRITERS_BEGINS};

	if (w->is_owed && !has_table(vol))
		w->is_owed = false;
	if (w->is_owed && is_table_loaded(vol))
		w->is_owed = settle_news(vol, &local) == -EINPROGRESS;
	if (w->is_awaited &&
	    (!has_table(vol) || (is_table_loaded(vol) && find_last_result(vol) != -EINPROGRESS))) {
		w->is_awaited = false;
		vol->blk.retry_at = 0;
	}
}

/* A connection that the host's own record has refused was never judged. */
static uint32_t find_departure_epoch(const struct volume *vol, const struct blk_channel *ch)
{
	if (ch->judged_in || !ch->fenced)
		return ch->judged_in;
	if (vol->blk.history.is_known)
		return volume_served_epoch(vol, 0);
	return vol->handover.own ? writer_epoch(vol->handover.own, 0) : 0;
}

struct blk_departure volume_record_departure(struct volume *vol, const struct blk_channel *ch,
					     enum blk_departure_kind kind)
{
	const struct blk_departure d = {.kind = kind, .epoch = find_departure_epoch(vol, ch)};
	const struct writers_news news = describe_departure(&ch->machine, d);

	if (!is_table_loaded(vol) || blk_is_holding(&vol->blk))
		return d;
	if (is_news(vol, &news) || find_last_result(vol) == -EINPROGRESS)
		submit_news(vol, &news);
	return (struct blk_departure){0};
}
