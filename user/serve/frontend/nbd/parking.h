/* SPDX-License-Identifier: BSD-2-Clause */
/* Connections of the Unix socket pass from one server to another between two commands. */
#ifndef XBD_NBD_PARKING_H
#define XBD_NBD_PARKING_H

#include "serve/frontend/admission.h"
#include "serve/frontend/nbd/server.h"
#include "sys/io/parcel.h"

/* While it is paused, no further command begins. True: all connections can be parked. */
bool nbd_server_pause(struct nbd_server *s, bool is_paused);
/* Appends an entry for each connection that can be parked, and ends its session. */
void nbd_server_park(struct nbd_server *s, struct parcel *p, json_t *entries);
/* Takes the connection of such an entry, of a greeter, or of an entry with only a socket.
 * parked: see channel_state.h. */
void nbd_server_adopt(struct nbd_server *s, struct parcel *p, const json_t *entry,
		      const struct writer_record *parked);
/* For the connections that the portal has admitted: as apply_grants of struct frontend_ops. */
bool nbd_server_apply_grants(struct nbd_server *s, const struct grants *grants, json_t *paths);

#endif
