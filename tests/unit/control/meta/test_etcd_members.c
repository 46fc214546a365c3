/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The members of a real etcd: test_meta_etcd_members PROGRAM, where "PROGRAM N STATE MEMBERS" runs
 * member N. tests/system/etcd_members_are_managed provides it. Each test builds on the last.
 */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "control/meta/etcd_dump.h"
#include "control/meta/etcd_members.h"

#define PEER(n)	  "http://127.0.0.1:238" #n
#define CLIENT(n) "https://127.0.0.1:237" #n
#define AWAIT(condition)                                                                           \
	for (time_t end = time(NULL) + 60; !(condition); usleep(100000))                           \
		if (time(NULL) > end)                                                              \
	fail_msg("%s: %s", #condition, why)

static const char *program;
static struct etcd_client *client;
static struct etcd_members all;
static char why[META_WHY_MAX];
static pid_t pids[3];

static pid_t start_member(const char *n, const char *state, const char *members)
{
	pid_t pid = fork();

	if (pid)
		return pid;
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	execl(program, program, n, state, members, NULL);
	_exit(1);
}

static int open_client(void)
{
	const struct conf_etcd conf = {.prefix = "/xbd/",
				       .ca_file = "ca.pem",
				       .cert_file = "host.pem",
				       .timeout_ms = 60000};

	return etcd_client_open(&client, CLIENT(2) "," CLIENT(1),
				&(struct meta_options){.etcd = &conf}, NULL, 0);
}

static int list(void)
{
	return etcd_members_list(client, 1000, &all, why, sizeof(why));
}

static const struct etcd_member *find(const char *peer_url)
{
	const struct etcd_member *m = etcd_members_find(&all, peer_url);

	assert_non_null(m);
	return m;
}

static json_t *call(const char *method, json_t *request)
{
	struct etcd_call c = {.method = method, .request = request, .lacks_header = true};

	if (etcd_client_call(client, &c, why, sizeof(why)))
		fail_msg("%s", why);
	return c.answer;
}

static int add(const char *peer_url)
{
	return etcd_member_add_learner(client, peer_url, &all, why, sizeof(why));
}

static void a_single_member_leads(void **state)
{
	assert_int_equal(list(), META_EUNREACHABLE);
	pids[1] = start_member("1", "new", "m1=" PEER(1));
	AWAIT(!list() && all.at->leader && *all.at->name);
	assert_int_equal(all.n, 1);
	assert_string_equal(all.at->name, "m1");
	assert_string_equal(all.at->client_url, CLIENT(1));
	assert_true(all.at->started && all.at->responds && !all.at->learner);
	assert_true(all.at->raft_index && all.at->db_size && all.at->db_in_use);
}

static void compaction_and_defragmentation_free_space(void **state)
{
	static char value[100000];
	uint64_t before;

	for (int i = 0; i < 20; i++)
		json_decref(call("kv/put", json_pack("{s:s, s:o}", "key", "YQ==", "value",
						     etcd_pack_bytes(value, sizeof(value)))));
	AWAIT(!list() && all.at->db_size > 20 * sizeof(value));
	before = all.at->db_size;
	assert_int_equal(etcd_compact(client, 1000, why, sizeof(why)), 0);
	for (int i = 0; i < 2; i++)
		assert_int_equal(etcd_compact(client, 0, why, sizeof(why)), 0);
	assert_int_equal(etcd_member_defragment(client, all.at, 60000, why, sizeof(why)), 0);
	AWAIT(!list() && all.at->db_size < before / 4);
}

/* More keys and bytes than fit into one transaction; the first value is empty. */
static void a_dump_carries_all_keys_except_locks(void **state)
{
	static char value[512 << 10];
	json_auto_t *all_keys = json_pack("{s:s, s:s}", "key", "AA==", "range_end", "AA==");
	json_auto_t *dump = json_array(), *reply = NULL;
	const size_t keys = 150, small = 145;

	json_decref(call("kv/deleterange", json_incref(all_keys)));
	for (size_t i = 0; i < keys; i++)
		json_decref(call("kv/put",
				 json_pack("{s:o, s:o}", "key",
					   etcd_pack_bytes(&(char){(char)i}, 1), "value",
					   etcd_pack_bytes(value, i < small ? i : sizeof(value)))));
	json_decref(call("lease/grant", json_pack("{s:s, s:s}", "ID", "7", "TTL", "600")));
	json_decref(call("kv/put", json_pack("{s:s, s:s}", "key", "bG9jaw==", "lease", "7")));
	assert_int_equal(etcd_dump(client, dump, why, sizeof(why)), 0);
	json_decref(call("kv/deleterange", json_incref(all_keys)));
	assert_int_equal(etcd_load(client, dump, why, sizeof(why)), 0);
	reply = call("kv/range", json_incref(all_keys));
	assert_int_equal(json_array_size(json_object_get(reply, "kvs")), keys);
	for (size_t i = 1; i < keys; i++) {
		const json_t *pair = json_array_get(json_object_get(reply, "kvs"), i);
		json_auto_t *expected = etcd_pack_bytes(value, i < small ? i : sizeof(value));

		assert_true(json_equal(json_object_get(pair, "value"), expected));
	}
}

static void a_watch_follows_a_lower_revision(void **state)
{
	json_auto_t *ranges = json_pack("[{s:s, s:s}]", "key", "YQ==", "range_end", "Yg==");
	json_auto_t *keys = json_array();
	json_auto_t *put = call("kv/put", json_pack("{s:s}", "key", "YQ=="));
	const json_t *header = json_object_get(put, "header");
	const uint64_t revision = etcd_unpack_number(json_object_get(header, "revision"));
	const struct etcd_watch before = {ranges, revision + 1000, 300, -1};
	const struct etcd_watch after = {ranges, revision - 1, 60000, -1};

	assert_int_equal(etcd_client_watch(client, &before, keys), 0);
	assert_int_equal(etcd_client_watch(client, &after, keys), -EPIPE);
	assert_int_equal(etcd_client_watch(client, &after, keys), 0);
	assert_int_equal(json_array_size(keys), 1);
}

static void an_alarm_is_disarmed(void **state)
{
	char alarm[32];

	json_decref(call("maintenance/alarm",
			 json_pack("{s:s, s:s, s:o}", "action", "ACTIVATE", "alarm", "NOSPACE",
				   "memberID", etcd_pack_number(all.at->id))));
	assert_int_equal(etcd_find_alarm(client, alarm, sizeof(alarm), why, sizeof(why)), 0);
	assert_string_equal(alarm, "NOSPACE");
	assert_int_equal(etcd_disarm(client, "NOSPACE", why, sizeof(why)), 0);
	assert_int_equal(etcd_find_alarm(client, alarm, sizeof(alarm), why, sizeof(why)), 0);
	assert_string_equal(alarm, "");
}

static void one_learner_is_added_and_removed_repeatably(void **state)
{
	uint64_t id;

	AWAIT(!add(PEER(3)));
	id = find(PEER(3))->id;
	assert_int_equal(add(PEER(3)), 0);
	assert_int_equal(find(PEER(3))->id, id);
	assert_true(find(PEER(3))->learner && !find(PEER(3))->started);
	assert_int_equal(add(PEER(2)), -EBUSY);
	assert_int_equal(etcd_member_promote(client, id, why, sizeof(why)), -EAGAIN);
	for (int i = 0; i < 2; i++)
		assert_int_equal(etcd_member_remove(client, id, why, sizeof(why)), 0);
	assert_int_equal(etcd_member_promote(client, id, why, sizeof(why)), -ENOENT);
}

static void a_learner_is_passed_over_until_it_is_promoted(void **state)
{
	AWAIT(!add(PEER(2)));
	pids[2] = start_member("2", "existing", "m1=" PEER(1) ",m2=" PEER(2));
	AWAIT(!list() && find(PEER(2))->responds);
	assert_true(find(PEER(2))->learner && !find(PEER(2))->leader);
	etcd_client_close(client); /* a new one begins with the learner */
	assert_int_equal(open_client(), 0);
	json_decref(call("kv/put", json_pack("{s:s}", "key", "YQ==")));
	AWAIT(!etcd_member_promote(client, find(PEER(2))->id, why, sizeof(why)));
	assert_int_equal(etcd_member_promote(client, find(PEER(2))->id, why, sizeof(why)), 0);
	AWAIT(!list() && !find(PEER(2))->learner);
}

static void members_are_listed_without_a_quorum(void **state)
{
	kill(pids[2], SIGSTOP);
	AWAIT(!list() && find(PEER(1))->responds && !find(PEER(1))->has_leader);
	assert_true(find(PEER(2))->started && !find(PEER(2))->responds);
	assert_string_equal(find(PEER(2))->name, "m2");
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_single_member_leads),
		cmocka_unit_test(compaction_and_defragmentation_free_space),
		cmocka_unit_test(a_dump_carries_all_keys_except_locks),
		cmocka_unit_test(a_watch_follows_a_lower_revision),
		cmocka_unit_test(an_alarm_is_disarmed),
		cmocka_unit_test(one_learner_is_added_and_removed_repeatably),
		cmocka_unit_test(a_learner_is_passed_over_until_it_is_promoted),
		cmocka_unit_test(members_are_listed_without_a_quorum),
	};
	int failed;

	if (argc != 2 || open_client())
		return 2;
	program = argv[1];
	failed = cmocka_run_group_tests(tests, NULL, NULL);
	etcd_client_close(client);
	for (int i = 1; i <= 2; i++)
		if (pids[i] > 0 && !kill(pids[i], SIGKILL))
			waitpid(pids[i], NULL, 0);
	return failed;
}
