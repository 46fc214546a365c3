/* SPDX-License-Identifier: BSD-2-Clause */
/* Gives stores their names, addresses and all else that "xbd host apply" would. */
#ifndef XBD_SETUP_SEAT_H
#define XBD_SETUP_SEAT_H

#include "ops/host/divide.h"
#include "ops/members/registry.h"
#include "ops/setup/format.h"

#define SEAT_PART_NAME "%s-%u"

/* A disk that is to become a node. NULL = the default. */
struct join_request {
	struct store_request store;
	const char *name, *listen, *class;
	const char *replaces; /* the node whose disk is dead */
	const struct registry *registry;
};

/* What a store of this machine got. */
struct host_seat {
	char name[XBD_NAME_MAX + 1];
	char listen[SERVER_ADDRESS_MAX + 8];
	char more[XBD_MORE_TEXT];
	struct xbd_uuid store;
	bool inherited; /* it has the name of a disk that is gone */
};

/* Before formatting: fails if the host's settings are invalid, or another disk has the name. */
int seat_check(const struct setup *u, const struct join_request *r);
/* Writes the settings of the store. */
int seat_store(const struct setup *u, const struct join_request *r, struct host_seat *out);
/*
 * Gives the stores of this machine that are registered as nodes their names and ports again, as
 * after a reinstallation. files: stores that are no disks.
 */
int seat_registered(const struct setup *u, const struct registry *r, const char *const *files,
		    size_t n);
/* Names the stores that a divided disk holds already. */
int seat_parts(const struct setup *u, const struct divided *parts, const char *prefix);

#endif
