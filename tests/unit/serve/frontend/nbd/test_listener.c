/* SPDX-License-Identifier: BSD-2-Clause */
/* Which clients get in, and whether those inside leave room for others. */
#include <arpa/inet.h>
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "memory.h"
#include "serve/frontend/nbd/socket.h"
#include "engine/block/device.h"
#include "serve/frontend/nbd/server.h"

#define CLIENTS 20u

struct fixture {
	struct loop loop;
	struct nbd_server_config cfg;
	struct nbd_server *server;
	char why[NBD_WHY], line[512];
	unsigned lines;
	bool open; /* admit says */
};

static bool is_allowed(void *ctx, const struct sockaddr *peer)
{
	return ((struct fixture *)ctx)->open;
}

static void note_line(void *ctx, const char *text)
{
	struct fixture *f = ctx;

	f->lines++;
	snprintf(f->line, sizeof(f->line), "%s", text);
}

static void open_server(struct fixture *f, struct sockaddr_storage *tcp)
{
	static struct blk unused; /* no client gets as far as a request */

	unused.cfg.pages = &system_pages;
	list_init(&unused.channels);
	f->cfg.callbacks = (struct nbd_callbacks){f, is_allowed, note_line};
	f->cfg.conns_max = 64;
	assert_int_equal(loop_init(&f->loop, 64, 8), 0);
	f->cfg.export = (struct nbd_export){.name = "vol"};
	f->cfg.tcp = tcp;
	assert_int_equal(nbd_server_open(&f->server, &f->loop, &unused, &f->cfg, f->why), 0);
	nbd_server_accept(f->server);
}

static void close_server(struct fixture *f)
{
	while (!nbd_server_disconnect(f->server))
		assert_int_equal(loop_turn(&f->loop, true), 0);
	nbd_server_close(f->server);
	loop_free(&f->loop);
}

/* Connect, and say whether a greeting came. */
static bool gets_greeting(struct fixture *f, struct sockaddr_in addr)
{
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	ssize_t got = -1;
	uint8_t b[32];

	addr.sin_port = htons(nbd_server_port(f->server));
	assert_int_equal(connect(fd, (struct sockaddr *)&addr, sizeof(addr)), 0);
	for (unsigned i = 0; got < 0 && i < 100000; i++) {
		assert_int_equal(loop_turn(&f->loop, false), 0);
		nbd_server_run(f->server);
		got = recv(fd, b, sizeof(b), MSG_DONTWAIT);
	}
	close(fd);
	assert_true(got >= 0);
	return got > 0;
}

static void an_address_not_allowed_is_refused_and_logged(void **state)
{
	struct sockaddr_storage tcp = {0};
	struct sockaddr_in *in = (struct sockaddr_in *)&tcp;
	struct fixture f = {.open = true};

	in->sin_family = AF_INET;
	in->sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	open_server(&f, &tcp);
	assert_true(gets_greeting(&f, *in));
	assert_int_equal(f.lines, 0);
	f.open = false;
	assert_false(gets_greeting(&f, *in));
	assert_int_equal(f.lines, 1);
	assert_non_null(strstr(f.line, "client 127.0.0.1 refused: its address"));
	for (unsigned i = 0; i < 50; i++)
		assert_false(gets_greeting(&f, *in));
	assert_int_equal(nbd_server_counters(f.server)->e_address, 51);
	assert_true(f.lines <= 10);
	close_server(&f);
}

static void the_socket_gets_its_group_and_mode(void **state)
{
	struct unix_access access = {.mode = 0600, .group = getgid()};
	struct unix_file file;
	char dir[] = "/tmp/xbd-listener-XXXXXX", path[64], why[NBD_WHY];
	struct stat st;
	int fd;

	assert_non_null(mkdtemp(dir));
	snprintf(path, sizeof(path), "%s/sock", dir);
	if (getuid() == 0)
		access.group = 1;
	fd = unix_listen(path, &access, &file, why);
	assert_true(fd >= 0);
	assert_int_equal(stat(path, &st), 0);
	assert_int_equal(st.st_mode & 07777, 0600);
	assert_int_equal(st.st_gid, access.group);
	close(fd);
	unix_remove_file(&file);
	rmdir(dir);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_address_not_allowed_is_refused_and_logged),
		cmocka_unit_test(the_socket_gets_its_group_and_mode),
	};

	return cmocka_run_group_tests(tests, NULL, NULL) != 0;
}
