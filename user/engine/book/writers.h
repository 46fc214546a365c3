/* SPDX-License-Identifier: BSD-2-Clause */
/* The book's table of remote writers (proto/writers.h), and the events that change it. */
#ifndef XBD_BOOK_WRITERS_H
#define XBD_BOOK_WRITERS_H

#include "engine/book/ledger.h"
#include "proto/writers.h"

enum writers_event {
	WRITERS_BEGINS, /* a client is about to write */
	/* A machine has closed its last connection ... */
	WRITERS_FINISHED, /* after writes, and none of its requests has failed */
	WRITERS_HAS_READ, /* likewise, after reads only */
	WRITERS_GAVE_UP,  /* after a refusal */
};

struct writers_news {
	enum writers_event event;
	uint8_t address[16]; /* zero = a client that gets no entry */
	uint32_t epoch;	     /* in which it begins, or was last served by this host */
};

/* Returns whether the table has changed. */
bool writers_apply(struct xbd_book_writers *w, const struct writers_news *news);
/* XBD_WRITER_*, or 0. */
uint32_t writers_find_state(const struct xbd_book_writers *w, const uint8_t address[16]);
bool writers_have_current(const struct xbd_book_writers *w);

/* Never NULL. Valid until the head is written. */
const struct xbd_book_writers *ledger_get_writers(const struct ledger *l);
/* For `step`, as ledger_write. */
[[nodiscard]] int ledger_write_head(struct ledger *l, const struct xbd_book_head *head,
				    const struct xbd_book_writers *writers);

struct ledger_writers {
	struct ledger_change change;
	struct writers_news news;
};
extern const struct ledger_kind ledger_writers_kind;

#endif
