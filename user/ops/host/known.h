/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What the stores of this machine had so far: by their files, by the machine's configuration if it
 * names one, and by the daemons that run, which may have been started with options. The first of
 * these that knows a store decides.
 */
#ifndef XBD_HOST_KNOWN_H
#define XBD_HOST_KNOWN_H

#include "sys/config/config.h"
#include "engine/health/status.h"
#include "ops/host/inventory.h"
#include "ops/host/record.h"

struct known {
	struct server_seat seat[SERVER_SEATS_MAX];
	size_t seats;
	uint16_t taken[SERVER_SEATS_MAX]; /* UDP ports of witnesses */
	size_t takens;
};

bool known_has_seat(const struct known *k, const struct xbd_uuid *store);

/* The settings of stores in `dir`, over those of the machine. */
struct known_files {
	const char *dir, *config;
	const struct xbd_conf *conf;
	const json_t *record;
};

/* 0 or negative error: a file is wrong, `why` says which line. */
int known_read_files(struct known *k, struct inventory *inv, const struct known_files *files,
		     char *why, size_t why_size);
void known_add_settings(struct known *k, struct inventory *inv, const struct xbd_conf *conf);
/* What somebody wants for a store; NULL = no matter. */
struct known_wish {
	const char *name;
	const char *listen; /* the port stays or is chosen if this names none */
	bool replace; /* the store that has the name gives it up, even if its disk is still there */
};

/* 0, or -EEXIST with `why`: another store has that, or this one has another name. */
int known_wish_store(struct known *k, struct inventory *inv, const char *path,
		     const struct known_wish *wish, char *why, size_t why_size);
void known_add_daemons(struct known *k, struct inventory *inv, const struct reports *daemons);

#endif
