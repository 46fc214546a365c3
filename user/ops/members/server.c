/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/server.h"

#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include "base/crowd.h"
#include "base/guard.h"
#include "control/query/nodes.h"
#include "ops/members/prerequisites.h"
#include "ops/members/upgrade_units.h"
#include "sys/io/clock.h"
#include "sys/io/shmem.h"
#include "ops/members/offering.h"
#include "ops/members/standbys.h"

#define CALLERS_MAX 32
#define EVICTION_MS 1000
#define GREETING_MS 5000 /* for the handshake and the request */
#define PROBE_MS    3000
#define PROBES	    3 /* datagrams of each size */

struct caller {
	struct site *s;
	struct channel channel;
	char address[INET6_ADDRSTRLEN], key[PKI_KEY_TEXT];
	struct request request;
	struct applicant applicant;
	pid_t pid;
	uint64_t number; /* by order of arrival */
	bool *is_known;	 /* shared with its process: it has shown a member's key or a valid token */
};

static int reply_status(struct caller *c, json_t *reply)
{
	json_auto_t *report = json_load_file(SITE_REPORT, 0, NULL);
	struct site *s = c->s;
	bool is_settled = !*get_text(s->roster, "unfinished");

	if (is_settled)
		SET_FIELDS(reply, "{s:I}", "version", get_number(s->roster, "version"));
	if (GUARD(STRANGER_GETS_NO_ROSTER, !roster_find(s->roster, "key", c->key))) {
		SET_FIELDS(reply, "{s:b}", "stranger", true);
		return 0;
	}
	json_object_update(reply, report);
	SET_FIELDS(reply, "{s:b}", "awaits_service", offering_is_awaited(s)); /* for 0.1.6 */
	SET_FIELDS(reply, "{s:b, s:I}", "alive",
		   report && clock_now_ms() / 1000 - get_number(report, "uptime") <
				     SERVER_REPORT_AGE_S,
		   "certificate_s", (json_int_t)pki_time_left(s->cert));
	if (is_settled && get_number(s->roster, "version") > c->request.version)
		json_object_set(reply, "roster", s->roster);
	if (*c->request.name)
		SET_FIELDS(reply, "{s:b}", "standby", standbys_is_served(s, c->request.name));
	return 0;
}

/*
 * Refuses a host whose node would get the name of another machine's node. A host that brings no
 * disks has the role of the nodes that it runs already.
 */
static int match_nodes(struct caller *c, json_t *host)
{
	json_auto_t *by_name = json_pack("{s:s}", "name", c->request.name);
	json_auto_t *by_address = json_pack("{s:s}", "address", c->address);
	bool is_new = !roster_find(c->s->roster, "name", c->request.name);
	enum role role = c->request.role;
	AUTO(nodes) nodes = {0};
	int err = nodes_load(&c->s->cl, &nodes);

	for (size_t i = 0; !err && i < nodes.n; i++) {
		const struct meta_node *n = &nodes.node[i];
		bool has_name = role == ROLE_WITNESS
					? !strcmp(n->name, SITE_WITNESS)
					: is_new && host_keeps_node(c->s->roster, by_name, n);

		if (role == ROLE_CLIENT && host_has_node(host, n->name, n->addr))
			SET_FIELDS(host, "{s:s}", "role",
				   role_names[n->witness ? ROLE_WITNESS : ROLE_STORAGE]);
		if (role != ROLE_CLIENT && !c->request.replace && has_name &&
		    !host_has_node(by_address, "", n->addr))
			err = site_fail(
				c->s, -XBD_EEXISTS,
				"the cluster has a node named %s at %s: use that address with "
				"--listen, add --replace if this host takes its place, or remove "
				"the node",
				n->name, n->addr);
	}
	return err;
}

static int admit(struct site *s, json_t *roster, void *caller)
{
	struct caller *c = caller;
	AUTO_KEY *ca_key = NULL;
	int err = request_admit(roster, &c->request, &c->applicant, s->cl.why, sizeof(s->cl.why));

	if (!err)
		__atomic_store_n(c->is_known, true, __ATOMIC_RELAXED);
	err = err ?: match_nodes(c, roster_find(roster, "key", c->key));
	if (err || c->request.op == REQUEST_CHECK)
		return err;
	ca_key = site_unseal(s);
	if (!ca_key)
		return -XBD_ECORRUPT;
	if (!pki_seal(roster_find(roster, "key", c->key), ca_key))
		return site_fail(s, -EINVAL, "the host's key is not a P-256 key");
	return 1;
}

/* Only the address that the admitted request came from is ever probed. */
static int probe_ports(struct caller *c)
{
	const char *own = get_text(c->s->self, "address");

	for (int i = 0; i < PROBES && c->request.probe_udp; i++) {
		route_probe(own, c->address, XBD_PORT, MTU_MIN);
		route_probe(own, c->address, XBD_PORT, c->applicant.mtu);
	}
	for (uint16_t port = PORT_PEER; port <= PORT_AGENT && c->request.probe_tcp; port++) {
		struct channel probe = {.deadline_ms = clock_now_ms() + PROBE_MS, .fd = -1};
		int err = channel_connect(&probe, own, c->address, port);

		channel_close(&probe);
		if (err)
			return site_fail(c->s, -ECONNREFUSED,
					 "%s cannot reach TCP port %u of this host (%s): open the "
					 "ports %u to %u between all hosts",
					 own, port, strerror(-err), PORT_PEER, PORT_AGENT);
	}
	return 0;
}

static int reply_join(struct caller *c, json_t *reply)
{
	struct site *s = c->s;
	const char *path = keys_path(s->conf.key_file);
	AUTO_TEXT *keys = NULL, *ca_key = NULL;
	struct xbd_keyring ring;
	int err = keys_load(path, &ring, s->cl.why, sizeof(s->cl.why));

	if (err)
		return err;
	SET_FIELDS(reply, "{s:s, s:b, s:I}", "uuid", get_text(s->roster, "uuid"), "member",
		   !!roster_find(s->roster, "key", c->key), "fingerprint",
		   (json_int_t)ring.fingerprint[ring.use]);
	if (c->request.op == REQUEST_CHECK) {
		json_t *voters = json_array();

		FOR_HOSTS (h, s->roster)
			if (get_flag(h, "voter") && strcmp(get_text(h, "name"), c->request.name))
				json_array_append_new(voters, json_string(get_text(h, "address")));
		json_object_set_new(reply, "voters", voters);
		prerequisites_describe(s, reply);
		return probe_ports(c);
	}
	keys = site_read(path);
	ca_key = site_read(SITE_CA_KEY);
	SET_FIELDS(reply, "{s:O, s:s?, s:s?}", "roster", s->roster, "keys", keys, "ca_key", ca_key);
	return 0;
}

static bool is_namesake_running(struct caller *c)
{
	const json_t *named = roster_find(c->s->roster, "name", c->request.name);
	json_auto_t *replies = NULL;

	if (!named || !strcmp(get_text(named, "address"), c->address))
		return false;
	replies = site_ask_agents(c->s, c->request.name, NULL);
	return json_object_size(replies);
}

static int serve_join(struct caller *c, json_t *reply)
{
	char own[INET6_ADDRSTRLEN];
	struct site *s = c->s;
	int err = site_load_member(s) ?: site_refresh(s);

	if (err || !s->self) { /* the details are not for a sender whose token is unchecked */
		cluster_note(&s->cl, "cannot admit hosts: %s", s->cl.why);
		return site_fail(s, META_EUNREACHABLE,
				 "the inviting host cannot use the metadata: see \"xbd cluster "
				 "list\" there");
	}
	snprintf(own, sizeof(own), "%s", get_text(s->self, "address"));
	c->applicant =
		(struct applicant){c->address, c->key, time(NULL), MTU_MIN, is_namesake_running(c)};
	(void)route_query(c->address, own, &c->applicant.mtu);
	return GUARD(JOIN_ADMITTED, site_edit(s, admit, c)) ?: reply_join(c, reply);
}

static int serve_request(struct caller *c, json_t *reply)
{
	char line[REQUEST_MAX];
	int len = channel_receive(&c->channel, line, sizeof(line)), err;
	const char *wrong = len == -EMSGSIZE ? "it is too long"
			    : len < 0	     ? "it is incomplete"
					     : request_parse(line, (size_t)len, &c->request);

	if (wrong)
		return site_fail(c->s, -EINVAL, "the request is not valid: %s", wrong);
	c->channel.deadline_ms += SERVER_REQUEST_MS;
	if (c->request.op == REQUEST_STATUS)
		return reply_status(c, reply);
	if (c->request.op == REQUEST_DAEMONS)
		return upgrade_serve(c->s, c->key, &c->request, reply);
	err = serve_join(c, reply);
	if (err || c->request.op == REQUEST_JOIN)
		cluster_note(&c->s->cl, "host %s at %s %s%s", c->request.name, c->address,
			     err ? "was refused: " : "has joined", err ? c->s->cl.why : "");
	return err;
}

static int serve_caller(void *caller)
{
	struct caller *c = caller;
	json_auto_t *reply = json_object();
	struct site *s = c->s;
	SSL_CTX *context;
	int err;

	alarm(2 * SERVER_REQUEST_MS / 1000);
	if (site_load(s))
		return 1;
	context = channel_context(
		s->key, s->cert,
		(const char *[]){get_text(s->roster, "ca"), get_text(s->roster, "old_ca"), NULL});
	err = channel_start_tls(&c->channel, context, true);
	SSL_CTX_free(context);
	if (err || !*channel_peer_key(&c->channel, c->key) || !roster_is_address(c->address))
		return 1;
	if (roster_find(s->roster, "key", c->key))
		__atomic_store_n(c->is_known, true, __ATOMIC_RELAXED);
	err = serve_request(c, reply);
	if (err) {
		json_object_clear(reply);
		SET_FIELDS(reply, "{s:i, s:s}", "errno", -err, "error", s->cl.why);
	}
	return channel_send(&c->channel, reply) ? 1 : 0;
}

/* No change is made for an unknown caller, so its process can be killed. */
static struct caller *evict(struct caller *c)
{
	int64_t end_ms = clock_now_ms() + EVICTION_MS;
	int result;

	process_signal(c->pid, SIGKILL);
	while (!process_reap(c->pid, &result)) {
		if (clock_now_ms() > end_ms)
			return NULL;
		clock_sleep_ms(1);
	}
	c->pid = 0;
	return c;
}

/* NULL = all callers are members or have a token. */
static struct caller *find_slot(struct caller all[CALLERS_MAX], bool may_evict)
{
	struct crowd strangers = {0};
	struct caller *vacant = NULL;
	int result;

	for (struct caller *c = all; c < all + CALLERS_MAX; c++) {
		if (c->pid && process_reap(c->pid, &result))
			c->pid = 0;
		if (!c->pid)
			vacant = c;
		else if (!GUARD(KNOWN_CALLER_STAYS, __atomic_load_n(c->is_known, __ATOMIC_RELAXED)))
			crowd_add(&strangers, c, c->address, strlen(c->address), c->number);
	}
	if (vacant || !may_evict || !GUARD(STRANGER_YIELDS, !!strangers.victim))
		return vacant;
	return evict(strangers.victim);
}

static void accept_caller(struct site *s, int listener, struct caller all[CALLERS_MAX],
			  bool is_known[CALLERS_MAX])
{
	static uint64_t accepted;
	int fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
	char address[INET6_ADDRSTRLEN] = "";
	bool has_peer = fd >= 0 && socket_address(fd, true, address);
	struct caller *c = find_slot(all, has_peer);

	if (c && has_peer) {
		pid_t pid;

		*c = (struct caller){s,
				     {clock_now_ms() + GREETING_MS, fd},
				     .number = accepted++,
				     .is_known = &is_known[c - all]};
		*c->is_known = false;
		memcpy(c->address, address, sizeof(address));
		pid = process_start(serve_caller, c, sizeof(*c));
		c->pid = pid > 0 ? pid : 0;
	}
	if (fd >= 0)
		close(fd);
}

int server_run(void *site)
{
	static struct caller all[CALLERS_MAX];
	struct site *s = site;
	const char *address = get_text(s->self, "address");
	int fd = socket_listen(SOCK_STREAM, address, PORT_AGENT);
	struct shmem known;

	if (fd < 0) {
		cluster_note(&s->cl, "cannot listen on TCP port %u of %s: %s", PORT_AGENT, address,
			     strerror(-fd));
		return 1;
	}
	if (shmem_create(&known, CALLERS_MAX * sizeof(bool))) {
		cluster_note(&s->cl, "cannot serve other hosts: out of memory");
		return 1;
	}
	/* Each child would otherwise load OpenSSL's algorithms again. */
	SSL_CTX_free(channel_context(s->key, s->cert, NULL));
	for (;;) {
		(void)poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, GREETING_MS);
		accept_caller(s, fd, all, known.data);
	}
}
