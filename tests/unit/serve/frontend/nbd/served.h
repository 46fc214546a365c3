/* SPDX-License-Identifier: BSD-2-Clause */
/* The NBD server on real sockets with a backend in memory, driven turn by turn beside its clients.
 */
#ifndef XBD_TEST_NBD_SERVED_H
#define XBD_TEST_NBD_SERVED_H

#include <netinet/in.h>

#include "../../../engine/block/memory.h"
#include "serve/frontend/nbd/server.h"
#include "serve/frontend/nbd/wire.h"

#define SIZE (8u << 20)

/* Of the test that runs: a directory, and the server's socket in it. */
extern char dir[64], path[96];

struct fixture {
	struct loop loop;
	struct memory memory;
	struct blk blk;
	struct blk_config blk_cfg;
	struct nbd_server_config cfg;
	struct nbd_server *server;
	int listener; /* of `path`; each turn passes one connection on */
	char why[NBD_WHY];
};

int setup(void **state);
int teardown(void **state);
int open_server(struct fixture *f);
void close_server(struct fixture *f);
void turns(struct fixture *f, unsigned n);

int dial(void);
void say(int fd, const void *bytes, size_t n);
/* Read exactly n bytes while the server and its backend run. */
void hear(struct fixture *f, int fd, void *bytes, size_t n);
/* The server hangs up; closes the socket. */
void hear_end(struct fixture *f, int fd);
/* A connection with simple replies; returns its socket. */
int ready(struct fixture *f);
int ready_tcp(struct fixture *f, const struct sockaddr_in *in);
void command(int fd, unsigned type, uint64_t handle, uint64_t offset, uint32_t len);
/* A reply without an error, to whatever command. */
void hear_any(struct fixture *f, int fd);
void hear_simple(struct fixture *f, int fd, uint64_t handle);

#define TEST(fn) cmocka_unit_test_setup_teardown(fn, setup, teardown)

#endif
