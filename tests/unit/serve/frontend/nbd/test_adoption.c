/* SPDX-License-Identifier: BSD-2-Clause */
/* A snapshot's server adopts connections: those that were parked, and those of the greeter. */
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "serve/frontend/nbd/conn.h"
#include "serve/frontend/nbd/parking.h"
#include "served.h"

#define REGION (XBD_REGION_BLOCKS * XBD_BLOCK_SIZE)

static const char *const *snapshots; /* the exported one, then the older ones */

static const char *name_older(void *ctx, uint32_t older)
{
	for (uint32_t i = 0; i < older; i++)
		if (!snapshots[i])
			return NULL;
	return snapshots[older];
}

static void open_snapshot(struct fixture *f, const char *const *names)
{
	snapshots = names;
	f->cfg.export.name = "vol@s";
	f->cfg.requires_name = true;
	assert_int_equal(open_server(f), 0);
	f->blk.cfg.older_name = name_older;
}

/* Returns the client's end of a connection as the greeter leaves it. */
static int greet(struct fixture *f)
{
	struct parcel *p = parcel_new(json_object());
	json_auto_t *entry = NULL;
	int ends[2];

	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
	entry = json_pack("{s:o, s:s, s:b, s:b, s:b}", "socket", parcel_add_fd(p, ends[0]),
			  "awaits", "option", "fixed", true, "no_zeroes", true, "structured", true);
	nbd_server_adopt(f->server, p, entry, NULL);
	parcel_free(p);
	close(ends[0]);
	return ends[1];
}

/* Sends an option that names an export, and returns the type of its last reply. */
static uint32_t negotiate(struct fixture *f, int fd, uint32_t option, const char *name,
			  const void *rest, uint32_t rest_len)
{
	uint32_t len = (uint32_t)strlen(name), type;
	uint8_t b[512], *p = nbd_put32(nbd_put64(b, NBD_OPT_MAGIC), option);

	p = nbd_put32(nbd_put32(p, 4 + len + rest_len), len);
	p = mempcpy(mempcpy(p, name, len), rest, rest_len);
	say(fd, b, (size_t)(p - b));
	do {
		hear(f, fd, b, NBD_REP_BYTES);
		type = nbd_get32(b + 12);
		hear(f, fd, b, nbd_get32(b + 16));
	} while (type == NBD_REP_INFO || type == NBD_REP_META_CONTEXT);
	return type;
}

static void restart(struct fixture *f, const char *const *names)
{
	struct parcel *p = parcel_new(json_object());
	json_auto_t *entries = json_array();

	while (!nbd_server_pause(f->server, true))
		turns(f, 1);
	nbd_server_park(f->server, p, entries);
	close_server(f);
	open_snapshot(f, names);
	nbd_server_adopt(f->server, p, json_array_get(entries, 0), &(struct writer_record){0});
	parcel_free(p);
}

/* Returns the type of the only chunk. */
static unsigned query_status(struct fixture *f, int fd, uint8_t body[64])
{
	uint8_t head[20];

	command(fd, NBD_CMD_BLOCK_STATUS, 1, 0, SIZE);
	hear(f, fd, head, sizeof(head));
	assert_in_range(nbd_get32(head + 16), 0, 64);
	hear(f, fd, body, nbd_get32(head + 16));
	return nbd_get16(head + 6);
}

static void a_bitmap_keeps_its_id_when_older_snapshots_are_deleted(void **state)
{
	static const char *const lists[][5] = {
		{"s", "a", "b", "x"}, {"s", "b", "x"}, {"s", "x"}, {"s", ""}};
	static const char query[] = "\0\0\0\1\0\0\0\23qemu:dirty-bitmap:x";
	struct fixture *f = *state;
	uint8_t body[64];
	int fd;

	open_snapshot(f, lists[0]);
	fd = greet(f);
	assert_int_equal(
		negotiate(f, fd, NBD_OPT_SET_META_CONTEXT, "vol@s", query, sizeof(query) - 1),
		NBD_REP_ACK);
	assert_int_equal(negotiate(f, fd, NBD_OPT_GO, "vol@s", "\0", 2), NBD_REP_ACK);
	for (unsigned i = 0; i < 3; i++) {
		restart(f, lists[i]);
		assert_int_equal(query_status(f, fd, body), NBD_CHUNK_BLOCK_STATUS);
		assert_int_equal(nbd_get32(body), NBD_CONTEXT_ID + 3);
		assert_int_equal(nbd_get32(body + 4), (3 - i) * REGION); /* see memory.c */
	}
	/* Its own snapshot is gone, and must not pass for a hidden one. */
	for (unsigned i = 0; i < 2; i++) {
		restart(f, lists[3]);
		assert_int_equal(query_status(f, fd, body), NBD_CHUNK_ERROR);
	}
	close(fd);
}

static void the_default_name_never_opens_a_snapshot_of_the_service(void **state)
{
	struct fixture *f = *state;
	int fd;

	open_snapshot(f, (const char *[]){"s", NULL});
	fd = greet(f);
	assert_int_equal(negotiate(f, fd, NBD_OPT_INFO, "vol@s", "\0", 2), NBD_REP_ACK);
	assert_int_equal(negotiate(f, fd, NBD_OPT_GO, "", "\0", 2), NBD_REP_ERR_UNKNOWN);
	assert_int_equal(negotiate(f, fd, NBD_OPT_SET_META_CONTEXT, "", "\0\0\0", 4),
			 NBD_REP_ERR_UNKNOWN);
	say(fd, "IHAVEOPT\0\0\0\1\0\0\0\0", NBD_OPT_BYTES);
	hear_end(f, fd);

	close_server(f);
	f->cfg.requires_name = false; /* as on a socket of its own */
	assert_int_equal(open_server(f), 0);
	fd = greet(f);
	assert_int_equal(negotiate(f, fd, NBD_OPT_GO, "", "\0", 2), NBD_REP_ACK);
	close(fd);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		TEST(a_bitmap_keeps_its_id_when_older_snapshots_are_deleted),
		TEST(the_default_name_never_opens_a_snapshot_of_the_service),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
