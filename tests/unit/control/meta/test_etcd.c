/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The metadata in a real etcd: test_meta_etcd CONFIG LOCATION-THAT-LOSES-ANSWERS.
 * tests/system/etcd_keeps_records_of_any_size starts the servers.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/error.h"
#include "control/meta/follow.h"
#include "control/meta/lock.h"
#include "control/meta/relay.h"
#include "control/meta/write.h"

#define WRITERS 3
#define TURNS	10

static struct xbd_conf conf;
static const char *lossy;

static struct meta *open_at(const char *location)
{
	char why[META_WHY_MAX] = "";
	struct meta *m = NULL;

	if (meta_open_with(&m, location, &(struct meta_options){.etcd = &conf.etcd}, why,
			   sizeof(why)))
		fail_msg("%s", why);
	return m;
}

static struct meta_volume make_volume(const char *name, uint32_t nshards)
{
	struct meta_volume v = {.shard_blocks = XBD_RANGE_BLOCKS,
				.size = (uint64_t)nshards * XBD_RANGE_BLOCKS * XBD_BLOCK_SIZE,
				.replicas = 3,
				.nshards = nshards,
				.shards = calloc(nshards, sizeof(*v.shards))};

	snprintf(v.name, sizeof(v.name), "%s", name);
	for (uint32_t i = 0; i < nshards; i++) {
		v.shards[i].id = i;
		for (unsigned k = 0; k < 3; k++)
			snprintf(v.shards[i].member[k].node, XBD_NAME_MAX, "n%u", (i + k) % 7);
	}
	return v;
}

static void expect_stored(struct meta *m, const struct meta_volume *v)
{
	struct meta_volume got;

	assert_int_equal(meta_volume_get(m, v->name, &got), 0);
	assert_int_equal(got.version, v->version);
	assert_int_equal(got.gen, v->gen);
	assert_int_equal(got.nshards, v->nshards);
	assert_memory_equal(got.shards, v->shards, v->nshards * sizeof(*v->shards));
	meta_volume_free(&got);
}

static void change_only_what_was_read(uint32_t nshards)
{
	struct meta *m = open_at(conf.meta);
	struct meta_volume v = make_volume("a", nshards), late = v;

	assert_int_equal(meta_volume_get(m, "a", &late), -XBD_ENOTFOUND);
	assert_int_equal(meta_volume_put(m, &v), 0);
	assert_int_equal(meta_volume_put(m, &late), -XBD_EEXISTS);
	late = v;
	v.gen = 2;
	assert_int_equal(meta_volume_put(m, &v), 0);
	assert_int_equal(meta_volume_put(m, &late), -XBD_ESTALE);
	assert_int_equal(meta_volume_delete(m, "a", late.version), -XBD_ESTALE);
	expect_stored(m, &v);
	assert_int_equal(meta_volume_delete(m, "a", v.version), 0);
	assert_int_equal(meta_volume_put(m, &v), -XBD_ESTALE);
	meta_volume_free(&v);
	meta_close(m);
}

static void a_record_is_changed_only_by_who_read_it(void **state)
{
	change_only_what_was_read(1);
}

static void so_is_one_in_pieces(void **state)
{
	change_only_what_was_read(2500);
}

static void a_volume_with_all_shards_fits(void **state)
{
	struct meta *m = open_at(conf.meta);
	struct meta_volume v = make_volume("all", XBD_SHARDS_MAX);

	assert_int_equal(meta_volume_put(m, &v), 0);
	expect_stored(m, &v);
	assert_int_equal(meta_volume_delete(m, "all", v.version), 0);
	meta_volume_free(&v);
	meta_close(m);
}

/* The most steps, of which two have the longest text that is stored in one piece. */
static int put_many(struct meta *m, struct meta_txn *t, const uint64_t *versions, const char *lock)
{
	int err = 0;

	meta_txn_begin(m, t);
	t->lock = lock;
	for (unsigned i = 0; i < META_STEPS_MAX && !err; i++) {
		size_t len = i < 2 ? 512 << 10 : i == 2 ? 2 << 20 : 4096;
		char key[16], *text = calloc(1, len + 1);

		snprintf(key, sizeof(key), "many/%u", i);
		err = meta_put(m, key, memset(text, 'x', len), &(uint64_t){versions[i]});
	}
	return meta_txn_end(m, err);
}

static void the_largest_transaction_is_all_or_nothing(void **state)
{
	uint64_t versions[META_STEPS_MAX] = {[META_STEPS_MAX - 1] = 1}, version;
	struct meta *m = open_at(conf.meta), *other = open_at(conf.meta);
	struct meta_txn t;
	char *text;

	assert_int_equal(meta_lock(m, "ours", ""), 0);
	assert_int_equal(meta_lock(other, "theirs", ""), 0);
	assert_int_equal(put_many(m, &t, versions, "ours"), -XBD_ESTALE);
	versions[META_STEPS_MAX - 1] = 0;
	assert_int_equal(put_many(m, &t, versions, "theirs"), -ENOLCK);
	assert_int_equal(put_many(m, &t, versions, "expired"), -ENOLCK);
	assert_int_equal(put_many(m, &t, versions, "ours"), 0);
	for (unsigned i = 0; i < t.n; i++) {
		assert_int_equal(meta_get_optional(other, t.at[i].key, &text, &version), 0);
		assert_int_equal(version, t.at->version);
		assert_int_equal(meta_delete(other, t.at[i].key, version), 0);
		free(text);
	}
	meta_close(other);
	meta_close(m);
}

/* The children inherit a connection, and have to leave it alone. */
static void writers_at_once_get_different_numbers(void **state)
{
	struct meta *m = open_at(conf.meta);
	uint32_t first, id;
	int status;

	assert_int_equal(meta_shard_ids(m, 1, &first), 0);
	for (int i = 0; i < WRITERS; i++) {
		if (fork())
			continue;
		for (int k = 0; k < TURNS; k++)
			if (meta_shard_ids(m, 1, &id))
				_exit(1);
		_exit(0);
	}
	for (int i = 0; i < WRITERS; i++)
		assert_true(wait(&status) > 0 && status == 0);
	assert_int_equal(meta_shard_ids(m, 1, &id), 0);
	assert_true(id > first + WRITERS * TURNS);
	meta_close(m);
}

static void a_watch_tells_of_changes_only(void **state)
{
	struct meta *m = open_at(conf.meta), *other = open_at(conf.meta);
	uint32_t id;

	assert_int_equal(meta_watch(m, 0), META_CHANGED | META_RELAYED);
	assert_int_equal(meta_watch(m, 300), 0);
	for (int i = 0; i < 2; i++) { /* while it watches, and between two watches */
		assert_int_equal(meta_shard_ids(other, 1, &id), 0);
		assert_int_equal(meta_watch(m, 3600 * 1000), META_CHANGED);
	}
	meta_close(other);
	meta_close(m);
}

static void a_woken_watch_still_reports_changes(void **state)
{
	struct meta *m = open_at(conf.meta), *other = open_at(conf.meta);
	int fd = eventfd(1, 0);
	eventfd_t count;
	uint32_t id;

	assert_true(meta_await_news(m, 0, fd) > 0);
	assert_int_equal(meta_await_news(m, 3600 * 1000, fd), 0);
	assert_int_equal(eventfd_read(fd, &count), 0);
	assert_int_equal(meta_shard_ids(other, 1, &id), 0);
	assert_int_equal(meta_await_news(m, 3600 * 1000, fd), META_CHANGED);
	meta_close(other);
	meta_close(m);
	close(fd);
}

static void put_text(struct meta *m, const char *key)
{
	uint64_t version;
	char *old;

	assert_int_equal(meta_get_optional(m, key, &old, &version), 0);
	free(old);
	assert_int_equal(meta_put(m, key, strdup("{}"), &version), 0);
}

static void delete_text(struct meta *m, const char *key)
{
	uint64_t version;
	char *old;

	assert_int_equal(meta_get_optional(m, key, &old, &version), 0);
	free(old);
	assert_int_equal(meta_delete(m, key, version), 0);
}

static void a_focus_hides_other_volumes(void **state)
{
	static const char *const others[] = {"volume/fa", "volume/fc", "volume/fd-1", "relay/fc"};
	static const char *const own[] = {"volume/fd", "relay/fb", "node/.f", "volume/fe"};
	struct meta *m = open_at(conf.meta), *other = open_at(conf.meta);
	json_auto_t *names = json_pack("{s:n, s:n}", "fb", "fd");

	meta_focus(m, names);
	assert_int_equal(meta_await_news(m, 0, -1), META_CHANGED | META_RELAYED | META_COMMON);
	for (size_t i = 0; i < sizeof(others) / sizeof(*others); i++)
		put_text(other, others[i]);
	assert_int_equal(meta_await_news(m, 500, -1), 0);
	put_text(other, "volume/fd");
	assert_int_equal(meta_await_news(m, 3600 * 1000, -1), META_CHANGED);
	put_text(other, "relay/fb");
	assert_int_equal(meta_await_news(m, 3600 * 1000, -1), META_RELAYED);
	put_text(other, "node/.f");
	assert_int_equal(meta_await_news(m, 3600 * 1000, -1), META_CHANGED | META_COMMON);
	json_object_set_new(names, "fe", json_null());
	assert_true(meta_await_news(m, 0, -1) > 0);
	put_text(other, "volume/fe");
	assert_int_equal(meta_await_news(m, 3600 * 1000, -1), META_CHANGED);
	/* They are no valid records, and commands use this etcd next. */
	for (size_t i = 0; i < sizeof(others) / sizeof(*others); i++)
		delete_text(other, others[i]);
	for (size_t i = 0; i < sizeof(own) / sizeof(*own); i++)
		delete_text(other, own[i]);
	meta_close(other);
	meta_close(m);
}

static void versions_are_listed_from_the_first_name_to_the_last(void **state)
{
	static const char *const names[] = {"ra", "rb", "rc", "rc-1"};
	struct meta *m = open_at(conf.meta);
	json_auto_t *versions = NULL;
	struct meta_volume v[4];

	for (unsigned i = 0; i < 4; i++) {
		v[i] = make_volume(names[i], 1);
		assert_int_equal(meta_volume_put(m, &v[i]), 0);
	}
	assert_int_equal(meta_list_versions(m, "volume", "rb", "rc", &versions), 0);
	for (unsigned i = 0; i < 4; i++) {
		assert_int_equal(meta_find_version(versions, names[i]),
				 i == 1 || i == 2 ? v[i].version : 0);
		assert_int_equal(meta_volume_delete(m, names[i], v[i].version), 0);
		meta_volume_free(&v[i]);
	}
	meta_close(m);
}

/* A second process is the export: it echoes one request. */
static void a_request_is_relayed_without_a_change_of_records(void **state)
{
	struct meta *m = open_at(conf.meta);
	json_t *request = json_pack("{s:s}", "cmd", "status"), *answer;
	struct meta_relayed q = {0};
	int status;

	assert_true(meta_watch(m, 0) > 0);
	assert_int_equal(meta_relay_ask(m, "v", request, 200, &answer), -ETIME);
	assert_int_equal(meta_watch(m, 0), META_RELAYED);
	assert_int_equal(meta_relay_read(m, "v", &q), 0);
	assert_null(q.request); /* nobody does it later */
	if (!fork()) {
		struct meta *export = open_at(conf.meta);

		alarm(60);
		while (!q.request && meta_watch(export, 1000) >= 0)
			(void)meta_relay_read(export, "v", &q);
		_exit(!q.request || meta_relay_answer(export, "v", &q, q.request));
	}
	assert_int_equal(meta_relay_ask(m, "v", request, 60000, &answer), 0);
	assert_true(json_equal(answer, request));
	assert_true(wait(&status) > 0 && status == 0);
	json_decref(answer);
	json_decref(request);
	meta_close(m);
}

/* The first member does each change and hangs up instead of answering. */
static void a_change_whose_answer_is_lost_is_found_done(void **state)
{
	struct meta_volume v = make_volume("lost", 1);
	char both[CONF_PATH_MAX * 2];
	struct meta *m;

	snprintf(both, sizeof(both), "%.200s,%.200s", lossy, conf.meta + strlen("etcd:"));
	m = open_at(both);
	assert_int_equal(meta_volume_put(m, &v), 0);
	expect_stored(m, &v);
	meta_close(m);
	m = open_at(both);
	assert_int_equal(meta_volume_delete(m, "lost", v.version), 0);
	meta_volume_free(&v);
	meta_close(m);
}

static void without_any_answer_it_is_not_called_undone(void **state)
{
	struct meta_volume v = make_volume("unsure", 1);
	uint32_t timeout_ms = conf.etcd.timeout_ms;
	struct meta *m = NULL;
	int err = META_EUNREACHABLE;

	/* On a busy machine the time may be over before anything was sent. */
	for (conf.etcd.timeout_ms = 1000; err == META_EUNREACHABLE; conf.etcd.timeout_ms *= 2) {
		meta_close(m);
		m = NULL;
		err = meta_open_with(&m, lossy, &(struct meta_options){.etcd = &conf.etcd}, NULL,
				     0);
		if (!err)
			err = meta_volume_put(m, &v);
	}
	conf.etcd.timeout_ms = timeout_ms;
	assert_int_equal(err, META_EUNSURE);
	assert_non_null(strstr(meta_why(m), "may or may not have been changed"));
	meta_volume_free(&v);
	meta_close(m);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_record_is_changed_only_by_who_read_it),
		cmocka_unit_test(so_is_one_in_pieces),
		cmocka_unit_test(a_volume_with_all_shards_fits),
		cmocka_unit_test(the_largest_transaction_is_all_or_nothing),
		cmocka_unit_test(writers_at_once_get_different_numbers),
		cmocka_unit_test(a_watch_tells_of_changes_only),
		cmocka_unit_test(a_woken_watch_still_reports_changes),
		cmocka_unit_test(versions_are_listed_from_the_first_name_to_the_last),
		cmocka_unit_test(a_focus_hides_other_volumes),
		cmocka_unit_test(a_request_is_relayed_without_a_change_of_records),
		cmocka_unit_test(a_change_whose_answer_is_lost_is_found_done),
		cmocka_unit_test(without_any_answer_it_is_not_called_undone),
	};

	conf_defaults(&conf);
	if (argc != 3 || conf_load(argv[1], &conf, NULL, 0))
		return 2;
	lossy = argv[2];
	return cmocka_run_group_tests(tests, NULL, NULL);
}
