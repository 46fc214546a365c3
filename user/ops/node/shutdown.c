/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/node/shutdown.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <limits.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/minmax.h"
#include "control/admin/admin.h"
#include "control/query/daemons.h"
#include "control/query/nodes.h"
#include "engine/core/shutdown.h"
#include "sys/io/clock.h"
#include "sys/io/file.h"

#define POLL_MS	  250
#define NODE_MS	  1000u /* timeout for the local nodes */
#define EXPORT_MS 2000u
#define SEARCH_MS 5000u
#define REMIND_NS (30 * NS_S)
#define MARGIN_MS 10000u /* for the child's last iteration */

/* The state of the child. */
struct session {
	const struct host_shutdown *shutdown;
	struct cluster cl;
	char name[XBD_NAME_MAX + 1];
	struct reports daemons;
	struct nodes nodes; /* the receivers of notices */
	int found_fd;	    /* a pipe with more of them */
	enum host_state state;
	uint64_t notice_at, remind_at;
	struct shutdown_wait wait;
	char noted[CLUSTER_WHY_MAX];
};

struct search {
	const struct xbd_conf *conf;
	int fd;
};

struct host_reports {
	struct host_report *at;
	size_t n;
};

static void report_node(const struct search *s, const struct meta_node *n)
{
	_Static_assert(sizeof(*n) <= PIPE_BUF, "the writes of two processes do not mix");
	if (write(s->fd, n, sizeof(*n)) < 0)
		_exit(1);
}

/* Only the metadata has the nodes of standbys, of bases, and of libxbd without a control socket. */
static int search_metadata(void *arg)
{
	const struct search *s = arg;
	struct cluster cl = {.conf = s->conf};
	AUTO(nodes) all = {0};

	for (struct deadline d = {UINT_MAX, SEARCH_MS};
	     cluster_open(&cl, false) || nodes_load(&cl, &all);) {
		cluster_close(&cl);
		if (cluster_wait(&cl, &d))
			return 1;
	}
	for (size_t i = 0; i < all.n; i++)
		report_node(s, &all.node[i]);
	cluster_close(&cl);
	return 0;
}

static void report_peer(const struct search *s, const struct peer_status *peer)
{
	struct sockaddr_storage addr;
	struct meta_node n = {0};
	size_t len = 0;

	if (text_addr(peer->address, XBD_PORT, &addr, NULL, NULL, 0))
		return;
	text_addr_format((struct sockaddr *)&addr, n.addr, sizeof(n.addr));
	(void)xbd_uuid_parse(peer->store, &n.store);
	FOR_EACH (path, peer->paths)
		if (len < sizeof(n.more))
			len += (size_t)snprintf(n.more + len, sizeof(n.more) - len, "%s%s",
						len ? "," : "", path->address);
	report_node(s, &n);
}

/* Again and again, as an export may be busy or starting. */
static int search_exports(void *arg)
{
	const struct search *s = arg;
	struct cluster cl = {.conf = s->conf};
	struct deadline d = {UINT_MAX, SEARCH_MS};

	do {
		AUTO(reports) all = {0};

		(void)daemons_query_all(&all, s->conf->run_dir, NULL, (const char *[]){"status"}, 1,
					EXPORT_MS);
		FOR_EACH (r, all)
			for (size_t i = 0; r->status && i < r->status->nodes.n; i++)
				report_peer(s, &r->status->nodes.at[i]);
	} while (!cluster_wait(&cl, &d));
	return 0;
}

/* Either source can block, which must not interrupt the notices. They end with this process. */
static int start_searches(struct session *s)
{
	struct search search = {.conf = s->cl.conf};
	struct child child;
	int ends[2];

	if (pipe2(ends, O_CLOEXEC) || fcntl(ends[0], F_SETFL, O_NONBLOCK))
		return cluster_fail(&s->cl, system_error(-errno), "%s", strerror(errno));
	s->found_fd = ends[0];
	search.fd = ends[1];
	return child_fork(&s->cl, &child, search_exports, &search, sizeof(search))
		       ?: child_fork(&s->cl, &child, search_metadata, &search, sizeof(search));
}

static void add_found_nodes(struct session *s)
{
	struct nodes *all = &s->nodes;

	for (struct meta_node n; read(s->found_fd, &n, sizeof(n)) == sizeof(n);) {
		size_t i = 0;

		while (i < all->n && strcmp(all->node[i].addr, n.addr))
			i++;
		if (i == all->n) {
			all->node = realloc(all->node, ++all->n * sizeof(n));
			XBD_ASSERT(all->node);
			s->notice_at = 0;
		}
		all->node[i] = n;
	}
}

static int ignore_reply(void *ctx, struct wire_call *call)
{
	return 0;
}

static void send_notices(struct session *s)
{
	struct ask a = {.cl = &s->cl, .timeout_ms = ASK_QUICK_MS, .take = ignore_reply};
	struct xbd_send notice = host_encode_notice(s->state, s->name);

	s->notice_at = clock_now_ns() + SHUTDOWN_NOTICE_NS;
	s->cl.nsilent = 0; /* a node that was slow gets every notice too */
	for (size_t i = 0; i < s->nodes.n; i++)
		ask_add(&a,
			node_call(&s->nodes.node[i], notice, XBD_T_INFO_R, (struct call_tag){0}));
	(void)ask_finish(&a);
}

/* Not by bind(), which accepts any address on a host that is set up for virtual IPs. */
static bool is_local(const struct ifaddrs *interfaces, const char *address)
{
	char text[INET6_ADDRSTRLEN];

	for (const struct ifaddrs *i = interfaces; i; i = i->ifa_next) {
		int family = i->ifa_addr ? i->ifa_addr->sa_family : AF_UNSPEC;
		const void *bytes = NULL;

		if (family == AF_INET)
			bytes = &((struct sockaddr_in *)i->ifa_addr)->sin_addr;
		else if (family == AF_INET6)
			bytes = &((struct sockaddr_in6 *)i->ifa_addr)->sin6_addr;
		if (bytes && inet_ntop(family, bytes, text, sizeof(text)) && !strcmp(text, address))
			return true;
	}
	return false;
}

static void add_report(struct host_reports *out, const struct host_report *r)
{
	out->at = realloc(out->at, (out->n + 1) * sizeof(*r));
	XBD_ASSERT(out->at);
	out->at[out->n++] = *r;
}

static void add_reply(struct host_reports *out, json_t *reply, const struct ifaddrs *interfaces)
{
	json_t *host;
	size_t i;

	json_array_foreach(json_object_get(reply, "hosts"), i, host)
	{
		const char *address, *name;
		json_int_t age_ms;
		struct host_report r;
		int state;

		if (json_unpack(host, "{s:s, s:s, s:i, s:I}", "address", &address, "name", &name,
				"state", &state, "age_ms", &age_ms) ||
		    (state != HOST_USES_NODE && !host_is_notice((uint32_t)state)) ||
		    is_local(interfaces, address))
			continue;
		r = (struct host_report){.state = state, .age_ns = (uint64_t)age_ms * NS_MS};
		text_copy_sanitized(r.address, sizeof(r.address), address);
		text_copy_sanitized(r.name, sizeof(r.name), name);
		add_report(out, &r);
	}
}

/* A node of an older version refuses the request, and is not kept running. */
static void query_local_nodes(const struct session *s, struct host_reports *out)
{
	json_auto_t *request = json_pack("{s:s}", "cmd", "hosts");
	struct admin_question *q = calloc(s->daemons.n + 1, sizeof(*q));
	struct ifaddrs *interfaces = NULL;
	unsigned n = 0;

	XBD_ASSERT(q && request);
	FOR_EACH (r, s->daemons)
		if (!strcmp(r->kind, "node"))
			q[n++] = (struct admin_question){.path = r->path, .request = request};
	admin_ask(q, n, NODE_MS);
	(void)getifaddrs(&interfaces);
	for (unsigned i = 0; i < n; i++) {
		if (q[i].err == -ETIMEDOUT)
			add_report(out, &(struct host_report){.state = HOST_USES_NODE});
		add_reply(out, q[i].answer, interfaces);
		json_decref(q[i].answer);
	}
	freeifaddrs(interfaces);
	free(q);
}

static void list_peers(const struct session *s, enum shutdown_verdict verdict, char *text,
		       size_t size)
{
	size_t len = 0;

	*text = 0;
	FOR_EACH (p, s->wait) {
		const struct host_report *r = &p->report;
		const char *comma = len ? ", " : "";

		if (p->verdict != verdict || len >= size)
			continue;
		if (*r->name)
			len += (size_t)snprintf(text + len, size - len, "%s%s (%s)", comma, r->name,
						r->address);
		else
			len += (size_t)snprintf(text + len, size - len, "%s%s", comma,
						*r->address ? r->address : "another host");
	}
}

static void note_verdict(struct session *s, enum shutdown_verdict verdict, uint64_t now)
{
	unsigned long long left_s = (max_u64(s->wait.until, now) - now + NS_S - 1) / NS_S;
	char hosts[sizeof(s->noted)];

	list_peers(s, verdict, hosts, sizeof(hosts));
	if (verdict == SHUTDOWN_EXPIRED) {
		cluster_note(&s->cl,
			     "stopping the nodes although the clients of %s still run: "
			     "shutdown_wait_s (%u) has passed",
			     hosts, s->cl.conf->shutdown_wait_s);
	} else if (verdict == SHUTDOWN_FREE) {
		if (*s->noted)
			cluster_note(&s->cl, "the wait for other hosts has ended");
	} else if (now >= s->remind_at || strcmp(hosts, s->noted)) {
		cluster_note(&s->cl,
			     verdict == SHUTDOWN_AWAITS_CLIENTS
				     ? "keeping the nodes running for up to %llu s, until the "
				       "clients of %s have stopped"
				     : "keeping the nodes running for up to %llu s, in case their "
				       "users shut down too: %s",
			     left_s, hosts);
		memcpy(s->noted, hosts, sizeof(hosts));
		s->remind_at = now + REMIND_NS;
	}
}

/* Returns whether to continue. */
static bool run_step(struct session *s)
{
	struct pollfd released = {.fd = s->shutdown->released_fd, .events = POLLIN};
	struct host_reports reports = {0};
	enum shutdown_verdict verdict;
	uint64_t now;

	if (s->state != HOST_RELEASED && poll(&released, 1, 0) > 0) {
		s->state = HOST_RELEASED;
		s->notice_at = 0;
	}
	add_found_nodes(s);
	if (clock_now_ns() >= s->notice_at)
		send_notices(s);
	query_local_nodes(s, &reports);
	now = clock_now_ns();
	verdict = shutdown_wait_step(&s->wait, now, reports.at, reports.n);
	free(reports.at);
	if (s->state != HOST_RELEASED)
		return true;
	note_verdict(s, verdict, now);
	return verdict == SHUTDOWN_AWAITS_NOTICE || verdict == SHUTDOWN_AWAITS_CLIENTS;
}

static int run_session(void *arg)
{
	const struct host_shutdown *shutdown = arg;
	struct session s = {
		.shutdown = shutdown,
		.found_fd = -1,
		.cl = *shutdown->cl,
		.state = shutdown->has_devices ? HOST_STOPPING_CLIENTS : HOST_STOPPING,
		.wait = {shutdown->began_at, shutdown->cl->conf->shutdown_wait_s * NS_S},
	};

	if (start_searches(&s))
		cluster_note(&s.cl, "other hosts may not wait for the clients of this host: %s",
			     s.cl.why);
	(void)gethostname(s.name, sizeof(s.name) - 1);
	s.name[strcspn(s.name, ".")] = 0;
	(void)daemons_list(&s.daemons, s.cl.conf->run_dir);
	FOR_EACH (r, s.daemons)
		if (strcmp(r->kind, "node"))
			s.state = HOST_STOPPING_CLIENTS;
	for (struct deadline d = {UINT_MAX, POLL_MS}; run_step(&s) && !cluster_wait(&s.cl, &d);)
		;
	shutdown_wait_free(&s.wait);
	reports_free(&s.daemons);
	nodes_free(&s.nodes);
	return 0;
}

void host_shutdown_begin(struct host_shutdown *s, struct cluster *cl, bool has_devices)
{
	XBD_ASSERT(!cl->meta);
	*s = (struct host_shutdown){.cl = cl,
				    .has_devices = has_devices,
				    .released_fd = eventfd(0, EFD_CLOEXEC),
				    .began_at = clock_now_ns()};
	if (s->released_fd < 0)
		cluster_note(cl, "cannot wait for other hosts: %s", strerror(errno));
	else if (child_fork(cl, &s->child, run_session, s, sizeof(*s)))
		cluster_note(cl, "cannot wait for other hosts: %s", cl->why);
}

/* A child that hangs is left behind, and ends with this process. */
void host_shutdown_finish(struct host_shutdown *s)
{
	uint64_t now = clock_now_ns();
	uint64_t until = max_u64(s->began_at + s->cl->conf->shutdown_wait_s * NS_S, now);
	struct deadline d = {(unsigned)((until - now) / NS_MS) + MARGIN_MS};

	if (s->released_fd < 0)
		return;
	(void)eventfd_write(s->released_fd, 1);
	while (child_is_running(&s->child) && !cluster_wait(s->cl, &d))
		;
	close(s->released_fd);
}
