/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/key_survey.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/ask.h"
#include "config/nets.h"

#define ANSWER_MS 1000u

/* Ask those that have not answered yet, signed with our key `id`. */
static void ask_nodes(struct key_survey *s, struct key_node *n, unsigned count, uint8_t id)
{
	struct wire_call calls[WIRE_CALLS_MAX];
	unsigned at[WIRE_CALLS_MAX], k = 0;
	struct xbd_keyring kr = s->ours;

	kr.use = id;
	for (unsigned i = 0; i < count; i++) {
		if (!n[i].why)
			continue;
		calls[k] = (struct wire_call){.send.type = XBD_T_KEYS, .answer = XBD_T_KEYS_R};
		node_address(n[i].node, &calls[k].addr);
		at[k++] = i;
	}
	wire_call_run(&kr, calls, k, ANSWER_MS);
	for (unsigned i = 0; i < k; i++) {
		struct key_node *one = &n[at[i]];

		one->why = calls[i].err	     ? wire_call_error(&calls[i])
			   : calls[i].status ? "has different keys than this machine"
					     : NULL;
		one->keys = calls[i].keys;
		one->told_by = id;
	}
}

/* Those that are still silent may have other keys. */
static void explain_silence(struct key_survey *s, struct key_node *n, unsigned count)
{
	struct sockaddr_storage addr[WIRE_CALLS_MAX];
	const char *why[WIRE_CALLS_MAX];
	unsigned at[WIRE_CALLS_MAX], k = 0;

	for (unsigned i = 0; i < count; i++)
		if (n[i].why) {
			node_address(n[i].node, &addr[k]);
			at[k++] = i;
		}
	if (!k)
		return;
	ask_compare_keys(&s->ours, addr, why, k);
	for (unsigned i = 0; i < k; i++)
		if (why[i])
			n[at[i]].why = why[i];
}

int key_survey(struct cluster *cl, const struct keys_file *f, struct key_survey *s)
{
	const struct keys_line *newest = keys_newest(f), *older = &f->line[newest == f->line];
	int err = keys_ring(f, &s->ours);

	s->nodes.node = NULL;
	s->node = NULL;
	if (err)
		return cluster_fail(cl, err, "libcrypto cannot derive keys");
	err = cluster_open(cl, false);
	if (!err)
		err = nodes_load(cl, &s->nodes);
	if (err)
		return err;
	s->node = calloc(s->nodes.n + 1, sizeof(*s->node));
	if (!s->node)
		return cluster_fail(cl, -ENOMEM, "out of memory");
	for (size_t i = 0; i < s->nodes.n; i++)
		s->node[i] = (struct key_node){.node = &s->nodes.node[i], .why = "was not queried"};
	for (size_t i = 0; i < s->nodes.n; i += WIRE_CALLS_MAX) {
		size_t left = s->nodes.n - i;
		unsigned n = left < WIRE_CALLS_MAX ? (unsigned)left : WIRE_CALLS_MAX;

		/* the newer key first: a node that answers it has it */
		ask_nodes(s, s->node + i, n, newest->id);
		if (f->n > 1)
			ask_nodes(s, s->node + i, n, older->id);
		explain_silence(s, s->node + i, n);
	}
	return 0;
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
