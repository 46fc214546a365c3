/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The start of a handshake, for a process that has no volume open: until the client names an
 * export. That option stays in the socket, for the server that adopts the connection (parking.h).
 */
#ifndef XBD_NBD_GREETER_H
#define XBD_NBD_GREETER_H

#include "base/name.h"
#include "sys/io/parcel.h"

#define NBD_GREETER_NAME_BYTES (2 * XBD_NAME_MAX + 2)

struct nbd_greeter {
	int fd;
	bool has_flags, fixed, no_zeroes, structured, extended, awaits_tls;
	unsigned options;
};

enum nbd_greeting {
	NBD_GREETING_WAITS,
	NBD_GREETING_NAMED,
	NBD_GREETING_ENDED, /* the caller closes the connection */
};

/* A connection was accepted. False: its client has left. */
bool nbd_greeter_start(struct nbd_greeter *g, int fd);
/*
 * When the socket is readable. The client may ask for `volume`, by default, or for VOLUME@NAME;
 * `name` gets which. With a `refusal`, every export is refused with that text.
 */
enum nbd_greeting nbd_greeter_run(struct nbd_greeter *g, const char *volume, const char *refusal,
				  char name[NBD_GREETER_NAME_BYTES]);
/* In its place, for a client that must use TLS. NAMED: its ClientHello comes next. */
enum nbd_greeting nbd_greeter_await_tls(struct nbd_greeter *g);

/* A new entry for a parcel's connections. */
json_t *nbd_greeter_save(const struct nbd_greeter *g, struct parcel *p);
/* Takes the descriptor. False: the entry has none. */
bool nbd_greeter_restore(struct nbd_greeter *g, struct parcel *p, const json_t *entry);

#endif
