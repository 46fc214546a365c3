/* SPDX-License-Identifier: BSD-2-Clause */
/* Passes what direct reads need from a node to the exports of its host, as in fd_offer.h. */
#ifndef XBD_NET_DIRECT_OFFER_H
#define XBD_NET_DIRECT_OFFER_H

#include "base/uuid.h"

/* `lifeline` is a pipe, which hangs up when the offer ends. */
struct direct_fds {
	int disk, memory, lifeline;
};

struct direct_offer;

/* Owns `disk`, which may be an error; borrows `memory`. NULL on failure. */
struct direct_offer *direct_offer_open(const struct xbd_uuid *store, int disk, int memory);
/* o may be NULL. */
void direct_offer_close(struct direct_offer *o);
/* May block for a second. The descriptors are closed by clofork_close(). */
bool direct_offer_find(const struct xbd_uuid *store, struct direct_fds *out);

#endif
