/* SPDX-License-Identifier: BSD-2-Clause */
/* The server on real sockets, with and without TLS. */
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "../../../engine/block/memory.h"
#include "base/json_text.h"
#include "base/time.h"
#include "host.h"
#include "serve/frontend/nvme/server.h"
#include "tls_host.h"

#define SUBSYSTEM    NVME_UUID_NQN HOST_UUID ":g2"
#define SESSIONS_MAX (2 * NVME_CONTROLLERS_MAX + 16)
#define BIG	     NVME_TRANSFER_MAX

/* `wire` only encodes and decodes: commands pass through its input, and replies through its output.
 */
static struct client {
	int fd;
	SSL *ssl;
	bool is_closed;
	struct nvme_queue wire;
} admin, io;

static const uint8_t key[32] = {1}, wrong_key[32] = {2};
static struct loop loop;
static struct memory memory;
static struct blk blk;
static struct nvme_server server;
static char last_warning[256];
static uint8_t data[BIG];
static bool is_volume_stalled;

static void note_warning(struct nvme_server *s, bool warning, const char *text)
{
	if (warning)
		snprintf(last_warning, sizeof(last_warning), "%s", text);
}

static bool knows_size(const struct nvme_server *s)
{
	return true;
}

static void run_server(void)
{
	for (int round = 0; round < 12; round++) {
		assert_int_equal(loop_turn(&loop, false), 0);
		blk_run(&blk);
		blk_step_paths(&blk, true);
		nvme_server_run(&server);
		memory_run(&memory, is_volume_stalled ? 0 : SIZE_MAX);
	}
}

/* As the portal passes it on. controller: 0 = this is an admin queue. */
static int adopt(bool uses_tls, uint16_t controller)
{
	struct admission a = {.client = "web", .since = 1, .uses_tls = uses_tls};
	struct nvme_greeting g = {
		.host = "nqn.host", .subsystem = SUBSYSTEM, .controller = 1, .keep_alive_ms = 3000};
	static struct nvme_queue greeted;
	struct parcel *p = parcel_new(json_object());
	json_auto_t *entry;
	int ends[2];

	greeted.id = controller != 0;
	greeted.size = NVME_QUEUE_DEPTH;
	entry = nvme_describe_connection(&greeted, &g);
	memcpy(a.key, key, sizeof(key));
	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) | admission_save(&a, entry), 0);
	json_object_set_new(entry, "socket", parcel_add_fd(p, ends[0]));
	nvme_server_adopt(&server, p, entry);
	parcel_free(p);
	close(ends[0]);
	assert_int_equal(fcntl(ends[1], F_SETFL, O_NONBLOCK), 0);
	return ends[1];
}

static void send_bytes(struct client *c, const uint8_t *at, size_t len)
{
	for (int tries = 0; len && tries < 100; tries++, run_server()) {
		ssize_t n = c->ssl ? SSL_write(c->ssl, at, (int)len) : write(c->fd, at, len);

		at += n > 0 ? n : 0;
		len -= n > 0 ? (size_t)n : 0;
	}
}

static void flush(struct client *c)
{
	send_bytes(c, c->wire.in + c->wire.in_head, c->wire.in_tail - c->wire.in_head);
	c->wire.in_head = c->wire.in_tail = 0;
}

/* Up to `max` bytes in all. */
static void receive_bytes(struct client *c, size_t max)
{
	for (int idle = 0; idle < 3 && c->wire.out_tail < max; run_server()) {
		uint8_t *at = c->wire.out + c->wire.out_tail;
		size_t room = max - c->wire.out_tail;
		ssize_t n = c->ssl ? SSL_read(c->ssl, at, (int)room) : read(c->fd, at, room);

		c->is_closed |= !recv(c->fd, &(char){0}, 1, MSG_PEEK);
		c->wire.out_tail += n > 0 ? (uint32_t)n : 0;
		idle = n > 0 ? 0 : idle + 1;
	}
}

static const struct host_reply *receive(struct client *c)
{
	flush(c);
	receive_bytes(c, NVME_BUFFER_BYTES);
	return host_receive(&c->wire);
}

static const struct host_reply *transfer(enum nvme_opcode opcode, uint32_t len)
{
	host_send(&io.wire,
		  (struct nvme_sqe){opcode, .nsid = 1, .sgl_len = len,
				    .dw12 = len / XBD_BLOCK_SIZE - 1},
		  data, opcode == NVME_WRITE ? len : 0);
	return receive(&io);
}

static void open_client(struct client *c, const uint8_t *with_key, uint16_t controller)
{
	const struct nvme_ic ic = {{NVME_PDU_ICREQ, 0, sizeof(ic), 0, sizeof(ic)}};

	memset(c, 0, offsetof(struct client, wire.in));
	c->fd = adopt(with_key, controller);
	run_server();
	if (!with_key)
		return;
	c->ssl = tls_host_new("any", with_key);
	SSL_set_fd(c->ssl, c->fd);
	for (int round = 0; round < 4 && SSL_do_handshake(c->ssl) != 1; round++)
		run_server();
	send_bytes(c, (const uint8_t *)&ic, sizeof(ic));
	receive_bytes(c, sizeof(ic));
	c->wire.out_tail = 0;
}

static void close_client(struct client *c)
{
	SSL_free(c->ssl);
	c->ssl = NULL;
	if (c->fd)
		close(c->fd);
	c->fd = 0;
	run_server();
}

static void connect_client(const uint8_t *with_key)
{
	for (struct client *c = &admin; c; c = c == &admin ? &io : NULL) {
		open_client(c, with_key, c == &io);
		if (!with_key)
			continue;
		host_connect(&c->wire, "nqn.host", SUBSYSTEM, c == &io, 3000);
		assert_int_equal(receive(c)->status, NVME_SUCCESS);
	}
}

/* Returns the states of the paths, and "draining" if a revocation could not be confirmed yet. */
static const char *apply_grants(uint64_t since)
{
	json_auto_t *clients = json_pack("{s:I}", "web", (json_int_t)since), *paths = json_array();
	bool is_drained =
		nvme_server_apply_grants(&server, &(struct grants){.clients = clients}, paths);
	static char text[64];

	snprintf(text, sizeof(text), "%s", is_drained ? "" : "draining");
	for (size_t i = 0; i < json_array_size(paths); i++)
		snprintf(text + strlen(text), sizeof(text) - strlen(text), "%.8s",
			 get_text(json_array_get(paths, i), "state"));
	return text;
}

static void pass_time(uint64_t ns)
{
	loop.now_ns += ns;
	loop_timer_cancel(&loop, &server.timer);
	server.timer.fn(&server.timer);
	nvme_server_run(&server);
	run_server();
}

static int set_up(void **state)
{
	signal(SIGPIPE, SIG_IGN);
	assert_int_equal(loop_init(&loop, 512, 8) | memory_init(&memory, 8 << 20, 4096), 0);
	assert_int_equal(memory_attach(&memory, &blk, (struct blk_config){.mem_bytes = 2 << 20}),
			 0);
	memory.now_ns = 1;
	for (size_t i = 0; i < sizeof(data); i++)
		data[i] = (uint8_t)(1 + i % 251);
	server = (struct nvme_server){.loop = &loop, .log = note_warning, .knows_size = knows_size};
	nvme_subsystem_init(&server.subsystem, &nvme_server_ops, &blk, &(struct xbd_uuid){{1}},
			    HOST_UUID, "volume");
	nvme_server_init(&server);
	last_warning[0] = 0;
	return 0;
}

static int tear_down(void **state)
{
	is_volume_stalled = false;
	close_client(&io);
	close_client(&admin);
	assert_true(!server.nsessions && list_is_empty(&server.subsystem.controllers));
	nvme_server_free(&server);
	blk_free(&blk);
	memory_free(&memory);
	loop_free(&loop);
	return 0;
}

/* The replies fill the socket, and the writes take several receives and more than all buffers. */
static void move_much_data(void)
{
	const size_t reply_bytes = BIG + 2 * sizeof(struct nvme_response);

	for (uint32_t i = 0; i < 40; i++)
		assert_int_equal(transfer(NVME_WRITE, BIG)->status, NVME_SUCCESS);
	for (uint32_t i = 0; i < 40; i++)
		host_send(&io.wire,
			  (struct nvme_sqe){NVME_READ, .nsid = 1, .sgl_len = BIG,
					    .dw12 = BIG / XBD_BLOCK_SIZE - 1},
			  NULL, 0);
	flush(&io);
	for (uint32_t i = 0; i < 40; i++) {
		const struct host_reply *r;

		receive_bytes(&io, reply_bytes);
		r = host_receive(&io.wire);
		assert_true(!r->status && r->len == BIG);
		assert_memory_equal(r->data, data, BIG);
	}
}

static void data_passes(void **state)
{
	connect_client(NULL);
	move_much_data();
}

static void data_passes_through_tls(void **state)
{
	connect_client(key);
	move_much_data();
	pass_time(11 * NS_S);
	assert_int_equal(transfer(NVME_READ, BIG)->status, NVME_SUCCESS);
	assert_int_equal(write(io.fd, data, 100), 100);
	run_server();
	assert_false(blk_has_path(&blk, BLK_PATH_ACTIVE));
}

static void tls_needs_the_key_and_its_names(void **state)
{
	open_client(&admin, wrong_key, 0);
	assert_true(strstr(last_warning, "refused") && !server.nsessions);
	close_client(&admin);
	for (int row = 0; row < 2; row++) {
		open_client(&admin, key, 0);
		host_connect(&admin.wire, row ? "nqn.host" : "nqn.other",
			     row ? NVME_UUID_NQN HOST_UUID : SUBSYSTEM, 0, 3000);
		assert_int_equal(receive(&admin)->status, NVME_HOST_NOT_ALLOWED);
		assert_true(list_is_empty(&server.subsystem.controllers));
		pass_time(5 * NS_S);
		assert_true(server.nsessions && server.timer.heap_index);
		pass_time(11 * NS_S);
		assert_int_equal(server.nsessions, 0);
		close_client(&admin);
	}
}

static void a_queue_without_a_controller_is_refused(void **state)
{
	open_client(&io, NULL, 1);
	assert_true(strstr(last_warning, "belongs to no controller") && !server.nsessions);
}

static void only_a_handshake_makes_way_for_a_new_connection(void **state)
{
	int crowd[SESSIONS_MAX];

	open_client(&admin, NULL, 0);
	open_client(&io, key, 1);
	host_connect(&io.wire, "nqn.host", SUBSYSTEM, 1, 3000);
	assert_int_equal(receive(&io)->status, NVME_SUCCESS);
	for (size_t i = 0; i < SESSIONS_MAX; i++)
		crowd[i] = adopt(true, 0);
	run_server();
	assert_int_equal(server.nsessions, SESSIONS_MAX);
	assert_int_equal(transfer(NVME_READ, BIG)->status, NVME_SUCCESS);
	for (size_t i = 0; i < SESSIONS_MAX; i++)
		close(crowd[i]);
	for (size_t i = 0; i < SESSIONS_MAX / 8; i++)
		run_server();
}

static void a_revocation_is_confirmed_after_the_last_write(void **state)
{
	open_client(&admin, NULL, 0);
	assert_string_equal(apply_grants(1), "");
	open_client(&io, NULL, 1);
	assert_string_equal(apply_grants(1), "active");
	is_volume_stalled = true;
	assert_int_equal(transfer(NVME_WRITE, XBD_BLOCK_SIZE)->status, HOST_NO_REPLY);
	assert_string_equal(apply_grants(2), "draining");
	assert_int_equal(transfer(NVME_WRITE, XBD_BLOCK_SIZE)->status, HOST_NO_REPLY);
	assert_true(io.is_closed && !server.nsessions);
	assert_string_equal(apply_grants(2), "draining");
	is_volume_stalled = false;
	run_server();
	assert_string_equal(apply_grants(2), "");
	assert_int_equal(memory.by_kind[CO_WRITE], 1);
}

static void a_revocation_ends_a_connection_before_its_connect(void **state)
{
	open_client(&admin, key, 0);
	apply_grants(2);
	run_server();
	assert_int_equal(server.nsessions, 0);
}

static void only_a_whole_path_is_reported_as_lost(void **state)
{
	open_client(&admin, NULL, 0);
	memory.now_ns += 20 * NS_S;
	run_server();
	assert_string_equal(apply_grants(1), "");
	close_client(&admin);
	connect_client(NULL);
	memory.now_ns += 3 * NS_S;
	run_server();
	assert_string_equal(apply_grants(1), "lost");
	assert_string_equal(apply_grants(1), "");
}

static void an_admin_queue_outlasts_its_io_queue_briefly(void **state)
{
	connect_client(NULL);
	close_client(&io);
	for (int seconds = 0; seconds <= 6; seconds += 6) {
		pass_time((uint64_t)seconds * NS_S);
		host_send(&admin.wire, (struct nvme_sqe){NVME_KEEP_ALIVE}, NULL, 0);
		assert_int_equal(receive(&admin)->status, NVME_SUCCESS);
	}
	pass_time(11 * NS_S);
	assert_int_equal(server.nsessions, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(data_passes),
		TEST(data_passes_through_tls),
		TEST(tls_needs_the_key_and_its_names),
		TEST(a_queue_without_a_controller_is_refused),
		TEST(only_a_handshake_makes_way_for_a_new_connection),
		TEST(a_revocation_is_confirmed_after_the_last_write),
		TEST(a_revocation_ends_a_connection_before_its_connect),
		TEST(only_a_whole_path_is_reported_as_lost),
		TEST(an_admin_queue_outlasts_its_io_queue_briefly),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
