/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/key_survey.h"

#include <arpa/inet.h>

#include "sys/config/nets.h"

#define ANSWER_MS 1000u

static int take_keys(void *ours, struct wire_call *call)
{
	struct key_node *n = call->tag.subject;

	n->why = call->err	? wire_call_error(call)
		 : call->status ? ask_describe_keys(ours, false)
				: NULL;
	n->keys = call->keys;
	n->told_by = (uint8_t)call->tag.index;
	return 0;
}

/* Queries the nodes that have not replied yet, signed with our key `id`. */
static int ask_nodes(struct cluster *cl, struct key_survey *s, uint8_t id)
{
	struct xbd_keyring keys = s->ours;
	struct ask a = {cl, ANSWER_MS, take_keys, &s->ours, &keys};

	keys.use = id;
	for (struct key_node *n = s->node; n < s->node + s->nodes.n; n++)
		if (n->why)
			ask_add(&a, node_call(n->node, (struct xbd_send){.type = XBD_T_KEYS},
					      XBD_T_KEYS_R, (struct call_tag){n, id, 0}));
	return ask_finish(&a);
}

int key_survey(struct cluster *cl, const struct keys_file *f, struct key_survey *s)
{
	const struct keys_line *newest = keys_newest(f), *older = &f->line[newest == f->line];
	int err = keys_ring(f, &s->ours);

	s->nodes = (struct nodes){0};
	s->node = NULL;
	if (err)
		return cluster_fail(cl, err, "libcrypto cannot derive keys");
	err = cluster_open(cl, false) ?: nodes_load(cl, &s->nodes);
	if (err)
		return err;
	s->node = calloc(s->nodes.n + 1, sizeof(*s->node));
	if (!s->node)
		return cluster_fail_memory(cl);
	for (size_t i = 0; i < s->nodes.n; i++)
		s->node[i] = (struct key_node){.node = &s->nodes.node[i], .why = "was not queried"};
	err = ask_nodes(cl, s, newest->id); /* first: a node that replies to it has it */
	return err || f->n < 2 ? err : ask_nodes(cl, s, older->id);
}

void key_survey_free(struct key_survey *s)
{
	free(s->node);
	nodes_free(&s->nodes);
}

bool key_is_known(const struct key_survey *s, const struct key_node *n, unsigned id)
{
	return !n->why && n->keys.known >> id & 1 &&
	       n->keys.fingerprint[id] == s->ours.fingerprint[id];
}

const char *key_user(const struct key_node *n, unsigned id, char buf[INET6_ADDRSTRLEN])
{
	const uint8_t *a = n->keys.from[id];
	struct in6_addr six;

	memcpy(&six, a, sizeof(six));
	if (IN6_IS_ADDR_V4MAPPED(&six))
		return inet_ntop(AF_INET, a + 12, buf, INET6_ADDRSTRLEN);
	return inet_ntop(AF_INET6, a, buf, INET6_ADDRSTRLEN);
}

bool key_user_is_here(const struct key_node *n, unsigned id)
{
	struct sockaddr_storage addr;
	char user[INET6_ADDRSTRLEN];
	socklen_t len;

	return !text_addr(key_user(n, id, user), 0, &addr, &len, NULL, 0) &&
	       is_own_address(&addr, len);
}
