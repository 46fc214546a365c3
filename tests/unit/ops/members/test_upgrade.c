/* SPDX-License-Identifier: BSD-2-Clause */
/* The decisions of an upgrade, and shared settings. systemd is a mock. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>

#include <cmocka.h>

#include "ops/members/settings.h"
#include "ops/members/upgrade_units.h"

#define MOCK(type, name, ...)                                                                      \
	__typeof__(name) __wrap_##name;                                                            \
	type __wrap_##name(__VA_ARGS__)

static struct {
	char output[1024], restarted[256];
} mock;

/* With ' for ". */
static json_t *parse(const char *text)
{
	AUTO_TEXT *copy = strdup(text);
	json_t *o;

	for (char *c; (c = strchr(copy, '\''));)
		*c = '"';
	o = json_loads(copy, 0, NULL);
	assert_non_null(o);
	return o;
}

MOCK(int, program_run, struct program *p, unsigned timeout_ms)
{
	p->output.text = strdup(mock.output);
	return 0;
}

MOCK(int, settings_catch_up, struct site *s, json_int_t version, json_t *reply)
{
	return 0;
}

MOCK(json_t *, settings_read_changes, void)
{
	return parse("{'node':5, 'export':5}");
}

static int run_systemctl(const char *const *words)
{
	size_t len = strlen(mock.restarted);

	snprintf(mock.restarted + len, sizeof(mock.restarted) - len, "%s ", words[2]);
	return 0;
}

/* --- the plan --- */

/* The voters a, b and c; a leads. */
struct world {
	json_t *roster, *replies, *restarted;
	struct etcd_members etcd;
	const char *exports;
	struct upgrade_plan plan;
	char text[512];
};

static void world_free(struct world *w)
{
	json_decref(w->roster);
	json_decref(w->replies);
	json_decref(w->restarted);
	upgrade_plan_free(&w->plan);
}

static void make_world(struct world *w)
{
	w->roster = parse("{'hosts':[{'name':'a','etcd':'1'}, {'name':'b','etcd':'2'},"
			  "{'name':'c','etcd':'3'}]}");
	w->replies = json_object();
	w->restarted = json_array();
	FOR_HOSTS (h, w->roster) {
		SET_FIELDS(w->replies, "{s:o}", get_text(h, "name"),
			   parse("{'xbd':'0.1.4', 'daemons':[]}"));
		w->etcd.at[w->etcd.n++] = (struct etcd_member){.id = h_at + 1,
							       .name = {(char)('a' + h_at)},
							       .responds = true,
							       .has_leader = true,
							       .leader = !h_at,
							       .version = "3.4.23"};
	}
}

/* An outdated daemon that runs, with more fields. */
static json_t *add(struct world *w, const char *host, const char *unit, const char *more)
{
	json_t *d = parse("{'pid':7, 'state':'running', 'outdated':'program'}");

	SET_FIELDS(d, "{s:o}", "unit", json_sprintf("%s.service", unit));
	json_object_update_new(d, parse(more));
	json_array_append_new(json_object_get(json_object_get(w->replies, host), "daemons"), d);
	return d;
}

/* Returns the number of obstacles. */
static size_t plan(struct world *w)
{
	upgrade_plan_free(&w->plan);
	upgrade_plan_make(
		&(struct upgrade_input){w->roster, w->replies, &w->etcd, w->exports, w->restarted},
		&w->plan);
	return json_object_size(w->plan.obstacles);
}

static const char *list(struct world *w, const json_t *daemons)
{
	w->text[0] = 0;
	FOR_ITEMS (d, daemons)
		snprintf(w->text + strlen(w->text), sizeof(w->text) - strlen(w->text), "%s:%.*s ",
			 get_text(d, "host"), (int)strcspn(get_text(d, "unit"), "."),
			 get_text(d, "unit"));
	return w->text;
}

static void servers_come_before_exports_and_leaders_last(void **state)
{
	AUTO(world) w = {0};

	make_world(&w);
	add(&w, "a", "xbd-standby@v", "{'owner':true}");
	add(&w, "a", "xbd-manager", "{}");
	add(&w, "a", "xbd-etcd", "{'installed':'3.5.16'}");
	add(&w, "b", "xbd-standby@v", "{}");
	add(&w, "b", "xbdd@b-0", "{}");
	add(&w, "b", "xbd-metrics", "{'outdated':''}");
	add(&w, "b", "xbd-etcd", "{'installed':'3.5.16'}");
	add(&w, "c", "xbd-volumes", "{'outdated':'library'}");
	add(&w, "c", "xbd-witness@10", "{}");
	add(&w, "c", "xbd-agent", "{'outdated':'settings'}");
	assert_int_equal(plan(&w), 0);
	assert_string_equal(list(&w, w.plan.pending),
			    "c:xbd-agent b:xbd-etcd a:xbd-etcd b:xbdd@b-0 c:xbd-witness@10 "
			    "a:xbd-manager b:xbd-standby@v c:xbd-volumes a:xbd-standby@v ");
	assert_int_equal(upgrade_plan_step(&w.plan), 1);
}

static void a_step_has_the_nodes_of_one_host(void **state)
{
	AUTO(world) w = {0};

	make_world(&w);
	plan(&w);
	assert_int_equal(upgrade_plan_step(&w.plan), 0);
	add(&w, "a", "xbdd@a-0", "{}");
	add(&w, "a", "xbd-manager", "{}");
	add(&w, "a", "xbdd@a-1", "{}");
	add(&w, "b", "xbdd@b-0", "{}");
	plan(&w);
	assert_int_equal(upgrade_plan_step(&w.plan), 2);
}

static void each_fault_is_an_obstacle(void **state)
{
	AUTO(world) w = {0};

	make_world(&w);
	add(&w, "a", "xbd-export@w", "{'state':'waiting'}");
	assert_int_equal(plan(&w), 0);
	w.etcd.at[1].responds = false;
	assert_int_equal(plan(&w), 1);
	w.etcd.at[2].has_leader = false;
	assert_int_equal(plan(&w), 2);
	SET_FIELDS(w.roster, "{s:i}", "phase", PHASE_TRUST);
	assert_int_equal(plan(&w), 3);
	json_object_del(w.replies, "c");
	assert_int_equal(plan(&w), 4);
	SET_FIELDS(json_object_get(w.replies, "b"), "{s:[s]}", "lagging", "v");
	assert_int_equal(plan(&w), 5);
	add(&w, "b", "xbd-manager", "{'state':'starting'}");
	assert_int_equal(plan(&w), 6);
	assert_false(w.plan.is_repairing);
	add(&w, "a", "xbdd@a-0", "{'state':'stopping'}"); /* as after an interrupted command */
	assert_int_equal(plan(&w), 7);
	assert_true(w.plan.is_repairing);
	SET_FIELDS(w.replies, "{s:{s:i, s:s}}", "c", "errno", XBD_ECONFIG, "error", "not valid");
	assert_int_equal(plan(&w), 7);
}

static void a_restart_ends_with_a_new_process_that_runs(void **state)
{
	AUTO(world) w = {0};
	json_t *daemon;

	make_world(&w);
	daemon = add(&w, "a", "xbd-export@v", "{}");
	plan(&w);
	json_array_extend(w.restarted, w.plan.pending);
	assert_int_equal(plan(&w), 1);
	SET_FIELDS(daemon, "{s:i, s:s, s:s}", "pid", 8, "outdated", "", "state", "waiting");
	assert_int_equal(plan(&w), 1);
	SET_FIELDS(daemon, "{s:s}", "state", "running");
	assert_int_equal(plan(&w), 0);
	assert_string_equal(w.plan.failure, "");
	SET_FIELDS(daemon, "{s:s}", "outdated", "program");
	plan(&w);
	assert_non_null(strstr(w.plan.failure, "outdated again"));
	SET_FIELDS(json_object_get(w.replies, "a"), "{s:[]}", "daemons");
	assert_int_equal(plan(&w), 1);
}

static void old_hosts_are_named_and_hold_nothing_up(void **state)
{
	json_auto_t *expected = parse("['a', 'c']");
	AUTO(world) w = {0};

	make_world(&w);
	SET_FIELDS(json_object_get(w.replies, "a"), "{s:s}", "xbd", "0.1.6");
	SET_FIELDS(json_object_get(w.replies, "b"), "{s:s}", "xbd", "0.1.10");
	assert_int_equal(plan(&w), 0);
	assert_true(json_equal(w.plan.old_hosts, expected));
}

static void exports_are_spared_unless_they_are_named(void **state)
{
	AUTO(world) w = {0};

	make_world(&w);
	add(&w, "a", "xbd-standby@v", "{'spare':'clients'}");
	add(&w, "a", "xbd-export@v2", "{'spare':'clients'}");
	add(&w, "a", "xbd-export@alone", "{'clients':1}");
	add(&w, "b", "xbd-export@mapped", "{'clients':1}");
	add(&w, "c", "xbd-standby@mapped", "{'outdated':''}");
	plan(&w);
	assert_string_equal(list(&w, w.plan.pending), "a:xbd-export@alone ");
	w.exports = "x,v2";
	plan(&w);
	assert_string_equal(list(&w, w.plan.spared), "a:xbd-standby@v b:xbd-export@mapped ");
	w.exports = "all";
	plan(&w);
	assert_int_equal(json_array_size(w.plan.pending), 4);
}

static bool is_spared(const char *status, bool has_nbd)
{
	json_auto_t *o = parse(status);

	return upgrade_judge_clients(o, has_nbd);
}

static void only_mapped_devices_are_known_to_reconnect(void **state)
{
	assert_false(is_spared("{'clients':0}", false));
	assert_true(is_spared("{'clients':1}", false));
	assert_false(is_spared("{'clients':1}", true));
	assert_true(is_spared("{'clients':2}", true));
	assert_false(is_spared("{'clients':1, 'ublk':'attached'}", false));
	assert_true(is_spared("{'clients':1, 'ublk':'detached'}", false));
	assert_true(is_spared("{'clients':0, 'worker':'1'}", false));
	assert_false(is_spared("{'clients':2, 'worker':'service-1'}", false));
	assert_false(is_spared("{'clients':2, 'unparkable':0}", false));
	assert_true(is_spared("{'clients':1, 'unparkable':1}", true));
	assert_true(is_spared("{'clients':1, 'unparkable':0, 'oldest_request':{'age_ms':60000}}",
			      false));
	assert_non_null(upgrade_judge_clients(NULL, false));
}

static void an_etcd_that_would_not_start_is_not_restarted(void **state)
{
	AUTO(world) w = {0};

	make_world(&w);
	w.exports = "all";
	snprintf(w.etcd.at[0].version, sizeof(w.etcd.at[0].version), "3.5.16");
	add(&w, "a", "xbd-etcd", "{'installed':'3.6.4'}");
	plan(&w);
	assert_non_null(strstr(w.plan.refusal, "a cluster that runs 3.4.23"));
	assert_int_equal(json_array_size(w.plan.pending), 0);
}

/* --- the agent --- */

/* This process stands for the daemon that is named; the nodes have started before the change. */
static int serve(const char *key, const char *unit, bool force)
{
	struct site s = {.conf.run_dir = "/nonexistent", .systemctl = run_systemctl};
	json_auto_t *reply = json_object();
	json_auto_t *roster = parse("{'hosts':[{'key':'A'}, {'key':'L', 'leaving':true}]}");
	struct request r = {.op = REQUEST_DAEMONS, .restart = getpid(), .force = force};
	json_auto_t *packed = request_pack(&r);
	AUTO_TEXT *line = json_dumps(packed, 0);

	s.roster = roster;
	s.cl.conf = &s.conf;
	snprintf(
		mock.output, sizeof(mock.output),
		"MainPID=%d\nId=%s\nActiveState=active\nJob=\nExecMainStartTimestampMonotonic=1\n\n"
		"MainPID=2000000000\nId=xbdd@b.service\nActiveState=active\n\n"
		"MainPID=2000000001\nId=xbdd@new.service\nActiveState=active\n"
		"ExecMainStartTimestampMonotonic=9000\n\n"
		"MainPID=0\nId=xbdd@stopped.service\nActiveState=inactive\n",
		(int)getpid(), unit);
	mock.restarted[0] = 0;
	assert_null(request_parse(line, strlen(line), &r));
	return upgrade_serve(&s, key, &r, reply);
}

static void only_members_restart_and_only_outdated_daemons(void **state)
{
	assert_int_equal(serve("stranger", "xbdd@a.service", true), -EACCES);
	assert_int_equal(serve("L", "xbdd@a.service", true), -EACCES);
	assert_int_equal(serve("A", "xbd-manager.service", true), -EAGAIN);
	assert_int_equal(serve("A", "xbd-other.service", true), -EAGAIN);
	assert_int_equal(serve("A", "xbd-standby@v.service", false), -EAGAIN);
	assert_string_equal(mock.restarted, "");
	assert_int_equal(serve("A", "xbd-standby@v.service", true), 0);
	assert_string_equal(mock.restarted, "xbd-standby@v.service ");
	assert_int_equal(serve("A", "xbdd@a.service", false), 0);
	assert_string_equal(mock.restarted, "xbdd@a.service xbdd@b.service ");
}

/* --- settings --- */

static void every_shared_setting_exists_and_takes_its_default(void **state)
{
	char value[SHARED_VALUE_MAX];

	for (const struct shared_setting *k = shared_settings; k->name; k++) {
		assert_non_null(conf_find(k->name));
		assert_int_equal(shared_check(k->name, conf_find(k->name)->def, value, NULL, 0), 0);
	}
}

static void a_host_writes_only_settings_that_it_can_share(void **state)
{
	json_auto_t *roster = parse("{'settings':{'manager.balance':'off', 'later.setting':'1',"
				    "'manager.mirror_any_command':'true', 'full_percent':'101',"
				    "'metrics.listen':'10.0.0.1', 'spin_us':5,"
				    "'metrics.page_hosts':'a\\'; meta = \\'/x',"
				    "'export.move_rate':'1048576'}}");
	AUTO_TEXT *text = shared_format(roster);
	char value[SHARED_VALUE_MAX];

	assert_string_equal(strchr(text, '\n') + 1,
			    "manager.balance = \"false\";\nexport.move_rate = \"1M\";\n");
	assert_int_equal(shared_check("metrics.listen", "0.0.0.0:9000", value, NULL, 0), 0);
	assert_int_equal(shared_check("metrics.listen", "[::]:9000", value, NULL, 0), 0);
}

static void a_new_shared_list_is_checked_and_a_stored_one_is_kept(void **state)
{
	json_auto_t *roster = parse("{'settings':{'notify.mail_to':'root, ops@'}}");
	AUTO_TEXT *text = shared_format(roster);
	char value[SHARED_VALUE_MAX];

	assert_non_null(strstr(text, "notify.mail_to = \"root, ops@\";"));
	assert_int_equal(shared_check_new("notify.mail_to", "root, ops@", value, NULL, 0),
			 -XBD_ECONFIG);
	assert_int_equal(shared_check_new("metrics.page_hosts", "*", value, NULL, 0), -XBD_ECONFIG);
	assert_int_equal(shared_check_new("notify.mail_to", "\"A, B\" <a@x>; b", value, NULL, 0),
			 0);
	assert_string_equal(value, "a@x,b");
	assert_int_equal(shared_check_new("manager.replace_after_s", "1h", value, NULL, 0), 0);
	assert_string_equal(value, "3600");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(servers_come_before_exports_and_leaders_last),
		cmocka_unit_test(a_step_has_the_nodes_of_one_host),
		cmocka_unit_test(each_fault_is_an_obstacle),
		cmocka_unit_test(a_restart_ends_with_a_new_process_that_runs),
		cmocka_unit_test(old_hosts_are_named_and_hold_nothing_up),
		cmocka_unit_test(exports_are_spared_unless_they_are_named),
		cmocka_unit_test(only_mapped_devices_are_known_to_reconnect),
		cmocka_unit_test(an_etcd_that_would_not_start_is_not_restarted),
		cmocka_unit_test(only_members_restart_and_only_outdated_daemons),
		cmocka_unit_test(every_shared_setting_exists_and_takes_its_default),
		cmocka_unit_test(a_host_writes_only_settings_that_it_can_share),
		cmocka_unit_test(a_new_shared_list_is_checked_and_a_stored_one_is_kept),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
