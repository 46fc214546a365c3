/* SPDX-License-Identifier: BSD-2-Clause */
/* Transactions in a metadata directory, with a crash or an I/O error at each point. */
#include <fcntl.h>
#include <ftw.h>
#include <pwd.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/error.h"
#include "control/meta/file.h"
#include "control/meta/lock.h"
#include "control/meta/write.h"
#include "../../sys/io/stranger.h"
#include "key_version.h"

#define KILLED	 9
#define DAEMONS	 999
#define TEMPLATE "/tmp/xbd-test-txn-XXXXXX"

static char dir[sizeof(TEMPLATE)];
static struct meta *m;
static int syncs_left; /* until the fault; 0 = none */
static bool crashes;

/* Replaces libc's. */
int fsync(int fd)
{
	if (!syncs_left || --syncs_left)
		return 0;
	if (crashes)
		_exit(KILLED);
	errno = EIO;
	return -1;
}

/* Replaces libc's. */
int getpwnam_r(const char *name, struct passwd *entry, char *, size_t, struct passwd **found)
{
	*entry = (struct passwd){.pw_uid = DAEMONS, .pw_gid = DAEMONS};
	*found = strcmp(name, "xbd") ? NULL : entry;
	return 0;
}

static const char *path_of(const char *name)
{
	static char paths[2][128];
	static unsigned turn;
	char *path = paths[turn++ % 2];

	snprintf(path, sizeof(*paths), "%s%s", dir, name);
	return path;
}

static void reopen(void)
{
	meta_close(m);
	assert_int_equal(meta_open_with(&m, dir, &(struct meta_options){.create = true}, NULL, 0),
			 0);
}

static int put(const char *key, const char *text)
{
	return meta_put(m, key, strdup(text), &(uint64_t){key_version(m, key)});
}

static int setup(void **state)
{
	memcpy(dir, TEMPLATE, sizeof(dir));
	assert_non_null(mkdtemp(dir));
	reopen();
	return put("node/a", "1") || put("node/b", "1");
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *at)
{
	return remove(path);
}

static int teardown(void **state)
{
	meta_close(m);
	m = NULL;
	return nftw(dir, remove_entry, 4, FTW_DEPTH | FTW_PHYS);
}

/* The texts of a, b and c; '-' = missing. */
static const char *describe(void)
{
	static char out[4];

	for (int i = 0; i < 3; i++) {
		char key[8], *text;

		snprintf(key, sizeof(key), "node/%c", 'a' + i);
		assert_int_equal(meta_get_optional(m, key, &text, &(uint64_t){0}), 0);
		out[i] = *(text ?: "-");
		free(text);
	}
	return out;
}

static int change_three(bool announces)
{
	const struct meta_intent i = meta_intent_make(INTENT_RENAME, NULL, "b");
	struct meta_txn t;
	int err;

	meta_txn_begin(m, &t);
	err = put("node/a", "2") ?: meta_delete(m, "node/b", key_version(m, "node/b"));
	err = err ?: put("node/c", "2");
	return meta_txn_end(m, err ?: announces ? meta_intent_announce(m, &i) : 0);
}

/* False: it had fewer syncs. */
static bool crash_at(int sync, bool announces)
{
	int status;

	if (!fork()) {
		syncs_left = sync;
		crashes = true;
		reopen(); /* a lock on the inherited descriptor would stay */
		_exit(change_three(announces) != 0);
	}
	assert_true(wait(&status) > 0 && WIFEXITED(status) && WEXITSTATUS(status) != 1);
	return WEXITSTATUS(status) == KILLED;
}

static void crash_in(const char *wanted)
{
	for (int sync = 1; crash_at(sync, false); sync++) {
		if (!strcmp(describe(), wanted) && !access(path_of("/.redo"), F_OK))
			return;
		assert_false(teardown(NULL) || setup(NULL));
	}
	fail_msg("no crash leaves %s", wanted);
}

static void a_crash_leaves_all_or_nothing(void **state)
{
	unsigned torn = 0;

	for (int sync = 1; crash_at(sync, false); sync++) {
		bool has_begun = strcmp(describe(), "11-") != 0;

		torn += has_begun && strcmp(describe(), "2-2") != 0;
		if (sync % 2)
			reopen();
		else
			assert_int_equal(put("node/other", "1"), 0);
		assert_string_equal(describe(), has_begun ? "2-2" : "11-");
		assert_int_not_equal(access(path_of("/.redo"), F_OK), 0);
		assert_false(teardown(NULL) || setup(NULL));
	}
	assert_true(torn >= 2);
	assert_string_equal(describe(), "2-2");
}

static void an_io_error_is_certain_only_if_nothing_changes(void **state)
{
	for (int sync = 1, unused = 0; !unused; sync++) {
		int err;

		assert_false(teardown(NULL) || setup(NULL));
		syncs_left = sync;
		err = change_three(false);
		unused = syncs_left;
		syncs_left = 0;
		reopen();
		assert_string_equal(describe(), !err || err == META_EUNSURE ? "2-2" : "11-");
	}
}

static void what_an_older_release_has_changed_is_not_overwritten(void **state)
{
	crash_in("21-");
	assert_int_equal(rename(path_of("/.redo"), path_of("/.hidden")), 0);
	assert_int_equal(put("node/b", "3"), 0);
	assert_int_equal(rename(path_of("/.hidden"), path_of("/.redo")), 0);
	reopen();
	assert_string_equal(describe(), "23-");
}

/* An older release has deleted the record and made another, which has the same version. */
static void a_replay_spares_a_new_record_of_the_same_name(void **state)
{
	struct file_meta raw;

	crash_in("21-");
	raw = (struct file_meta){.dir = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
	assert_int_equal(file_store(&raw, "node/b", "3", key_version(m, "node/b"), &(bool){false}),
			 0);
	close(raw.dir);
	reopen();
	assert_string_equal(describe(), "23-");
}

static void a_check_does_not_wait_for_a_writer(void **state)
{
	int other = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	assert_int_equal(flock(other, LOCK_EX), 0);
	assert_int_equal(meta_volume_expect(m, "v", 0), 0);
	assert_int_equal(meta_volume_expect(m, "v", 1), -XBD_ESTALE);
	close(other);
}

static void an_announced_transaction_is_torn_only_with_its_intent(void **state)
{
	struct meta_intent i;

	for (int sync = 1; crash_at(sync, true); sync++) {
		reopen();
		assert_int_equal(meta_intent_get(m, INTENT_RENAME, NULL, &i), 0);
		assert_true(i.version || !strcmp(describe(), "11-") || !strcmp(describe(), "2-2"));
		assert_false(teardown(NULL) || setup(NULL));
	}
	assert_int_equal(meta_intent_get(m, INTENT_RENAME, NULL, &i), 0);
	assert_int_equal(i.version, 0);
	assert_string_equal(describe(), "2-2");
}

static void one_conflict_stops_all_steps(void **state)
{
	struct meta_txn t;

	meta_txn_begin(m, &t);
	assert_int_equal(put("node/a", "2"), 0);
	assert_int_equal(meta_put(m, "node/b", strdup("2"), &(uint64_t){0}), 0);
	assert_int_equal(meta_txn_end(m, 0), -XBD_EEXISTS);
	assert_non_null(strstr(meta_why(m), "\"b\""));
	assert_false(meta_txn_can_retry(&t));
	assert_string_equal(describe(), "11-");
}

static void a_new_record_does_not_pass_for_a_deleted_one(void **state)
{
	uint64_t read = key_version(m, "node/a");

	assert_int_equal(meta_delete(m, "node/a", read), 0);
	assert_int_equal(put("node/a", "2"), 0);
	assert_int_equal(meta_put(m, "node/a", strdup("3"), &read), -XBD_ESTALE);
}

static int put_with_lock(const char *lock)
{
	struct meta_txn t;

	meta_txn_begin(m, &t);
	t.lock = lock;
	return meta_txn_end(m, put("node/a", "2"));
}

static void a_lock_in_a_replaced_directory_allows_nothing(void **state)
{
	assert_int_equal(put_with_lock("edit"), -ENOLCK);
	assert_int_equal(meta_lock(m, "edit", ""), 0);
	assert_int_equal(rename(dir, path_of(".old")), 0);
	assert_int_equal(mkdir(dir, 0700), 0);
	assert_int_equal(put_with_lock("edit"), -ENOLCK);
	assert_int_equal(rename(path_of(".old"), dir), 0);
	assert_string_equal(describe(), "11-");
	assert_int_equal(put_with_lock("edit"), 0);
}

static void locks_of_a_stranger_stop_no_writer(void **state)
{
	pid_t on_directory, on_file;
	struct meta *second;

	assert_int_equal(meta_lock(m, "edit", ""), 0);
	meta_unlock(m, "edit");
	assert_false(chmod(dir, 0755) || close(creat(path_of("/lock/edit"), 0644)) ||
		     chmod(path_of("/lock/edit"), 0644)); /* as a killed holder leaves it */
	on_directory = stranger_lock(dir, LOCK_EX);
	on_file = stranger_lock(path_of("/lock/edit"), READ_ALL_BYTES);
	assert_int_equal(meta_lock(m, "edit", ""), 0);
	assert_int_equal(put_with_lock("edit"), 0);
	assert_int_equal(meta_open_with(&second, dir, &(struct meta_options){0}, NULL, 0), 0);
	assert_int_equal(meta_lock(second, "edit", ""), -EBUSY);
	meta_close(second);
	stranger_end(on_directory);
	stranger_end(on_file);
}

static struct stat create_at(const char *name, mode_t mask)
{
	const struct meta_options o = {.create = true};
	mode_t before = umask(mask);
	struct meta *other;
	struct stat st;

	assert_int_equal(meta_open_with(&other, path_of(name), &o, NULL, 0), 0);
	umask(before);
	meta_close(other);
	assert_int_equal(stat(path_of(name), &st), 0);
	return st;
}

static void a_new_directory_is_open_only_to_the_daemons(void **state)
{
	assert_int_equal(create_at("/a/meta", 0).st_mode, S_IFDIR | 0750);
	assert_int_equal(create_at("/b/meta/", 077).st_mode, S_IFDIR | 0750);
	assert_int_equal(create_at("/c", 022).st_gid, geteuid() ? getegid() : DAEMONS);
	assert_int_equal(create_at("/b", 022).st_mode, S_IFDIR | 0755); /* it exists */
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_crash_leaves_all_or_nothing),
		TEST(an_io_error_is_certain_only_if_nothing_changes),
		TEST(what_an_older_release_has_changed_is_not_overwritten),
		TEST(a_replay_spares_a_new_record_of_the_same_name),
		TEST(a_check_does_not_wait_for_a_writer),
		TEST(an_announced_transaction_is_torn_only_with_its_intent),
		TEST(locks_of_a_stranger_stop_no_writer),
		TEST(a_new_directory_is_open_only_to_the_daemons),
		TEST(one_conflict_stops_all_steps),
		TEST(a_new_record_does_not_pass_for_a_deleted_one),
		TEST(a_lock_in_a_replaced_directory_allows_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
