/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Where meta_is_remote, a command reaches the export of a volume on another host by way of the
 * records: it puts a request of the control socket under the key relay/VOLUME, and the export puts
 * its answer in that place. A request may be done twice, and one that timed out may have been done.
 */
#ifndef XBD_META_RELAY_H
#define XBD_META_RELAY_H

#include <jansson.h>

#include "control/meta/meta.h"

/* For the command. *answer is a new reference. -ETIME: no export has answered. */
int meta_relay_ask(struct meta *m, const char *volume, const json_t *request, unsigned timeout_ms,
		   json_t **answer);

/* Starts zeroed, except for the first two fields. */
struct meta_call {
	const char *volume;
	const json_t *request;
	json_t *answer; /* a new reference, also after an error; NULL = none */
	json_int_t id;
	uint64_t version; /* of the key while it has this request or its answer; else 0 */
};

/* The same for several volumes in parallel. */
int meta_relay_ask_all(struct meta *m, struct meta_call *calls, unsigned n, unsigned timeout_ms);

/* A request as the export finds it. */
struct meta_relayed {
	json_int_t id; /* random, never 0 */
	uint64_t version;
	json_t *request; /* a new reference; NULL = none waits */
};

/* For the export, when meta_watch says META_RELAYED. */
int meta_relay_read(struct meta *m, const char *volume, struct meta_relayed *out);
/* -XBD_ESTALE: the command has given up, or another one asks. */
int meta_relay_answer(struct meta *m, const char *volume, const struct meta_relayed *r,
		      const json_t *answer);

#endif
