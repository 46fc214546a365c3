/* SPDX-License-Identifier: BSD-2-Clause */
/* failover.c, drain.c and claims.c. Each case replaces some text in one description of a cluster.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "platform/csi/claims.h"
#include "platform/csi/drain.h"
#include "platform/csi/failover.h"
#include "platform/csi/objects.h"

#define EDITS(...) ((const char *const[]){__VA_ARGS__, NULL})

static const char dead_node[] =
	"{'status': {'warnings': [],"
	"  'cluster': {'volumes': [{'name': 'v', 'state': 'not exported'}]}},"
	"'node': {'status': {'conditions': [{'type': 'Ready', 'status': 'Unknown'}],"
	"  'volumesAttached': [{'name': 'kubernetes.io/csi/csi.xbd^v'}],"
	"  'volumesInUse': ['kubernetes.io/csi/other^v', 'kubernetes.io/csi/csi.xbd^v']}},"
	"'classes': {'items': [{'metadata': {'name': 'fast',"
	"  'annotations': {'csi.xbd/failover': 'true'}}}]},"
	"'volumes': {'items': [{'status': {'phase': 'Bound'}, 'spec': {"
	"  'storageClassName': 'fast', 'claimRef': {'namespace': 'n', 'name': 'db-data'},"
	"  'csi': {'driver': 'csi.xbd', 'volumeHandle': 'v'}}}]},"
	"'pods': {'items': [{'status': {'phase': 'Running'}, 'metadata': {'name': 'db',"
	"  'namespace': 'n', 'ownerReferences': [{'kind': 'StatefulSet', 'controller': true}]},"
	"  'spec': {'volumes': [{'name': 'data', 'persistentVolumeClaim': {'claimName': "
	"'db-data'}},"
	"    {'projected': {}}]}}]}}";

/* a and b are servers, w is a worker, and the server c is outside Kubernetes. */
static const char servers[] =
	"{'status': {'warnings': [], 'cluster': {'nodes': ["
	"  {'name': 'a1', 'host': 'a', 'state': 'running'},"
	"  {'name': 'b1', 'host': 'b', 'state': 'running'},"
	"  {'name': 'c1', 'host': 'c', 'state': 'running'}]},"
	"  'etcd': {'members': [{'name': 'a', 'state': 'leader'},"
	"    {'name': 'c', 'state': 'follower'}]}},"
	"'placement': {'nodes': [{'name': 'b1', 'shards': 1}]},"
	"'nodes': {'items': [{'metadata': {'name': 'a.example'}, 'spec': {}},"
	"  {'metadata': {'name': 'second', 'annotations':"
	"    {'csi.volume.kubernetes.io/nodeid': '{\\'csi.xbd\\': \\'xbd/b\\'}'}}},"
	"  {'metadata': {'name': 'w'}}]},"
	"'guards': {'items': [{'metadata': {}, 'spec': {'nodeName': 'a.example'},"
	"  'status': {'phase': 'Running', 'conditions': [{'type': 'csi.xbd/in-sync'}]}}]}}";

/* edits: pairs of a text and its replacement. */
static json_t *parse(const char *original, const char *const *edits)
{
	char text[2048], copy[sizeof(text)], *at;
	json_t *world;

	snprintf(text, sizeof(text), "%s", original);
	for (; *edits; edits += 2) {
		memcpy(copy, text, sizeof(copy));
		at = strstr(copy, edits[0]);
		assert_non_null(at);
		snprintf(text, sizeof(text), "%.*s%s%s", (int)(at - copy), copy, edits[1],
			 at + strlen(edits[0]));
	}
	while ((at = strchr(text, '\'')))
		*at = '"';
	world = json_loads(text, 0, NULL);
	assert_non_null(world);
	return world;
}

enum { NOTHING, VOLUME, POD, BOTH };

static int take(int64_t silence_ms, const char *const *edits)
{
	json_auto_t *world = parse(dead_node, edits);
	json_auto_t *silent = failover_track(NULL, AT(world, "status"), 0);
	const struct failover_input in = {.node = AT(world, "node"),
					  .silent = silent,
					  .now_ms = silence_ms,
					  .pods = AT(world, "pods"),
					  .volumes = AT(world, "volumes"),
					  .classes = AT(world, "classes")};
	json_auto_t *pods = failover_list_pods(&in), *in_use = failover_list_in_use(&in);
	int taken = (json_array_size(pods) ? POD : 0) |
		    (json_equal(in_use, AT(in.node, "status", "volumesInUse")) ? 0 : VOLUME);

	assert_string_equal(text_of(json_array_get(in_use, 0)), "kubernetes.io/csi/other^v");
	assert_true(!taken || failover_is_due(&in));
	return taken;
}

#define TAKES(what, ...) assert_int_equal(take(FAILOVER_SILENCE_MS, EDITS(__VA_ARGS__)), what)
#define REPAIRED	 "[]", "[{'code': 'OWNER_NOT_BACK', 'name': 'v'}]"

static void failover_needs_a_silent_kubelet_and_a_silent_owner(void **state)
{
	TAKES(BOTH, NULL);
	TAKES(NOTHING, "Unknown", "True");
	TAKES(NOTHING, "Unknown", "False");
	TAKES(NOTHING, "not exported", "open elsewhere");
	TAKES(NOTHING, "not exported", "exported here");
	TAKES(BOTH, "not exported", "open elsewhere", REPAIRED);
	TAKES(NOTHING, "not exported", "open elsewhere", REPAIRED, "'v'", "'other'");
	assert_int_equal(take(FAILOVER_SILENCE_MS - 1, EDITS(NULL)), NOTHING);
}

static void controller_that_is_cut_off_takes_nothing(void **state)
{
	TAKES(NOTHING, "not exported", "unreachable");
	TAKES(NOTHING, "not exported", "unreachable", REPAIRED);
	TAKES(NOTHING, "not exported", "unknown");
	TAKES(NOTHING, "cluster", "none");
}

static void silence_must_be_unbroken(void **state)
{
	json_auto_t *dead = parse(dead_node, EDITS(NULL));
	json_auto_t *alive = parse(dead_node, EDITS("not exported", "open elsewhere"));
	json_auto_t *first = failover_track(NULL, AT(dead, "status"), 1);
	json_auto_t *second = failover_track(first, AT(dead, "status"), 2);
	json_auto_t *third = failover_track(second, AT(alive, "status"), 3);
	json_auto_t *fourth = failover_track(third, AT(dead, "status"), 4);

	assert_int_equal(json_integer_value(AT(second, "v")), 1);
	assert_int_equal(json_integer_value(AT(fourth, "v")), 4);
}

static void class_must_opt_in(void **state)
{
	TAKES(NOTHING, "'true'", "'false'");
	TAKES(NOTHING, "csi.xbd/failover", "other");
	TAKES(NOTHING, "fast", "other");
	TAKES(NOTHING, "'driver': 'csi.xbd'", "'driver': 'other'");
}

static void pod_stays_unless_all_its_volumes_are_fenced(void **state)
{
	TAKES(BOTH, "projected", "emptyDir");
	TAKES(BOTH, "persistentVolumeClaim", "ephemeral");
	TAKES(VOLUME, "projected", "nfs");
	TAKES(VOLUME, "projected", "hostPath");
	TAKES(VOLUME, "'projected': {}", "'persistentVolumeClaim': {'claimName': 'other'}");
	TAKES(VOLUME, "persistentVolumeClaim", "secret");
	TAKES(VOLUME, "'n'", "'other'");
	TAKES(VOLUME, "Bound", "Released");
}

static void pod_stays_unless_it_would_be_replaced(void **state)
{
	TAKES(BOTH, "StatefulSet", "ReplicaSet");
	TAKES(VOLUME, "StatefulSet", "DaemonSet");
	TAKES(VOLUME, "'controller': true", "'controller': false");
	TAKES(VOLUME, "Running", "Succeeded");
}

#define DELETED	      "'db',", "'db', 'deletionGracePeriodSeconds': 0,"
#define CONDITION     "{'type': 'DisruptionTarget', 'reason': '" FAILOVER_REASON "'}"
#define MARKED_FAILED "'Running'", ("'Failed', 'conditions': [" CONDITION "]")

static void interrupted_failover_is_completed(void **state)
{
	TAKES(POD, ", 'kubernetes.io/csi/csi.xbd^v']", "]");
	TAKES(VOLUME, "'pods'", "'none'");
	TAKES(BOTH, "'db',", "'db', 'deletionGracePeriodSeconds': 30,");
	TAKES(BOTH, DELETED); /* a Job's finalizer waits for the phase Failed */
	TAKES(BOTH, MARKED_FAILED);
	TAKES(VOLUME, MARKED_FAILED, DELETED);
}

/* A letter per node: its guard is Ready or Unready, the server is Drained, or - for no server. */
static const char *judge(const char *const *edits)
{
	static char letters[4];
	json_auto_t *world = parse(servers, edits);
	const struct drain_input in = {.status = AT(world, "status"),
				       .placement = AT(world, "placement"),
				       .nodes = AT(world, "nodes"),
				       .guards = AT(world, "guards")};

	FOR_ITEMS (node, AT(in.nodes, "items")) {
		struct drain_verdict v = drain_judge(&in, node);

		letters[node_at] = "-DRU"[v.is_server + v.wants_guard + !!*v.problem];
	}
	return letters;
}

#define GUARDS(letters, ...) assert_string_equal(judge(EDITS(__VA_ARGS__)), letters)
#define STORE_DOWN(host)     host "', 'state': 'running", host "', 'state': 'no answer"
#define CORDONED	     "'spec': {}", "'spec': {'unschedulable': true}"

static void only_the_faulty_server_is_unready(void **state)
{
	GUARDS("RR-", NULL);
	GUARDS("RU-", STORE_DOWN("b"));
	GUARDS("UR-", "[]", "[{'code': 'REPLICAS_INCOMPLETE', 'node': 'a1'}]");
	GUARDS("UR-", "leader", "down");
	GUARDS("RRU", "'c', 'state': 'follower'", "'w', 'state': 'no-leader'");
}

static void server_outside_kubernetes_holds_all_drains(void **state)
{
	GUARDS("UU-", STORE_DOWN("c"));
	GUARDS("UU-", "follower", "down");
}

static void faults_that_cost_no_redundancy_hold_no_drain(void **state)
{
	GUARDS("RR-", STORE_DOWN("b"), "'shards': 1", "'shards': 0");
	GUARDS("RR-", "[]", "[{'code': 'SNAPSHOTS_HOLD_SPACE', 'node': 'a1'}]");
	GUARDS("RR-", "'follower'", "'down', 'learner': true");
}

static void sole_server_has_no_guard(void **state)
{
	GUARDS("R--", "'b'", "'a'", "'c'", "'a'");
	GUARDS("---", "'b'", "'a'", "'c'", "'a'", "etcd", "none");
}

static void evicted_guard_returns_only_after_uncordon(void **state)
{
	GUARDS("RR-", CORDONED);
	GUARDS("DR-", CORDONED, "'metadata': {}", "'metadata': {'deletionTimestamp': ''}");
	GUARDS("DR-", CORDONED, "csi.xbd/in-sync", "PodScheduled");
	GUARDS("DR-", CORDONED, "Running", "Failed");
	GUARDS("RR-", "'guards'", "'none'");
}

static bool can_serve(const char *const *edits)
{
	json_auto_t *world = parse(servers, edits);

	return !drain_find_own_problem(AT(world, "status"));
}

static void controller_needs_the_metadata_and_half_of_the_servers(void **state)
{
	assert_true(can_serve(EDITS(STORE_DOWN("b"))));
	assert_true(can_serve(EDITS(STORE_DOWN("b"), "'running'", "'failed'")));
	assert_true(
		can_serve(EDITS(STORE_DOWN("b"), STORE_DOWN("c"), "'host': 'c'", "'host': 'b'")));
	assert_false(can_serve(EDITS(STORE_DOWN("b"), STORE_DOWN("c"))));
	assert_false(can_serve(EDITS("[]", "[{'code': 'METADATA_UNAVAILABLE'}]")));
	assert_false(can_serve(EDITS("cluster", "none")));
}

/* The volume names the host `old`, and Kubernetes has attached it to `new`. */
static const char restored[] =
	"{'named': ['old'], 'volumes': {'items': [{'metadata': {'name': 'pv'},"
	"  'spec': {'csi': {'driver': 'csi.xbd', 'volumeHandle': 'v'}}}]},"
	"'attachments': {'items': [{'status': {'attached': true}, 'metadata':"
	"  {'annotations': {'csi.alpha.kubernetes.io/node-id': 'xbd/new'}},"
	"  'spec': {'source': {'persistentVolumeName': 'pv'}}}]}}";

static void check_hosts(const char *wanted, bool is_in_use, const char *const *edits)
{
	json_auto_t *world = parse(restored, edits), *expected = parse(wanted, EDITS(NULL));
	json_auto_t *index = claims_index(AT(world, "volumes"), AT(world, "attachments"));
	json_auto_t *hosts = claims_choose_hosts(AT(index, "v"), AT(world, "named"), is_in_use);

	assert_true(json_equal(hosts, expected));
}

#define DETACHING "{'annotations'", "{'deletionTimestamp': '', 'annotations'"

static void hosts_follow_the_attachments(void **state)
{
	check_hosts("['new']", true, EDITS(NULL));
	check_hosts("['new']", true, EDITS("['old']", "[]"));
	check_hosts("[]", false, EDITS("'attachments'", "'none'"));
}

static void attachments_in_progress_are_left_to_the_attacher(void **state)
{
	check_hosts("[]", false, EDITS("true", "false"));
	check_hosts("[]", false, EDITS(DETACHING));
	check_hosts("['new']", false, EDITS("true", "false", "old", "new"));
	check_hosts("['new']", false, EDITS(DETACHING, "old", "new"));
}

static void hosts_of_others_stay(void **state)
{
	check_hosts("['old']", true, EDITS("'attachments'", "'none'"));
	check_hosts("['old']", false, EDITS("csi.xbd", "other"));
	check_hosts("['old']", false, EDITS("node-id", "other"));
}

static const char *judge_claim(const char *const *edits)
{
	json_auto_t *status = parse("{'volume': {'name': 'v', 'health': 'at risk'}, 'warnings':"
				    "  [{'name': 'v', 'code': 'VOLUME_DEGRADED', 'text': 'why'}]}",
				    edits);

	return claims_judge(status, AT(status, "volume")).reason ?: "";
}

static void claims_learn_of_faults(void **state)
{
	assert_string_equal(judge_claim(EDITS(NULL)), "VolumeDegraded");
	assert_string_equal(judge_claim(EDITS("at risk", "unknown")), "");
	assert_string_equal(judge_claim(EDITS("at risk", "healthy")), "");
	assert_string_equal(
		judge_claim(EDITS("at risk", "healthy", "VOLUME_DEGRADED", "DEVICE_STALE")),
		"VolumeFenced");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(failover_needs_a_silent_kubelet_and_a_silent_owner),
		cmocka_unit_test(controller_that_is_cut_off_takes_nothing),
		cmocka_unit_test(silence_must_be_unbroken),
		cmocka_unit_test(class_must_opt_in),
		cmocka_unit_test(pod_stays_unless_all_its_volumes_are_fenced),
		cmocka_unit_test(pod_stays_unless_it_would_be_replaced),
		cmocka_unit_test(interrupted_failover_is_completed),
		cmocka_unit_test(only_the_faulty_server_is_unready),
		cmocka_unit_test(server_outside_kubernetes_holds_all_drains),
		cmocka_unit_test(faults_that_cost_no_redundancy_hold_no_drain),
		cmocka_unit_test(sole_server_has_no_guard),
		cmocka_unit_test(evicted_guard_returns_only_after_uncordon),
		cmocka_unit_test(controller_needs_the_metadata_and_half_of_the_servers),
		cmocka_unit_test(hosts_follow_the_attachments),
		cmocka_unit_test(attachments_in_progress_are_left_to_the_attacher),
		cmocka_unit_test(hosts_of_others_stay),
		cmocka_unit_test(claims_learn_of_faults),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
