/* SPDX-License-Identifier: BSD-2-Clause */
/* Which node knows and uses which key. */
#ifndef XBD_CONTROL_QUERY_KEY_SURVEY_H
#define XBD_CONTROL_QUERY_KEY_SURVEY_H

#include <netinet/in.h>

#include "control/query/nodes.h"
#include "sys/keys/keys.h"

/* What a node says about its keys. */
struct key_node {
	const struct meta_node *node;
	const char *why; /* it says nothing, and this is the reason; NULL = it does */
	struct xbd_keys keys;
	uint8_t told_by; /* id of the key that this was signed with: the newest that it has */
};

struct key_survey {
	struct nodes nodes;
	struct key_node *node; /* nodes.n of them */
	struct xbd_keyring ours;
};

/* Opens the metadata and asks all its nodes. key_survey_free follows in any case. */
int key_survey(struct cluster *cl, const struct keys_file *f, struct key_survey *s);
void key_survey_free(struct key_survey *s);
/* Does the node accept our key `id`? */
bool key_is_known(const struct key_survey *s, const struct key_node *n, unsigned id);
/* "10.0.0.9" or "fd00::9": the machine that the node has last received this key from. */
const char *key_user(const struct key_node *n, unsigned id, char buf[INET6_ADDRSTRLEN]);
/* Is that this machine? */
bool key_user_is_here(const struct key_node *n, unsigned id);

#endif
