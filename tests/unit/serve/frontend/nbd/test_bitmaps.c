/* SPDX-License-Identifier: BSD-2-Clause */
/* The contexts qemu:dirty-bitmap:NAME of a snapshot. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "peer.h"

#define OLDER  300u
#define HIDDEN 2u
#define REGION (XBD_REGION_BLOCKS * XBD_BLOCK_SIZE)

static const char *name_older(void *ctx, uint32_t older)
{
	static char name[16];

	snprintf(name, sizeof(name), "s%u", older);
	return older > OLDER ? NULL : older == HIDDEN ? "" : name;
}

static void open_snapshot(struct peer *p, uint32_t headers)
{
	peer_open(p, 0);
	p->blk.cfg.older_name = name_older;
	peer_flags(p, NBD_FIXED_NEWSTYLE | NBD_NO_ZEROES);
	expect_greeting(p);
	peer_option(p, headers, NULL, 0);
	expect_rep(p, headers, NBD_REP_ACK, NULL);
}

static void select_three(struct peer *p, uint32_t headers)
{
	static const char *const queries[] = {"qemu:dirty-bitmap:s3", "base:allocation",
					      "qemu:dirty-bitmap:s1", "qemu:dirty-bitmap:s2",
					      "qemu:dirty-bitmap:"};
	static const uint32_t ids[] = {1, 2, 4};

	open_snapshot(p, headers);
	peer_context(p, NBD_OPT_SET_META_CONTEXT, "", 5, queries);
	for (unsigned i = 0; i < 3; i++)
		assert_int_equal(nbd_get32(expect_rep(p, NBD_OPT_SET_META_CONTEXT,
						      NBD_REP_META_CONTEXT, NULL)),
				 ids[i]);
	expect_rep(p, NBD_OPT_SET_META_CONTEXT, NBD_REP_ACK, NULL);
	peer_go(p, NBD_OPT_GO, EXPORT_NAME, 0, NULL);
	expect_state(p, NBD_COMMAND);
	p->seen = p->nout;
}

static void more_bitmaps_are_listed_than_the_output_holds(void **state)
{
	static const char *const queries[] = {"qemu:"};
	struct peer p;

	open_snapshot(&p, NBD_OPT_STRUCTURED_REPLY);
	peer_context(&p, NBD_OPT_LIST_META_CONTEXT, "", 1, queries);
	peer_option(&p, NBD_OPT_ABORT, NULL, 0);
	for (uint32_t i = 1, len; i <= OLDER; i += i + 1 == HIDDEN ? 2 : 1) {
		const uint8_t *b =
			expect_rep(&p, NBD_OPT_LIST_META_CONTEXT, NBD_REP_META_CONTEXT, &len);
		char name[32];

		assert_int_equal(len - 4, snprintf(name, sizeof(name), "qemu:dirty-bitmap:s%u", i));
		assert_memory_equal(b + 4, name, len - 4);
	}
	expect_rep(&p, NBD_OPT_LIST_META_CONTEXT, NBD_REP_ACK, NULL);
	expect_rep(&p, NBD_OPT_ABORT, NBD_REP_ACK, NULL);
	peer_close(&p);
}

static void each_selected_context_gets_a_chunk(void **state)
{
	struct peer p;
	const uint8_t *b;
	uint32_t len;

	select_three(&p, NBD_OPT_STRUCTURED_REPLY);
	peer_command(&p, 0, NBD_CMD_BLOCK_STATUS, 7, 0, EXPORT_BYTES);
	peer_command(&p, NBD_F_REQ_ONE, NBD_CMD_BLOCK_STATUS, 8, REGION + 512, 1024);
	assert_int_equal(nbd_get32(expect_chunk(&p, 7, 0, NBD_CHUNK_BLOCK_STATUS, &len)), 1);
	for (uint32_t older = 1; older <= 3; older += 2) {
		const uint32_t words[] = {older + 1, older * REGION,
					  0,	     REGION,
					  1,	     EXPORT_BYTES - (older + 1) * REGION,
					  0};

		b = expect_chunk(&p, 7, older == 3 ? NBD_CHUNK_DONE : 0, NBD_CHUNK_BLOCK_STATUS,
				 &len);
		assert_int_equal(len, sizeof(words));
		for (size_t i = 0; i < len / 4; i++)
			assert_int_equal(nbd_get32(b + 4 * i), words[i]);
	}
	expect_chunk(&p, 8, 0, NBD_CHUNK_BLOCK_STATUS, &len);
	b = expect_chunk(&p, 8, 0, NBD_CHUNK_BLOCK_STATUS, &len);
	assert_memory_equal(b, "\0\0\0\2\0\0\4\0\0\0\0\1", 12);
	expect_chunk(&p, 8, NBD_CHUNK_DONE, NBD_CHUNK_BLOCK_STATUS, &len);
	peer_close(&p);
}

static void an_error_or_a_lost_client_ends_the_chunks(void **state)
{
	struct peer p;

	select_three(&p, NBD_OPT_STRUCTURED_REPLY);
	p.memory.fail_to = EXPORT_BYTES;
	p.memory.fail_res = -EIO;
	peer_command(&p, 0, NBD_CMD_BLOCK_STATUS, 7, 0, 4096);
	expect_error_chunk(&p, 7, NBD_EIO);
	expect_nothing(&p);
	p.memory.fail_to = 0;
	p.deaf = true;
	peer_command(&p, 0, NBD_CMD_BLOCK_STATUS, 8, 0, 4096);
	peer_settle(&p);
	peer_close(&p);
}

/* Returns the header of the only chunk. */
static const uint8_t *ask_for(struct peer *p, uint32_t id)
{
	uint8_t b[NBD_EXT_BYTES + 12], *at = nbd_put32(b, NBD_EXT_REQUEST_MAGIC);
	const uint8_t *head;

	at = nbd_put16(nbd_put16(at, NBD_F_PAYLOAD), NBD_CMD_BLOCK_STATUS);
	at = nbd_put64(nbd_put64(nbd_put64(at, 9), 0), 12);
	nbd_put32(nbd_put64(at, 4096), id);
	peer_send(p, b, sizeof(b));
	head = expect(p, NBD_EXT_BYTES);
	assert_int_equal(nbd_get16(head + 4), NBD_CHUNK_DONE);
	expect(p, nbd_get64(head + 24));
	return head;
}

static void a_payload_chooses_among_the_selected_contexts(void **state)
{
	struct peer p;

	select_three(&p, NBD_OPT_EXTENDED_HEADERS);
	assert_int_equal(nbd_get32(ask_for(&p, 4) + NBD_EXT_BYTES), 4);
	assert_int_equal(nbd_get16(ask_for(&p, 5) + 6), NBD_CHUNK_ERROR);
	expect_nothing(&p);
	peer_close(&p);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(more_bitmaps_are_listed_than_the_output_holds),
		cmocka_unit_test(each_selected_context_gets_a_chunk),
		cmocka_unit_test(an_error_or_a_lost_client_ends_the_chunks),
		cmocka_unit_test(a_payload_chooses_among_the_selected_contexts),
	};
	int failed = 0;

	for (peer_mode = 0; peer_mode < PEER_MODES; peer_mode++)
		failed += cmocka_run_group_tests(tests, NULL, NULL);
	return failed != 0;
}
