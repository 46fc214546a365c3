/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Passes BPF objects between processes that lack CAP_SYS_ADMIN and so cannot open them by ID.
 *
 * An offer is an abstract Unix socket: it belongs to the network namespace, like the interfaces,
 * and ends with its process. Its name has a random suffix, so nobody can occupy it in advance. A
 * thread serves it, because a program that links libxbd may not run its event loop for a long time.
 *
 * Any process can connect to such a socket or create one. Both sides therefore require that the
 * peer has the same user ID, is visible in their PID namespace, and has the capabilities for BPF.
 * A service, which root runs, is also open to other users that have these capabilities.
 */
#ifndef XBD_NET_FD_OFFER_H
#define XBD_NET_FD_OFFER_H

#include <stdbool.h>
#include <stddef.h>

#define OFFER_FDS 3u

struct fd_offer;

/* The descriptors must stay open until fd_offer_close(). NULL on failure. */
struct fd_offer *fd_offer_open(const char *topic, const int fds[OFFER_FDS]);
/* o may be NULL. */
void fd_offer_close(struct fd_offer *o);

/* Owns the descriptors, also if it returns false to get those of the next offer. */
typedef bool fd_offer_fn(void *ctx, const int fds[OFFER_FDS]);
/* Returns whether `take` has accepted an offer. Stopped processes delay it by up to a second. */
bool fd_offer_find(const char *topic, fd_offer_fn *take, void *ctx);

/* A service calls `serve` on its thread for each connection. NULL on failure. */
typedef void fd_serve_fn(void *ctx, int connection);
struct fd_offer *fd_service_open(const char *topic, fd_serve_fn *serve, void *ctx);
/* A connection, which is closed by clofork_close(); -ENOENT = there is no such service. */
int fd_service_connect(const char *topic);
/* One message of exactly `size` bytes, and *fd or -1. Waits briefly. 0 or negative errno. */
int fd_offer_receive(int connection, void *data, size_t size, int *fd);

#endif
