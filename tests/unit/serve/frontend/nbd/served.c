/* SPDX-License-Identifier: BSD-2-Clause */
#include "served.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#include <cmocka.h>

#include "sys/io/unix.h"

char dir[64], path[96];

int setup(void **state)
{
	struct fixture *f = calloc(1, sizeof(*f));

	if (!f || loop_init(&f->loop, 64, 8))
		return -1;
	snprintf(dir, sizeof(dir), "/tmp/xbd-nbd-XXXXXX");
	if (!mkdtemp(dir) || memory_init(&f->memory, SIZE, 4096))
		return -1;
	snprintf(path, sizeof(path), "%s/sock", dir);
	f->cfg.export = (struct nbd_export){.name = "vol"};
	f->cfg.conns_max = 64;
	f->blk_cfg.now_ns = &f->loop.now_ns;
	f->listener = unix_listen(path, NULL, &(struct unix_file){0}, f->why);
	*state = f;
	return f->listener < 0 || fcntl(f->listener, F_SETFL, O_NONBLOCK) ? -1 : 0;
}

int teardown(void **state)
{
	struct fixture *f = *state;

	close_server(f);
	blk_free(&f->blk);
	loop_free(&f->loop);
	memory_free(&f->memory);
	close(f->listener);
	unlink(path);
	rmdir(dir);
	free(f);
	return 0;
}

int open_server(struct fixture *f)
{
	int err;

	blk_free(&f->blk);
	f->blk_cfg.channels_max = f->cfg.conns_max + (f->cfg.tcp ? NBD_UNIX_RESERVE : 0);
	err = memory_attach(&f->memory, &f->blk, f->blk_cfg)
		      ?: nbd_server_open(&f->server, &f->loop, &f->blk, &f->cfg, f->why);
	if (!err)
		nbd_server_accept(f->server);
	return err;
}

void close_server(struct fixture *f)
{
	while (!nbd_server_disconnect(f->server))
		assert_int_equal(loop_turn(&f->loop, true), 0);
	nbd_server_close(f->server);
	f->server = NULL;
}

void turns(struct fixture *f, unsigned n)
{
	int fd;

	while (n--) {
		assert_int_equal(loop_turn(&f->loop, false), 0);
		if (!f->server)
			continue;
		if ((fd = accept4(f->listener, NULL, NULL, SOCK_CLOEXEC)) >= 0)
			nbd_server_take(f->server, fd);
		blk_run(&f->blk);
		nbd_server_run(f->server);
		blk_end_turn(&f->blk);
	}
}

int dial(void)
{
	struct sockaddr_un un = {.sun_family = AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	memcpy(un.sun_path, path, strlen(path));
	assert_true(fd >= 0);
	assert_int_equal(connect(fd, (struct sockaddr *)&un, sizeof(un)), 0);
	return fd;
}

void say(int fd, const void *bytes, size_t n)
{
	assert_int_equal(send(fd, bytes, n, MSG_NOSIGNAL), n);
}

/* TCP may need some 200 ms to go on after a full window, however fast the processor is. */
static bool is_patient(struct fixture *f, uint64_t *until_ns)
{
	if (!*until_ns)
		*until_ns = loop_now(&f->loop) + 10 * 1000000000ull;
	return loop_now(&f->loop) < *until_ns;
}

void hear(struct fixture *f, int fd, void *bytes, size_t n)
{
	uint64_t until_ns = 0;

	while (n && is_patient(f, &until_ns)) {
		ssize_t got = recv(fd, bytes, n, MSG_DONTWAIT);

		if (got > 0) {
			bytes = (uint8_t *)bytes + got;
			n -= (size_t)got;
			continue;
		}
		assert_true(got < 0 && errno == EAGAIN);
		turns(f, 1);
		memory_run(&f->memory, 1000);
	}
	assert_int_equal(n, 0);
}

void hear_end(struct fixture *f, int fd)
{
	uint8_t b[64];
	uint64_t until_ns = 0;
	ssize_t got = -1;

	while (got && is_patient(f, &until_ns)) {
		turns(f, 1);
		got = recv(fd, b, sizeof(b), MSG_DONTWAIT);
		if (got < 0 && errno == ECONNRESET)
			got = 0;
	}
	assert_int_equal(got, 0);
	close(fd);
	turns(f, 3);
}

static int shake_hands(struct fixture *f, int fd)
{
	uint8_t b[64];

	hear(f, fd, b, NBD_GREETING_BYTES);
	say(fd, "\0\0\0\3IHAVEOPT\0\0\0\1\0\0\0\3vol", 23);
	hear(f, fd, b, 10);
	return fd;
}

int ready(struct fixture *f)
{
	return shake_hands(f, dial());
}

int ready_tcp(struct fixture *f, const struct sockaddr_in *in)
{
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	assert_int_equal(connect(fd, (const struct sockaddr *)in, sizeof(*in)), 0);
	return shake_hands(f, fd);
}

void command(int fd, unsigned type, uint64_t handle, uint64_t offset, uint32_t len)
{
	uint8_t b[NBD_REQUEST_BYTES], *at = b;

	at = nbd_put32(at, NBD_REQUEST_MAGIC);
	at = nbd_put16(at, 0);
	at = nbd_put16(at, (uint16_t)type);
	at = nbd_put64(at, handle);
	at = nbd_put64(at, offset);
	nbd_put32(at, len);
	say(fd, b, sizeof(b));
}

void hear_simple(struct fixture *f, int fd, uint64_t handle)
{
	uint8_t b[NBD_SIMPLE_BYTES];

	hear(f, fd, b, sizeof(b));
	assert_int_equal(nbd_get32(b), NBD_SIMPLE_MAGIC);
	assert_int_equal(nbd_get32(b + 4), 0);
	assert_int_equal(nbd_get64(b + 8), handle);
}

void hear_any(struct fixture *f, int fd)
{
	uint8_t b[NBD_SIMPLE_BYTES];

	hear(f, fd, b, sizeof(b));
	assert_int_equal(nbd_get32(b), NBD_SIMPLE_MAGIC);
	assert_int_equal(nbd_get32(b + 4), 0);
}
