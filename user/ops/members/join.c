/* SPDX-License-Identifier: BSD-2-Clause */
/* The new host's side of a join: a check that changes nothing, then the join itself. */
#include <unistd.h>

#include "base/guard.h"
#include "sys/io/clock.h"
#include "ops/members/apply.h"
#include "ops/members/members.h"
#include "ops/members/prerequisites.h"
#include "ops/members/server.h"
#include "ops/node/key_rotation.h"

#define CONNECT_MS 5000

struct join {
	struct site *s;
	struct newcomer *n;
	const struct token *token;
	struct request request;
};

/* The secret is sent only to a peer that has a certificate from the pinned CA. */
static int call_inviter(struct join *j, enum request_op op, json_t **reply)
{
	struct channel c = {.deadline_ms = clock_now_ms() + CONNECT_MS, .fd = -1};
	AUTO_CERT *cert = pki_issue(j->s->key, j->n->name, j->n->address, NULL, NULL);
	SSL_CTX *context = channel_context(j->s->key, cert, NULL);
	const char *to = j->token->address;
	json_auto_t *request = NULL;
	int err = channel_connect(&c, j->n->address, to, PORT_AGENT)
			  ?: channel_start_tls(&c, context, false);
	bool is_pinned = !err && !GUARD(INVITER_PINNED, !channel_peer_has_pin(&c, j->token->pin));

	j->request.op = op;
	j->request.time = time(NULL);
	request = request_pack(&j->request);
	c.deadline_ms += SERVER_REQUEST_MS;
	if (is_pinned)
		err = channel_call(&c, request, reply);
	channel_close(&c);
	SSL_CTX_free(context);
	if (err)
		return site_fail(
			j->s, META_EUNREACHABLE,
			"no reply from TCP port %u of %s, which made the token (%s): check "
			"the firewalls and that xbd-agent runs there, or get a token from "
			"another host",
			PORT_AGENT, to, strerror(-err));
	if (!is_pinned)
		return site_fail(
			j->s, -EKEYREJECTED,
			"%s does not have the CA that the token names: the token is for "
			"another cluster, or older than the last key rotation; get a new one "
			"with \"xbd cluster invite\"",
			to);
	if (!*get_text(*reply, "error"))
		return 0;
	err = (int)get_number(*reply, "errno");
	return site_fail(j->s, err > 0 ? -err : -EPROTO, "%s", get_text(*reply, "error"));
}

static int check_voters(struct join *j, const json_t *voters)
{
	const char *failed = NULL;
	size_t reached = 0;

	FOR_ITEMS (v, voters) {
		struct channel c = {.deadline_ms = clock_now_ms() + SITE_QUERY_MS, .fd = -1};
		const char *to = json_string_value(v) ?: "";
		int err = channel_connect(&c, j->n->address, to, PORT_CLIENT);

		channel_close(&c);
		c.deadline_ms = clock_now_ms() + SITE_QUERY_MS;
		if (!err && j->n->can_vote)
			err = channel_connect(&c, j->n->address, to, PORT_PEER);
		channel_close(&c);
		reached += !err;
		failed = err ? to : failed;
	}
	if (!failed || 2 * reached > json_array_size(voters))
		return 0;
	return site_fail(j->s, -ECONNREFUSED,
			 "cannot reach etcd on %s: open the TCP ports %u to %u between all hosts",
			 failed, PORT_PEER, PORT_AGENT);
}

/* Joining replaces the location of the metadata and the key, on which daemons may depend. */
static int check_other_cluster(struct join *j, const json_t *reply, const struct xbd_uuid *uuid)
{
	struct site *s = j->s;
	json_auto_t *own = json_load_file(SITE_ROSTER, 0, NULL);
	const char *path = keys_path(s->conf.key_file);
	struct xbd_keyring ring;
	struct meta_cluster record;
	struct meta *m = NULL;
	bool has_key = false, is_other;

	if (own && GUARD(JOIN_KEEPS_ROSTER, strcmp(get_text(own, "uuid"), get_text(reply, "uuid"))))
		return site_fail(
			s, -XBD_EEXISTS,
			"this host is in another cluster: see \"Starting over\" in xbd(7)");
	if (own || get_flag(reply, "member"))
		return 0;
	is_other =
		!meta_open_with(&m, s->conf.meta, &(struct meta_options){&s->conf.etcd}, NULL, 0) &&
		!meta_cluster_get(m, &record) && !uuid_equal(&record.uuid, uuid);
	meta_close(m);
	if (GUARD(JOIN_KEEPS_METADATA, is_other))
		return site_fail(s, -XBD_EEXISTS,
				 "this host uses the metadata of another cluster, in %s",
				 s->conf.meta);
	if (access(path, F_OK))
		return 0;
	if (keys_load(path, &ring, s->cl.why, sizeof(s->cl.why)))
		return -XBD_ECONFIG;
	for (unsigned id = 0; id < XBD_KEYS; id++)
		has_key |= ring.live >> id & 1 &&
			   ring.fingerprint[id] == get_number(reply, "fingerprint");
	return !GUARD(JOIN_KEEPS_KEY, !has_key)
		       ? 0
		       : site_fail(s, -XBD_EEXISTS,
				   "%s is not this cluster's key: move it away if no other "
				   "cluster needs it on this host",
				   path);
}

/* Only 0.1.3 can be told from 0.1.6 here. Later releases name themselves in "xbd". */
static int check_version(struct join *j, const json_t *reply)
{
	if (json_object_get(reply, "xbd") || json_object_get(reply, "etcd"))
		return 0;
	return site_fail(j->s, -EOPNOTSUPP,
			 "xbd on %s, which made the token, is too old or cannot reach etcd: see "
			 "its \"xbd status\", or first upgrade that cluster, "
			 "see \"Upgrading\" in xbd(7)",
			 j->token->address);
}

static int check_all(struct join *j, bool *is_member)
{
	json_auto_t *reply = NULL;
	struct ports_held ports;
	struct xbd_uuid uuid = {0};
	int err = ports_hold(j->s, j->n, &ports);

	j->request.probe_tcp = ports.tcp[0] >= 0 && ports.tcp[PORT_AGENT - PORT_PEER] >= 0;
	j->request.probe_udp = ports.udp >= 0;
	err = err ?: call_inviter(j, REQUEST_CHECK, &reply) ?: check_version(j, reply);
	err = err ?: ports_check_udp(j->s, &ports, j->token->address, j->request.mtu);
	ports_release(&ports);
	if (!err && j->n->can_vote)
		err = prerequisites_check_etcd(j->s, get_text(reply, "etcd"));
	xbd_uuid_parse(get_text(reply, "uuid"), &uuid);
	*is_member = get_flag(reply, "member");
	return err ?: check_voters(j, json_object_get(reply, "voters"))
	 ?: check_other_cluster(j, reply, &uuid) ?: preflight_disks(j->s, j->n, &uuid);
}

/*
 * The key is stored before the request, so that the cluster recognizes a repeat. A host that was
 * removed gets a new one.
 */
static int make_identity(struct site *s)
{
	AUTO_TEXT *pem = NULL;

	(void)SYSTEMCTL(s, "stop", UNIT_AGENT, UNIT_ETCD);
	(void)unlink(SITE_ETCD_ENV);
	EVP_PKEY_free(s->key);
	s->key = pki_new_host_key();
	pem = pki_format(s->key, NULL);
	return site_write(s, SITE_HOST_PEM, pem, SITE_DAEMONS);
}

static int install(struct site *s, const json_t *reply, bool is_member)
{
	json_auto_t *stored = json_load_file(SITE_ROSTER, 0, NULL);
	json_t *roster = json_object_get(reply, "roster");
	const char *path = keys_path(s->conf.key_file);
	int err = 0;

	if (!roster_is_valid(roster) || !roster_find(roster, "key", PKI_PUBLIC(s->key)) ||
	    !*get_text(reply, "keys"))
		return site_fail(
			s, -XBD_EFORMAT,
			"the cluster's reply is not understood: install the version of xbd "
			"that the other hosts have");
	/* A member's agent maintains these itself. */
	if (!is_member || !site_exists() || access(path, F_OK) || access(SITE_CA_KEY, F_OK))
		err = key_make_directory(&s->cl)
			      ?: site_write(s, path, get_text(reply, "keys"), SITE_DAEMONS)
			      ?: site_write(s, SITE_CA_KEY, get_text(reply, "ca_key"), SITE_ROOT);
	/* The roster from before an adoption has the same UUID, and may have a higher version. */
	if (!err && stored && !roster_find(stored, "key", PKI_PUBLIC(s->key))) {
		apply_key_to_daemons(s);
		(void)unlink(SITE_ROSTER);
	}
	return err ?: site_adopt(s, roster) ?: apply_files(s);
}

/* In what a join can set. Each one also seals the CA's key anew. */
static bool is_same_host(const json_t *a, const json_t *b)
{
	static const char *const keys[] = {"name", "address", "role", "rack", "zone", NULL};

	for (const char *const *key = keys; *key; key++)
		if (strcmp(get_text(a, *key), get_text(b, *key)))
			return false;
	return get_flag(a, "can_vote") == get_flag(b, "can_vote");
}

int members_join(struct site *s, struct newcomer *n, const struct token *t)
{
	struct join j = {s, n, t, {.role = n->role, .replace = n->replace}};
	AUTO_TEXT *pem = foreign_read(SITE_HOST_PEM, SITE_FILE_MAX);
	json_auto_t *reply = NULL, *own = json_load_file(SITE_ROSTER, 0, NULL);
	const json_t *self;
	bool is_member;
	int err = preflight_host(s, n) ?: preflight_disks(s, n, NULL);

	if (err)
		return err;
	s->key = pki_parse_key(pem) ?: pki_new_host_key();
	self = roster_find(own, "key", PKI_PUBLIC(s->key));
	snprintf(n->former, sizeof(n->former), "%s", get_text(self, "address"));
	if (!*n->address &&
	    !(n->replace && addresses_find_absent(n->former, (char[XBD_ADDR_TEXT]){0})))
		memcpy(n->address, n->former, sizeof(n->address));
	err = route_query(t->address, n->address, &j.request.mtu);
	if (err)
		return site_fail(s, -EINVAL, "no route from %s to %s, which made the token: %s",
				 *n->address ? n->address : "this host", t->address,
				 strerror(-err));
	j.request.mtu = n->any_mtu ? 0 : j.request.mtu;
	j.request.can_vote = n->can_vote;
	memcpy(j.request.name, n->name, sizeof(n->name));
	snprintf(j.request.rack, sizeof(j.request.rack), "%s", n->rack ?: "");
	snprintf(j.request.zone, sizeof(j.request.zone), "%s", n->zone ?: "");
	memcpy(j.request.secret, t->secret, TOKEN_SECRET);
	err = check_all(&j, &is_member);
	if (!err && !is_member)
		err = make_identity(s);
	err = err ?: call_inviter(&j, REQUEST_JOIN, &reply) ?: install(s, reply, is_member);
	if (!err)
		s->cl.has_changed |= !is_member || n->replace || !is_same_host(self, s->self);
	return err;
}
