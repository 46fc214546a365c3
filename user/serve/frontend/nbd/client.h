/* SPDX-License-Identifier: BSD-2-Clause */
/* The client's side of the handshake, for a connection that the kernel takes over. Blocking. */
#ifndef XBD_NBD_CLIENT_H
#define XBD_NBD_CLIENT_H

#include <stdint.h>

#define NBD_CLIENT_WHY 256

struct nbd_offer {
	uint64_t size;	/* bytes */
	uint16_t flags; /* of the transmission: wire.h */
};

/*
 * Connect to the Unix socket at `path` and choose the export `name`. Returns the socket, on which
 * commands can be sent now, or negative errno and one line in why (NBD_CLIENT_WHY).
 */
int nbd_client_dial(const char *path, const char *name, struct nbd_offer *offer, char *why);

#endif
