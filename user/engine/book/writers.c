/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/book/writers.h"

#include <string.h>

#include "base/error.h"
#include "base/guard.h"
#include "engine/book/private.h"

#define FOR_ENTRIES(e, w) for (auto e = (w)->entry; e < (w)->entry + XBD_WRITERS_MAX; e++)

static bool is_entry_of(const struct xbd_writer *e, const uint8_t address[16])
{
	return e->state && !memcmp(e->address, address, sizeof(e->address));
}

uint32_t writers_find_state(const struct xbd_book_writers *w, const uint8_t address[16])
{
	FOR_ENTRIES (e, w)
		if (is_entry_of(e, address))
			return e->state;
	return 0;
}

bool writers_have_current(const struct xbd_book_writers *w)
{
	FOR_ENTRIES (e, w)
		if (e->state == XBD_WRITER_CURRENT)
			return true;
	return false;
}

/* In a full table, the machine that has not been admitted for the longest time loses its entry. */
static struct xbd_writer *choose_entry(struct xbd_book_writers *w, const uint8_t address[16])
{
	struct xbd_writer *oldest = w->entry;

	FOR_ENTRIES (e, w) {
		if (is_entry_of(e, address))
			return e;
		if (e->epoch < oldest->epoch)
			oldest = e;
	}
	return oldest;
}

static void begin_writer(struct xbd_book_writers *w, const struct writers_news *news)
{
	struct xbd_writer own = {.epoch = news->epoch, .state = XBD_WRITER_CURRENT};

	FOR_ENTRIES (e, w)
		if (e->state == XBD_WRITER_CURRENT)
			e->state = XBD_WRITER_OLD;
	if (!memcmp(own.address, news->address, sizeof(own.address)))
		return;
	memcpy(own.address, news->address, sizeof(own.address));
	*choose_entry(w, own.address) = own;
}

/* A client that only reads is no proof that the writer on its machine has ended. */
static void end_writer(struct xbd_writer *e, enum writers_event event)
{
	if (event == WRITERS_FINISHED ||
	    (event == WRITERS_HAS_READ &&
	     !GUARD(READER_IS_NO_WRITER, e->state != XBD_WRITER_REFUSED)))
		*e = (struct xbd_writer){0};
	else if (event == WRITERS_GAVE_UP)
		e->state = XBD_WRITER_REFUSED;
}

bool writers_apply(struct xbd_book_writers *w, const struct writers_news *news)
{
	const struct xbd_book_writers before = *w;
	struct xbd_writer *e = choose_entry(w, news->address);

	if (news->event == WRITERS_BEGINS)
		begin_writer(w, news);
	else if (news->epoch && is_entry_of(e, news->address) &&
		 !GUARD(DEPARTURE_IS_CURRENT, e->epoch > news->epoch))
		end_writer(e, news->event);
	return memcmp(w, &before, sizeof(before));
}

static int step_writers(struct ledger *l, struct ledger_change *c)
{
	struct xbd_book_writers writers = *ledger_get_writers(l);
	struct xbd_book_head head = ledger_head(l);

	/* A head would make an unfinished clone pass for a finished one. */
	if (ledger_hold(l))
		return -EAGAIN;
	if (!writers_apply(&writers, &container_of(c, struct ledger_writers, change)->news))
		return 0;
	return (l->has_book ? 0 : ledger_add_book(l)) ?: ledger_write_head(l, &head, &writers);
}

const struct ledger_kind ledger_writers_kind = {sizeof(struct ledger_writers), step_writers};
