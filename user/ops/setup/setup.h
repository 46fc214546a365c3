/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Takes this machine from installed packages to running, registered nodes. Each operation can be
 * repeated after a kill, and then does only what is missing.
 *
 *   member            "xbd cluster init" and "join", once ops/members has admitted the host
 *   join              one disk: checks, formats, starts and registers it
 *   seat              a store's name, address and settings
 *   format, offline   a new store; one that no daemon serves
 */
#ifndef XBD_SETUP_SETUP_H
#define XBD_SETUP_SETUP_H

#include "control/cluster.h"
#include "ops/host/apply.h"

struct setup {
	struct cluster *cl;
	const struct xbd_conf *conf; /* node.listen has the address of a managed host */
	const char *config;	     /* its file; NULL = the default */
	bool is_managed;
	apply_fn *tell; /* gets each step as a line */
	void *ctx;
};

void setup_tell(const struct setup *u, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* The machine with its plan and its daemons. Starts zeroed; machine_free follows in any case. */
struct machine {
	struct host *host;
	struct reports daemons;
};

int machine_read(const struct setup *u, struct machine *m);
void machine_free(struct machine *m);
/* apply_plan(), and XDP on the NICs. */
int machine_apply(const struct setup *u, struct apply *a);
/* Names the daemons whose settings `a` has changed. */
void machine_note_restarts(const struct setup *u, const struct machine *m, const struct apply *a);

/* The path of xbdd beside this program. Else false, and its name, for PATH to find it. */
bool setup_find_xbdd(char *buf, size_t size);
int setup_check_xbdd(struct cluster *cl);

#endif
