/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Whom a host trusts, and what it refuses to give up. Mocks replace its files, etcd and the nodes;
 * peers are threads at a socket pair, and the agent listens on a free port of the loopback
 * interface.
 */
#include <arpa/inet.h>
#include <pthread.h>
#include <signal.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "control/commit/commit.h"
#include "control/meta/private.h"
#include "control/query/backups.h"
#include "control/query/copies.h"
#include "control/query/host_reports.h"
#include "ops/members/members.h"
#include "ops/members/server.h"
#include "ops/node/node.h"
#include "sys/io/clock.h"
#include "sys/config/paths.h"
#include "sys/keys/keys.h"

#define MOCK(type, name, ...)                                                                      \
	__typeof__(name) __wrap_##name, __real_##name;                                             \
	type __wrap_##name(__VA_ARGS__)
#define STUB(type, name, result, ...)                                                              \
	MOCK(type, name, __VA_ARGS__)                                                              \
	{                                                                                          \
		return result;                                                                     \
	}

#define IDLE_CALLERS 40
#define TIMEOUT_MS   20000
#define PROCEEDS     (-ENOMEM) /* all checks have passed, and a mock ends the operation */

static struct site site; /* of host a */
static struct meta meta;
static EVP_PKEY *ca_key, *key_of_b;
static X509 *ca;

static struct {
	SSL_CTX *context; /* of the peer */
	struct channel channel;
	pthread_t thread;
	bool has_got_request;
	json_t *stored; /* the roster in etcd */
	json_t *reply;	/* of the peer; NULL = PROCEEDS */
	/* What a host that joins has already. */
	json_t *own_roster;
	const struct xbd_uuid *own_cluster;
	char own_keys[32];
	int listener;
	bool c_is_down, b_is_owner, b_has_replica, b_backs_up;
} mock;

static void *run_peer(void *unused)
{
	json_auto_t *reply = json_pack("{s:i, s:s}", "errno", -PROCEEDS, "error", "heard");
	char line[REQUEST_MAX];

	mock.has_got_request = !channel_start_tls(&mock.channel, mock.context, true) &&
			       channel_receive(&mock.channel, line, sizeof(line)) > 0;
	if (mock.has_got_request)
		(void)channel_send(&mock.channel, mock.reply ?: reply);
	return NULL;
}

MOCK(int, channel_connect, struct channel *c, const char *from, const char *to, uint16_t port)
{
	int fd[2];

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fd))
		return -errno;
	c->fd = fd[0];
	c->deadline_ms = clock_now_ms() + TIMEOUT_MS;
	mock.channel = (struct channel){.deadline_ms = c->deadline_ms, .fd = fd[1]};
	return -pthread_create(&mock.thread, NULL, run_peer, NULL);
}

MOCK(int, ports_hold, struct site *s, const struct newcomer *n, struct ports_held *p)
{
	*p = (struct ports_held){.tcp = {-1, -1, -1}, .udp = -1};
	return 0;
}

MOCK(int, site_edit, struct site *s, roster_edit_fn *edit, void *arg)
{
	json_auto_t *copy = json_deep_copy(s->roster);
	int res = edit(s, copy, arg);

	return res < 0 ? res : PROCEEDS;
}

MOCK(int, site_list_etcd, struct site *s, struct etcd_members *out)
{
	out->n = 3;
	for (unsigned i = 0; i < out->n; i++)
		out->at[i] =
			(struct etcd_member){.id = i + 1, .responds = i < 2 || !mock.c_is_down};
	return 0;
}

MOCK(int, nodes_load, struct cluster *cl, struct nodes *nodes)
{
	*nodes = (struct nodes){.node = malloc(sizeof(*nodes->node)), .n = 1};
	*nodes->node = (struct meta_node){.name = "b-0", .addr = "192.0.2.2:7117"};
	return 0;
}

MOCK(int, cluster_list_volumes, struct cluster *cl, struct meta_volumes *out)
{
	*out = (struct meta_volumes){.at = calloc(1, sizeof(*out->at)), .n = 1};
	out->at->nshards = 1;
	out->at->shards = calloc(1, sizeof(*out->at->shards));
	out->at->shards->member[0] = (struct meta_member){.node = "b-0"};
	out->at->shards->member[0].node[0] = mock.b_has_replica ? 'b' : 'c';
	return 0;
}

MOCK(int, copies_ask, struct copies *c, struct cluster *cl, const struct nodes *nodes,
     const struct meta_volume *v)
{
	*c = (struct copies){.v = v, .of = calloc(1, sizeof(*c->of)), .owner = "192.0.2.2"};
	c->of[0][0].owned = mock.b_is_owner;
	return 0;
}

MOCK(int, backups_load, struct cluster *cl, struct meta_backups *out)
{
	*out = (struct meta_backups){.at = malloc(sizeof(*out->at)), .n = mock.b_backs_up};
	*out->at = (struct meta_backup){.host = "b", .n = 1};
	return 0;
}

STUB(int, host_views_load, 0, struct cluster *cl, struct cluster_hosts *r, struct host_views *out)

MOCK(int, meta_get_optional, struct meta *m, const char *key, char **text, uint64_t *version)
{
	*text = json_dumps(mock.stored, 0);
	*version = 1;
	return 0;
}

MOCK(int, meta_cluster_get, struct meta *m, struct meta_cluster *c)
{
	if (!mock.own_cluster)
		return -XBD_ENOTFOUND;
	c->uuid = *mock.own_cluster;
	return 0;
}

/* The call with the cluster's UUID is the last check of a join. */
MOCK(int, preflight_disks, struct site *s, struct newcomer *n, const struct xbd_uuid *cluster)
{
	return cluster ? PROCEEDS : __real_preflight_disks(s, n, NULL);
}

STUB(int, commit_apply, PROCEEDS, struct commit *c)
STUB(json_t *, json_load_file, json_incref(mock.own_roster), const char *path, size_t flags,
     json_error_t *error)
STUB(int, meta_open_with, 0, struct meta **out, const char *location, const struct meta_options *o,
     char *why, size_t why_size)
STUB(int, path_make_dir, PROCEEDS, const char *path)
STUB(int, nodes_query, __wrap_nodes_load(cl, nodes), struct cluster *cl, struct nodes *nodes)
STUB(int, node_remove, 0, struct cluster *cl, const char *name, bool force)
STUB(int, preflight_host, 0, struct site *s, struct newcomer *n)
STUB(int, route_query, 0, const char *to, char from[INET6_ADDRSTRLEN], unsigned *mtu)
STUB(int, site_load, 0, struct site *s)
STUB(int, site_load_member, 0, struct site *s)
STUB(char *, site_read, NULL, const char *path)
STUB(int, site_refresh, 0, struct site *s)
STUB(int, socket_listen, mock.listener, int type, const char *address, uint16_t port)

static void add_host(const char *name, const char *address, const char *key, const char *etcd)
{
	json_array_append_new(json_object_get(site.roster, "hosts"),
			      json_pack("{s:s, s:s, s:s, s:s, s:b}", "name", name, "address",
					address, "key", key, "etcd", etcd, "can_vote", true));
}

static int start(void **state)
{
	AUTO_TEXT *pem = NULL;

	signal(SIGPIPE, SIG_IGN);
	ca_key = pki_new_ca_key();
	ca = pki_new_ca(ca_key);
	pem = pki_format(NULL, ca);
	key_of_b = pki_new_host_key();
	site.cl = (struct cluster){.conf = &site.conf, .meta = &meta};
	snprintf(site.conf.key_file, sizeof(site.conf.key_file), "/dev/null");
	site.key = pki_new_host_key();
	site.cert = pki_issue(site.key, "a", "192.0.2.1", ca, ca_key);
	site.roster = json_pack("{s:i, s:i, s:s, s:s, s:[], s:[], s:[], s:[]}", "format", 1,
				"version", 5, "uuid", "00000000-0000-4000-8000-000000000001", "ca",
				pem, "tokens", "standbys", "shut_out", "hosts");
	add_host("a", "192.0.2.1", PKI_PUBLIC(site.key), "1");
	add_host("b", "192.0.2.2", PKI_PUBLIC(key_of_b), "2");
	add_host("c", "192.0.2.3", "key-c", "3");
	site.self = roster_find(site.roster, "name", "a");
	site.etcd = (void *)&meta; /* so it counts as connected */
	roster_location(site.roster, site.self, site.conf.meta);
	return 0;
}

/* The peer's certificate is from `issuer`, or its own; it presents the CA `shown` with it. */
static void prepare_peer(EVP_PKEY *key, X509 *issuer, EVP_PKEY *issuer_key, const X509 *shown)
{
	AUTO_CERT *cert = pki_issue(key, "b", "192.0.2.2", issuer, issuer_key);
	AUTO_TEXT *pem = pki_format(NULL, shown);

	mock.context = channel_context(key, cert, (const char *[]){pem, NULL});
}

static bool peer_has_got_request(void)
{
	pthread_join(mock.thread, NULL);
	channel_close(&mock.channel);
	SSL_CTX_free(mock.context);
	return mock.has_got_request;
}

static int join(void)
{
	struct newcomer n = {.name = "d", .address = "192.0.2.4"};
	struct token t = {.address = "192.0.2.2"};
	struct site s = {0};
	int err;

	memcpy(s.conf.key_file, mock.own_keys, sizeof(mock.own_keys));
	assert_true(pki_pin(ca, t.pin));
	err = members_join(&s, &n, &t);
	EVP_PKEY_free(s.key);
	return err;
}

static void the_secret_goes_only_to_a_host_that_the_pinned_ca_has_certified(void **state)
{
	AUTO_KEY *other_key = pki_new_ca_key();
	AUTO_CERT *other = pki_new_ca(other_key);

	prepare_peer(key_of_b, ca, ca_key, ca);
	assert_int_equal(join(), PROCEEDS);
	assert_true(peer_has_got_request());
	prepare_peer(key_of_b, other, other_key, other);
	assert_int_equal(join(), -EKEYREJECTED);
	assert_false(peer_has_got_request());
	prepare_peer(key_of_b, other, other_key, ca);
	assert_int_equal(join(), -EKEYREJECTED);
	assert_false(peer_has_got_request());
}

static int join_invited(void)
{
	int err;

	prepare_peer(key_of_b, ca, ca_key, ca);
	err = join();
	assert_true(peer_has_got_request());
	return err;
}

static void a_join_replaces_nothing_of_another_cluster(void **state)
{
	const struct keys_file keys = {.n = 1, .line = {{.id = 1, .secret = {1}}}};
	json_auto_t *reply = json_pack("{s:O, s:s}", "uuid", json_object_get(site.roster, "uuid"),
				       "xbd", "0.1.7");
	json_auto_t *other = json_pack("{s:s}", "uuid", "00000000-0000-4000-8000-000000000002");
	int other_key, same_key, other_metadata, other_roster;
	struct xbd_keyring ring;

	mock.reply = reply;
	snprintf(mock.own_keys, sizeof(mock.own_keys), "/tmp/xbd-keys-XXXXXX");
	close(mkstemp(mock.own_keys));
	assert_false(keys_write(mock.own_keys, &keys, true, NULL, 0) || keys_ring(&keys, &ring));
	other_key = join_invited();
	SET_FIELDS(reply, "{s:I}", "fingerprint", (json_int_t)ring.fingerprint[1]);
	same_key = join_invited();
	mock.own_cluster = &(struct xbd_uuid){{2}};
	other_metadata = join_invited();
	mock.own_cluster = NULL;
	mock.own_roster = other;
	other_roster = join_invited();
	mock.own_roster = mock.reply = NULL;
	unlink(mock.own_keys);
	assert_int_equal(same_key, PROCEEDS);
	assert_int_equal(other_key, -XBD_EEXISTS);
	assert_int_equal(other_metadata, -XBD_EEXISTS);
	assert_int_equal(other_roster, -XBD_EEXISTS);
}

static void an_agent_is_believed_only_with_its_key_in_the_roster(void **state)
{
	AUTO_KEY *other = pki_new_host_key();

	for (int is_right = 0; is_right < 2; is_right++) {
		json_auto_t *replies = NULL;

		prepare_peer(is_right ? key_of_b : other, ca, ca_key, ca);
		replies = site_ask_agents(&site, "b", NULL);
		assert_int_equal(peer_has_got_request(), is_right);
		assert_int_equal(json_object_size(replies), is_right);
	}
}

static struct sockaddr_in agent_address;

/* Runs the agent of host a. */
static pid_t start_agent(void)
{
	struct sockaddr *addr = (struct sockaddr *)&agent_address;
	socklen_t len = sizeof(agent_address);
	pid_t agent;

	agent_address = (struct sockaddr_in){AF_INET, 0, {htonl(INADDR_LOOPBACK)}};
	mock.listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
	assert_false(bind(mock.listener, addr, len) || listen(mock.listener, IDLE_CALLERS) ||
		     getsockname(mock.listener, addr, &len));
	fflush(NULL);
	agent = fork();
	assert_true(agent >= 0);
	if (!agent)
		_exit(server_run(&site));
	close(mock.listener);
	return agent;
}

static void call_agent(struct channel *c, EVP_PKEY *key)
{
	AUTO_CERT *cert = key ? pki_issue(key, "b", "192.0.2.2", NULL, NULL) : NULL;
	SSL_CTX *context = channel_context(key, cert, NULL);

	*c = (struct channel){.deadline_ms = clock_now_ms() + TIMEOUT_MS, .fd = -1};
	if (!__real_channel_connect(c, NULL, "127.0.0.1", ntohs(agent_address.sin_port)) && key)
		(void)channel_start_tls(c, context, false);
	SSL_CTX_free(context);
}

/* Closes the channel and ends the agent. */
static json_t *finish_call(struct channel *c, const struct request *r, pid_t agent)
{
	json_auto_t *request = request_pack(r);
	json_t *reply = NULL;

	(void)channel_call(c, request, &reply);
	kill(agent, SIGKILL);
	waitpid(agent, NULL, 0);
	channel_close(c);
	assert_non_null(reply);
	return reply;
}

static json_t *ask_agent(EVP_PKEY *key, const struct request *r)
{
	pid_t agent = start_agent();
	struct channel c;

	call_agent(&c, key);
	return finish_call(&c, r, agent);
}

/* All come from the member's own address, before it or after its handshake. */
static void idle_connections_keep_no_member_out(void **state)
{
	signal(SIGPIPE, SIG_IGN);
	for (int is_first = 0; is_first < 2; is_first++) {
		struct channel member, last, idle[IDLE_CALLERS];
		AUTO_KEY *stranger = pki_new_host_key();
		pid_t agent = start_agent();

		if (is_first) {
			call_agent(&member, key_of_b);
			clock_sleep_ms(300); /* the agent ends the handshake after its client */
		}
		for (unsigned i = 0; i < IDLE_CALLERS; i++)
			call_agent(&idle[i], NULL);
		call_agent(&last, stranger);
		if (!is_first)
			call_agent(&member, key_of_b);
		json_decref(finish_call(&member, &(struct request){REQUEST_STATUS}, agent));
		channel_close(&last);
		for (unsigned i = 0; i < IDLE_CALLERS; i++)
			channel_close(&idle[i]);
	}
}

static void a_stranger_gets_neither_the_roster_nor_the_keys(void **state)
{
	const struct request status = {.op = REQUEST_STATUS};
	const struct request entry = {.op = REQUEST_JOIN, .name = "d", .time = time(NULL)};
	AUTO_KEY *stranger = pki_new_host_key();
	json_auto_t *to_member = ask_agent(key_of_b, &status);
	json_auto_t *to_stranger = ask_agent(stranger, &status);
	json_auto_t *to_applicant = ask_agent(stranger, &entry);

	assert_non_null(json_object_get(to_member, "roster"));
	assert_null(json_object_get(to_stranger, "roster"));
	assert_int_equal(get_number(to_applicant, "errno"), EKEYREJECTED);
	assert_int_equal(json_object_size(to_applicant), 2);
}

static void only_a_newer_roster_of_this_cluster_is_adopted(void **state)
{
	json_auto_t *stored = mock.stored = json_deep_copy(site.roster);
	json_auto_t *replies = json_pack("{s:{s:O}}", "b", "roster", stored);
	json_auto_t *changed = json_deep_copy(site.roster);

	SET_FIELDS(stored, "{s:i}", "version", 4);
	assert_int_equal(__real_site_refresh(&site), -ERR_METADATA_OUTDATED);
	assert_int_equal(site_adopt_newest(&site, replies), 0);
	SET_FIELDS(stored, "{s:i}", "version", 6);
	assert_int_equal(__real_site_refresh(&site), PROCEEDS);
	assert_int_equal(site_adopt_newest(&site, replies), PROCEEDS);
	assert_int_equal(site_publish(&site, changed), -XBD_ESTALE);
	SET_FIELDS(stored, "{s:s}", "uuid", "00000000-0000-4000-8000-000000000002");
	assert_int_equal(__real_site_refresh(&site), -ERR_METADATA_OUTDATED);
	assert_int_equal(site_adopt_newest(&site, replies), 0);
	SET_FIELDS(replies, "{s:{s:b, s:i}}", "c", "stranger", true, "version", 6);
	assert_int_equal(site_adopt_newest(&site, replies), -ERR_NOT_MANAGED);
}

static void a_host_is_removed_only_if_nothing_depends_on_it(void **state)
{
	bool *const obstacles[] = {&mock.c_is_down, &mock.b_is_owner, &mock.b_has_replica,
				   &mock.b_backs_up};

	assert_int_equal(members_remove(&site, "a", true), -EINVAL);
	assert_int_equal(members_remove(&site, "b", false), PROCEEDS);
	for (unsigned i = 0; i < 4; i++) {
		*obstacles[i] = true;
		assert_int_equal(members_remove(&site, "b", false), -ERR_UNSAFE);
		assert_int_equal(members_remove(&site, "b", true), i ? PROCEEDS : -ERR_UNSAFE);
		*obstacles[i] = false;
	}
}

static void only_an_empty_disk_is_taken_without_force(void **state)
{
	static const uint8_t squashfs[96] = {'h', 's', 'q', 's', [28] = 4};
	char path[] = "/tmp/xbd-disk-XXXXXX";
	struct newcomer n = {.disks = (const char *[]){path, path}, .ndisks = 1};
	int fd = mkstemp(path), empty, twice, data, known, forced;
	bool names_type;

	assert_int_equal(ftruncate(fd, 128 << 20), 0);
	empty = preflight_disks(&site, &n, NULL);
	n.ndisks = 2;
	twice = preflight_disks(&site, &n, NULL);
	n.ndisks = 1;
	assert_int_equal(pwrite(fd, "x", 1, 500000), 1);
	data = preflight_disks(&site, &n, NULL);
	assert_int_equal(pwrite(fd, squashfs, sizeof(squashfs), 0), sizeof(squashfs));
	known = preflight_disks(&site, &n, NULL);
	names_type = strstr(site.cl.why, "squashfs");
	n.force = true;
	forced = preflight_disks(&site, &n, NULL);
	close(fd);
	unlink(path);
	assert_true(!empty && !forced && names_type);
	assert_int_equal(twice, -EINVAL);
	assert_int_equal(data, -ERR_UNSAFE);
	assert_int_equal(known, -ERR_UNSAFE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_secret_goes_only_to_a_host_that_the_pinned_ca_has_certified),
		cmocka_unit_test(a_join_replaces_nothing_of_another_cluster),
		cmocka_unit_test(an_agent_is_believed_only_with_its_key_in_the_roster),
		cmocka_unit_test(a_stranger_gets_neither_the_roster_nor_the_keys),
		cmocka_unit_test(idle_connections_keep_no_member_out),
		cmocka_unit_test(only_a_newer_roster_of_this_cluster_is_adopted),
		cmocka_unit_test(a_host_is_removed_only_if_nothing_depends_on_it),
		cmocka_unit_test(only_an_empty_disk_is_taken_without_force),
	};

	return cmocka_run_group_tests(tests, start, NULL);
}
