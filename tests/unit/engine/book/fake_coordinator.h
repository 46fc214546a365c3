/* SPDX-License-Identifier: BSD-2-Clause */
/* A coordinator whose book is an array, and whose requests end when the test says so. */
#ifndef XBD_TEST_FAKE_COORDINATOR_H
#define XBD_TEST_FAKE_COORDINATOR_H

#include "engine/book/ledger.h"
#include "engine/coordinator/base.h"

#define FAKE_SHARDS 2u

struct co {
	uint8_t book[XBD_BOOK_BLOCKS][XBD_BLOCK_SIZE];
	bool is_lost[XBD_BOOK_BLOCKS]; /* until it is written */
	int has_book;		       /* as co_find_book returns it */
	struct ledger *ledger;
	struct co_req *req;
	struct co_take *take;
	uint64_t last_cut;
	int read_err, write_err, trim_err, take_err;
	bool failed_writes_surface, holds_clients, refuses_clients;
	struct co_base base;
	struct co_base_status status; /* the test ends flattening */
	unsigned reads, takes, announcements;
	unsigned cuts; /* of the first shard, at the last co_cuts_changed */
};

/* Ends the pending request or take. False: there is none. */
bool fake_step(struct co *co);

#endif
