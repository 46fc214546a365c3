/* SPDX-License-Identifier: BSD-2-Clause */
/* What a host's record means for its nodes and for lists of standbys, and who may change it. Pure.
 */
#ifndef XBD_MEMBERS_RECORD_H
#define XBD_MEMBERS_RECORD_H

#include "control/meta/meta.h"
#include "ops/members/roster.h"

/* NULL = as it is. An empty rack or zone removes it. */
struct host_change {
	const char *name, *rack, *zone;
};

/* After an error, which `why` explains, the roster must be discarded. */
int record_change(json_t *roster, json_t *host, const struct host_change *change, char *why,
		  size_t why_size);
int record_move(json_t *roster, json_t *host, const char *address, char *why, size_t why_size);

/*
 * Lists the host's nodes in its record, and takes them off other hosts. If "xbd node add" has given
 * one of them a rack or zone since the last call, the host gets it.
 */
void record_claim_nodes(json_t *roster, json_t *host, const struct meta_node *own, size_t n);
/* Gives a node of the host its labels. True if that changes it. */
bool record_label_node(const json_t *roster, const json_t *host, struct meta_node *n);
/* After all nodes have their labels. */
void record_note_labels(json_t *host);

/* A new text with the host's moved addresses replaced, or NULL if it has none of them. */
char *record_move_addresses(const json_t *host, const char *text);

/*
 * The changes of a volume's list that are up to this host. True if there are any. has_all: the
 * volume is to have every host that can serve it.
 */
bool record_follow_standbys(const json_t *roster, const json_t *host, bool has_all,
			    struct meta_standbys *list);

#endif
