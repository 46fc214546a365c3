/* SPDX-License-Identifier: BSD-2-Clause */
/* Extended headers: every command and reply has 32 bytes before it, and lengths have 64 bits. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "peer.h"

static uint8_t buf[CO_CHUNK];

static void open_extended(struct peer *p)
{
	static const char *const queries[] = {"base:allocation"};

	peer_open(p, 0);
	peer_flags(p, NBD_FIXED_NEWSTYLE | NBD_NO_ZEROES);
	peer_option(p, NBD_OPT_EXTENDED_HEADERS, NULL, 0);
	peer_context(p, NBD_OPT_SET_META_CONTEXT, EXPORT_NAME, 1, queries);
	peer_go(p, NBD_OPT_GO, EXPORT_NAME, 0, NULL);
	expect_state(p, NBD_COMMAND);
	p->seen = p->nout;
}

static void send_command(struct peer *p, unsigned flags, unsigned type, uint64_t handle,
			 uint64_t offset, uint64_t len)
{
	uint8_t b[NBD_EXT_BYTES], *at = b;

	at = nbd_put32(at, NBD_EXT_REQUEST_MAGIC);
	at = nbd_put16(at, (uint16_t)flags);
	at = nbd_put16(at, (uint16_t)type);
	at = nbd_put64(at, handle);
	at = nbd_put64(at, offset);
	nbd_put64(at, len);
	peer_send(p, b, sizeof(b));
}

/* A chunk, the last of its command; returns its data. */
static const uint8_t *expect_last(struct peer *p, uint64_t handle, uint64_t offset, unsigned type,
				  uint64_t len)
{
	const uint8_t *b = expect(p, NBD_EXT_BYTES);

	assert_int_equal(nbd_get32(b), NBD_EXT_CHUNK_MAGIC);
	assert_int_equal(nbd_get16(b + 4), NBD_CHUNK_DONE);
	assert_int_equal(nbd_get16(b + 6), type);
	assert_int_equal(nbd_get64(b + 8), handle);
	assert_int_equal(nbd_get64(b + 16), offset);
	assert_int_equal(nbd_get64(b + 24), len);
	return expect(p, len);
}

static void expect_error(struct peer *p, uint64_t handle, uint64_t offset, uint32_t error)
{
	assert_int_equal(nbd_get32(expect_last(p, handle, offset, NBD_CHUNK_ERROR, 6)), error);
}

static void they_are_negotiated(void **state)
{
	const uint16_t infos[] = {NBD_INFO_EXPORT};
	struct peer p;
	const uint8_t *b;

	peer_open(&p, 0);
	peer_flags(&p, NBD_FIXED_NEWSTYLE | NBD_NO_ZEROES);
	expect_greeting(&p);
	peer_option(&p, NBD_OPT_STRUCTURED_REPLY, NULL, 0);
	expect_rep(&p, NBD_OPT_STRUCTURED_REPLY, NBD_REP_ACK, NULL);
	peer_option(&p, NBD_OPT_EXTENDED_HEADERS, "x", 1);
	expect_rep(&p, NBD_OPT_EXTENDED_HEADERS, NBD_REP_ERR_INVALID, NULL);
	assert_false(p.conn->extended);
	peer_option(&p, NBD_OPT_EXTENDED_HEADERS, NULL, 0);
	expect_rep(&p, NBD_OPT_EXTENDED_HEADERS, NBD_REP_ACK, NULL);
	peer_option(&p, NBD_OPT_STRUCTURED_REPLY, NULL, 0);
	expect_rep(&p, NBD_OPT_STRUCTURED_REPLY, NBD_REP_ERR_EXTENDED, NULL);
	peer_go(&p, NBD_OPT_INFO, EXPORT_NAME, 1, infos);
	b = expect_rep(&p, NBD_OPT_INFO, NBD_REP_INFO, NULL);
	assert_false(nbd_get16(b + 10) & NBD_STATUS_PAYLOAD);
	assert_true(nbd_get16(b + 10) & NBD_SEND_DF);
	expect_rep(&p, NBD_OPT_INFO, NBD_REP_ACK, NULL);
	/* It has no way to say how long its headers are. */
	peer_option(&p, NBD_OPT_EXPORT_NAME, EXPORT_NAME, strlen(EXPORT_NAME));
	expect_state(&p, NBD_DEAD);
	peer_close(&p);
}

static void data_goes_both_ways(void **state)
{
	struct peer p;
	const uint8_t *b;

	open_extended(&p);
	memset(buf, 0x5a, sizeof(buf));
	send_command(&p, NBD_F_PAYLOAD | NBD_F_FUA, NBD_CMD_WRITE, 1, 1000, 5000);
	peer_send(&p, buf, 5000);
	expect_last(&p, 1, 1000, NBD_CHUNK_NONE, 0);
	assert_int_equal(p.memory.data[999], 0);
	assert_int_equal(p.memory.data[5999], 0x5a);
	assert_int_equal(p.memory.data[6000], 0);
	send_command(&p, 0, NBD_CMD_READ, 2, 1500, 100);
	b = expect_last(&p, 2, 1500, NBD_CHUNK_OFFSET_DATA, 108);
	assert_int_equal(nbd_get64(b), 1500);
	assert_memory_equal(b + 8, buf, 100);
	send_command(&p, NBD_F_DF, NBD_CMD_READ, 3, 1000, 5000);
	b = expect_last(&p, 3, 1000, NBD_CHUNK_OFFSET_DATA, 5008);
	assert_memory_equal(b + 8, buf, 5000);
	send_command(&p, 0, NBD_CMD_FLUSH, 4, 0, 0);
	expect_last(&p, 4, 0, NBD_CHUNK_NONE, 0);
	expect_nothing(&p);
	peer_close(&p);
}

static void lengths_have_64_bits(void **state)
{
	uint64_t size = 20ull << 30;
	struct peer p;
	const uint8_t *b;

	open_extended(&p);
	memory_free(&p.memory);
	assert_int_equal(memory_init(&p.memory, size, 4096), 0);
	p.memory.exact = true;
	p.channel.size = size;
	p.memory.state[size / 4096 - 1] = 0;
	send_command(&p, 0, NBD_CMD_BLOCK_STATUS, 1, 512, size - 512);
	b = expect_last(&p, 1, 512, NBD_CHUNK_STATUS_EXT, 8 + 2 * 16);
	assert_int_equal(nbd_get32(b), NBD_CONTEXT_ID);
	assert_int_equal(nbd_get32(b + 4), 2);
	assert_int_equal(nbd_get64(b + 8), size - 4096 - 512);
	assert_int_equal(nbd_get64(b + 16), NBD_STATE_HOLE | NBD_STATE_ZERO);
	assert_int_equal(nbd_get64(b + 24), 4096);
	assert_int_equal(nbd_get64(b + 32), 0);
	p.memory.fail_to = UINT64_MAX; /* the memory is touched by nobody */
	send_command(&p, 0, NBD_CMD_TRIM, 2, 0, size);
	expect_last(&p, 2, 0, NBD_CHUNK_NONE, 0);
	assert_int_equal(p.memory.by_kind[CO_TRIM], size / CO_RANGE);
	send_command(&p, NBD_F_FAST_ZERO, NBD_CMD_WRITE_ZEROES, 3, 4096, size - 4096);
	expect_last(&p, 3, 4096, NBD_CHUNK_NONE, 0);
	send_command(&p, 0, NBD_CMD_TRIM, 4, 4096, UINT64_MAX - 4096);
	expect_error(&p, 4, 4096, NBD_EINVAL);
	send_command(&p, 0, NBD_CMD_READ, 5, 0, 5ull << 30);
	expect_error(&p, 5, 0, NBD_EOVERFLOW);
	peer_close(&p);
}

static void writes_have_data_whether_they_say_so_or_not(void **state)
{
	struct peer p;

	open_extended(&p);
	for (unsigned i = 0; i < 4; i++) { /* QEMU's client does not say so */
		memset(buf, 1 + (int)i, 4096);
		send_command(&p, i & 1 ? NBD_F_PAYLOAD : NBD_F_FUA, NBD_CMD_WRITE, i, 4096 * i,
			     4096);
		peer_send(&p, buf, 4096);
		expect_last(&p, i, 4096 * i, NBD_CHUNK_NONE, 0);
		assert_memory_equal(p.memory.data + 4096 * i, buf, 4096);
	}
	expect_nothing(&p);
	peer_close(&p);
}

static void payload_only_where_it_belongs(void **state)
{
	uint8_t ids[16];
	struct peer p;

	open_extended(&p);
	send_command(&p, NBD_F_PAYLOAD, NBD_CMD_TRIM, 2, 0, 4096);
	peer_send(&p, buf, 4096);
	expect_error(&p, 2, 0, NBD_EINVAL);
	send_command(&p, NBD_F_PAYLOAD, 99, 3, 0, 10);
	peer_send(&p, buf, 10);
	expect_error(&p, 3, 0, NBD_EINVAL);
	nbd_put64(ids, 8192);
	for (unsigned id = 0; id < 3; id++) {
		nbd_put32(ids + 8, id);
		send_command(&p, NBD_F_PAYLOAD, NBD_CMD_BLOCK_STATUS, 4, 4096, 12);
		peer_send(&p, ids, 12);
		if (id == NBD_CONTEXT_ID)
			assert_int_equal(
				nbd_get64(expect_last(&p, 4, 4096, NBD_CHUNK_STATUS_EXT, 24) + 8),
				8192);
		else
			expect_error(&p, 4, 4096, NBD_EINVAL);
	}
	nbd_put32(ids + 12, NBD_CONTEXT_ID); /* twice the same */
	send_command(&p, NBD_F_PAYLOAD, NBD_CMD_BLOCK_STATUS, 5, 0, 16);
	peer_send(&p, ids, 16);
	expect_error(&p, 5, 0, NBD_EINVAL);
	send_command(&p, NBD_F_PAYLOAD, NBD_CMD_WRITE, 6, 0, NBD_PAYLOAD_MAX + 1ull);
	expect_state(&p, NBD_DEAD);
	peer_close(&p);
}

static void a_byte_sent_ahead_fits_the_next_reply_in_each_framing(void **state)
{
	enum { SIMPLE, STRUCTURED, EXTENDED };

	for (unsigned framing = SIMPLE; framing <= EXTENDED; framing++) {
		struct peer p;
		uint32_t len;

		if (framing == EXTENDED)
			open_extended(&p);
		else
			peer_open_ready(&p, 0, framing == STRUCTURED);
		p.hold = true;
		if (framing == EXTENDED)
			send_command(&p, 0, NBD_CMD_TRIM, 7, 0, XBD_BLOCK_SIZE);
		else
			peer_command(&p, 0, NBD_CMD_TRIM, 7, 0, XBD_BLOCK_SIZE);
		assert_true(nbd_conn_send_ahead(p.conn));
		peer_settle(&p);
		assert_int_equal(p.nout - p.seen, 1);
		assert_false(nbd_conn_send_ahead(p.conn));
		p.hold = false;
		peer_settle(&p);
		if (framing == EXTENDED)
			expect_last(&p, 7, 0, NBD_CHUNK_NONE, 0);
		else if (framing == STRUCTURED)
			expect_chunk(&p, 7, NBD_CHUNK_DONE, NBD_CHUNK_NONE, &len);
		else
			expect_simple(&p, 7, 0);
		expect_nothing(&p);
		peer_close(&p);
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(they_are_negotiated),
		cmocka_unit_test(data_goes_both_ways),
		cmocka_unit_test(lengths_have_64_bits),
		cmocka_unit_test(writes_have_data_whether_they_say_so_or_not),
		cmocka_unit_test(payload_only_where_it_belongs),
		cmocka_unit_test(a_byte_sent_ahead_fits_the_next_reply_in_each_framing),
	};
	int failed = 0;

	for (peer_mode = 0; peer_mode < PEER_MODES; peer_mode++)
		failed += cmocka_run_group_tests(tests, NULL, NULL);
	return failed != 0;
}
