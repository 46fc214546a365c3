/* SPDX-License-Identifier: BSD-2-Clause */
/* The configuration: what is refused, and that the message says where. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/error.h"
#include "sys/config/effect.h"

static char path[64];

static void write_file(const char *text)
{
	FILE *f;
	int fd;

	snprintf(path, sizeof(path), "/tmp/xbd-conf-XXXXXX");
	fd = mkstemp(path);
	assert_true(fd >= 0);
	f = fdopen(fd, "w");
	assert_non_null(f);
	fputs(text, f);
	fclose(f);
}

static int load(const char *text, struct xbd_conf *c, char *why)
{
	int err;

	write_file(text);
	conf_defaults(c);
	why[0] = 0;
	err = conf_load(path, c, why, CONF_WHY_MAX);
	unlink(path);
	memset(c->etcd.source, 0, sizeof(c->etcd.source)); /* the name is random */
	return err;
}

/* Refused, and the message is PATH:LINE: KEY: ...WHAT... */
static void refused(const char *text, int line, const char *key, const char *what)
{
	struct xbd_conf c, before;
	char why[CONF_WHY_MAX], want[256];

	conf_defaults(&before);
	assert_int_equal(load(text, &c, why), -XBD_ECONFIG);
	snprintf(want, sizeof(want), "%s:%d: %s", path, line, key);
	if (strncmp(why, want, strlen(want)) || !strstr(why, what))
		fail_msg("wanted \"%s ... %s\", got \"%s\"", want, what, why);
	assert_memory_equal(&c, &before, sizeof(c));
}

static void test_defaults(void **state)
{
	struct xbd_conf c;

	conf_defaults(&c);
	assert_string_equal(c.run_dir, "/run/xbd");
	assert_string_equal(c.meta, "/var/lib/xbd/meta");
	assert_true(uuid_zero(&c.cluster));
	assert_int_equal(c.export.lease_ms, 600);
	assert_int_equal(c.export.on_no_quorum, CONF_SUSPEND);
	assert_int_equal(c.node.data_memory, 64u << 20);
	assert_false(c.node.witness);
}

static void test_file(void **state)
{
	struct xbd_conf c;
	char why[CONF_WHY_MAX];

	assert_int_equal(load("# comment\n"
			      "run_dir = \"/tmp/run\";\n"
			      "cluster = \"00112233-4455-6677-8899-aabbccddeeff\";\n"
			      "node = { name = \"a\"; listen = \"[::1]:7200\"; witness = true;\n"
			      "  transport = \"udp\"; data_memory = \"1G\"; };\n"
			      "export = { on_no_quorum = \"io-error\"; window = 1048576;\n"
			      "  fan_mark = 0x80000000L; tcp = \"127.0.0.1:10809\"; };\n",
			      &c, why),
			 0);
	assert_string_equal(c.run_dir, "/tmp/run");
	assert_int_equal(c.cluster.b[15], 0xff);
	assert_string_equal(c.node.name, "a");
	assert_string_equal(c.node.listen, "[::1]:7200");
	assert_true(c.node.witness);
	assert_int_equal(c.node.transport, 2);
	assert_int_equal(c.node.data_memory, 1u << 30);
	assert_int_equal(c.export.on_no_quorum, CONF_IO_ERROR);
	assert_int_equal(c.export.window, 1u << 20);
	assert_int_equal(c.export.fan_mark, 1u << 31);
	assert_string_equal(c.export.tcp, "127.0.0.1:10809");
}

static void test_bad_files(void **state)
{
	refused("\nnode = {\n  frobnicate = 1;\n};\n", 3, "node.frobnicate", "no such setting");
	refused("node = { transprot = \"udp\"; };", 1, "node.transprot", "\"transport\"");
	refused("frob = 1;", 1, "frob", "no such setting");
	refused("frob = { a = 1; };", 1, "frob", "no such setting");
	refused("node = 7;", 1, "node", "group");
	refused("\n\nrun_dir = 7;", 3, "run_dir", "must be a quoted string");
	refused("run_dir = \"run\";", 1, "run_dir", "absolute");
	refused("run_dir = \"\";", 1, "run_dir", "empty");
	refused("run_dir = [\"/a\"];", 1, "run_dir", "not an array");
	refused("node = {\ntransport = \"pigeon\"; };", 2, "node.transport", "auto|xdp|udp");
	refused("node = { witness = 1; };", 1, "node.witness", "true or false");
	refused("node = { witness = \"maybe\"; };", 1, "node.witness", "neither true nor false");
	refused("node = { lease_ms = \"600 km\"; };", 1, "node.lease_ms", "not a number");
	refused("node = { lease_ms = 600.5; };", 1, "node.lease_ms", "fraction");
	refused("node = { lease_ms = 49; };", 1, "node.lease_ms", "50 to 60000");
	refused("node = { lease_ms = -1; };", 1, "node.lease_ms", "not a number");
	refused("node = { lease_ms = 4294967896L; };", 1, "node.lease_ms", "out of range");
	/* libconfig makes 600 of this one */
	refused("run_dir = \"/4294967896\"; # 4294967896\nnode = { lease_ms = 4294967896; };", 2,
		"", "out of range");
	refused("node = { data_memory = \"1K\"; };", 1, "node.data_memory", "4M to 64G");
	refused("node = { data_memory = \"64Q\"; };", 1, "node.data_memory", "not a size");
	refused("node = { listen = \"host:1\"; };", 1, "node.listen", "names are not resolved");
	refused("node = { name = \"a/b\"; };", 1, "node.name", "not valid");
	refused("cluster = \"123\";", 1, "cluster", "UUID");
	refused("\nthis is not a configuration", 2, "", "\"=\" is missing after \"this\"");
	refused("run_dir = \"/a\";\nrun_dir = \"/b\";", 2, "", "duplicate");
}

static void same(const char *text, const char *clean)
{
	struct xbd_conf c, d;
	char why[CONF_WHY_MAX];

	if (load(text, &c, why))
		fail_msg("%s: %s", text, why);
	assert_int_equal(load(clean, &d, why), 0);
	assert_memory_equal(&c, &d, sizeof(c));
}

/* As people, and editors on other systems, write the same settings. */
static void files_as_typed_mean_what_they_say(void **state)
{
	const char *clean = "node = {\n transport = \"xdp\";\n data_memory = \"64G\";\n};\n";

	same("\xef\xbb\xbfnode = {\r\n transport = \"xdp\";\r\n data_memory = \"64G\";\r\n};\r\n",
	     clean);
	same("node = {\r transport = \"xdp\";\r data_memory = \"64G\";\r};", clean);
	same("node = { transport = \"XDP\"; data_memory = \"64 G\"; }; # no line end", clean);
	same("node {\n transport = xdp\n data_memory = 64GB\n}", clean);
	same("node = { data_memory = 64 GiB; transport = 'xdp';; };", clean);
	same("node: { data_memory = 68719476736, transport: \xe2\x80\x9cXdp\xe2\x80\x9d }", clean);
	same("node = {\xc2\xa0transport = xdp // 1\n data_memory /* 2 */ = 0x1000000000;}", clean);
	same("node = { listen = [::1]:7200; name = n-1; store = /dev/sd//a; witness = Yes; };",
	     "node = { listen = \"[::1]:7200\"; name = \"n-1\"; store = \"/dev/sd//a\"; "
	     "witness = true; };");
	same("node = { listen = 10.0.0.1:72; lease_ms = \"0600\"; }; export { unix_mode = 0600 }",
	     "node = { listen = \"10.0.0.1:72\"; lease_ms = 600; }; export = { unix_mode = "
	     "\"0600\"; };");
}

/* Whatever libconfig reads by itself means the same as ever. */
static void correct_files_keep_their_meaning(void **state)
{
	same("run_dir = \"/a\" /* two */ \"/b; c = {\"; spin_us = 0010",
	     "run_dir = \"/a/b; c = {\"; spin_us = 10;");
	same("node = { lease_ms = +700 frames = 512 witness = TRUE }, spin_us = 0x10L",
	     "node = { lease_ms = 700; frames = 512; witness = true; }; spin_us = 16;");
	same("spin_us = # on\n 16", "spin_us = 16;");
	same("run_dir = \"/a\\\"b\\\\\";", "run_dir = \"/a\\x22b\\x5c\";");
}

static void mistakes_of_form_are_named(void **state)
{
	refused("\nrun_dir = \"/a;\nmeta = \"/b\";\n", 2, "", "closing quote");
	refused("run_dir = '/a;\n", 1, "", "closing quote");
	refused("\nnode = {\n witness = true;\n", 2, "", "never closed");
	refused("spin_us = 1;\n};", 2, "", "unmatched }");
	refused("[node]\nname = a", 1, "", "not written in brackets");
	refused("node.nmae = \"a\";", 1, "node.nmae", "did you mean \"name\"");
	refused("spin_us =\nrun_dir = \"/a\";", 1, "", "\"spin_us\" has no value");
	refused("spin_us = ;", 1, "", "\"spin_us\" has no value");
	refused("run_dir = /a b;", 1, "", "need quotes");
	refused("spin_us = 99999999999999999999;", 1, "", "out of range");
	refused("export = {\n allow = [10.0.0.0/24, fd00::/64]; };", 2, "allow", "one string");
	refused("RUN_DIR = \"/a\";", 1, "RUN_DIR", "did you mean \"run_dir\"");
	refused("export = { unix_mode = 0x180; };", 1, "export.unix_mode", "must be");
	refused("= 1;", 1, "", "not a setting");
}

static void other_encodings_are_named(void **state)
{
	char utf16[] = "\xff\xfe#", nul[] = "a\0b", why[CONF_WHY_MAX];

	snprintf(why, sizeof(why), "%s", text_clean(utf16, sizeof(utf16)));
	assert_non_null(strstr(why, "UTF-16"));
	snprintf(why, sizeof(why), "%s", text_clean(nul, sizeof(nul) - 1));
	assert_non_null(strstr(why, "not a text file"));
}

static void test_bad_paths(void **state)
{
	struct xbd_conf c;
	char why[CONF_WHY_MAX] = "";

	conf_defaults(&c);
	assert_int_equal(conf_load("/nonexistent/x.conf", &c, why, sizeof(why)), -ENOENT);
	assert_non_null(strstr(why, "/nonexistent/x.conf"));
	assert_int_equal(conf_load("/tmp", &c, why, sizeof(why)), -EINVAL);
	assert_non_null(strstr(why, "not a regular file"));
}

static void test_set(void **state)
{
	struct xbd_conf c;
	char why[CONF_WHY_MAX];

	conf_defaults(&c);
	assert_int_equal(conf_set(&c, "node.name", "n1", why, sizeof(why)), 0);
	assert_string_equal(c.node.name, "n1");
	assert_int_equal(conf_set(&c, "node.nam", "n1", why, sizeof(why)), -XBD_ECONFIG);
	assert_int_equal(conf_set(&c, "node.transport", "x", why, sizeof(why)), -XBD_ECONFIG);
	assert_int_equal(strncmp(why, "node.transport: ", 16), 0);
	assert_int_equal(c.node.scrub_rate, CONF_AUTO);
	assert_int_equal(conf_set(&c, "node.scrub_rate", "8M", why, sizeof(why)), 0);
	assert_int_equal(c.node.scrub_rate, 8u << 20);
	assert_int_equal(conf_set(&c, "node.defrag_rate", "auto", why, sizeof(why)), -XBD_ECONFIG);
}

/* What `config show` prints is what the file means. */
static void test_show_is_a_file(void **state)
{
	struct xbd_conf c, d;
	char value[2 * CONF_PATH_MAX], dotted[64], why[CONF_WHY_MAX];
	const struct conf_key *k;
	size_t n;

	conf_defaults(&c);
	assert_int_equal(conf_set(&c, "export.window", "3M", why, sizeof(why)), 0);
	conf_defaults(&d);
	k = conf_keys(&n);
	for (size_t i = 0; i < n; i++) {
		conf_value_text(&c, &k[i], value, sizeof(value));
		snprintf(dotted, sizeof(dotted), "%s%s%s", k[i].group, *k[i].group ? "." : "",
			 k[i].name);
		assert_ptr_equal(conf_find(dotted), &k[i]);
		assert_int_equal(conf_set(&d, dotted, value, why, sizeof(why)), 0);
	}
	assert_memory_equal(&c, &d, sizeof(c));
}

static void dotted_names_are_settings_of_their_group(void **state)
{
	char why[CONF_WHY_MAX];
	struct xbd_conf c;

	assert_int_equal(load("node.name = \"a.b\";\nexport.lease_ms = 500; # node.x = 1\n"
			      "node = { witness = true; };\nmanager.balance = false;\n",
			      &c, why),
			 0);
	assert_string_equal(c.node.name, "a.b");
	assert_int_equal(c.export.lease_ms, 500);
	assert_true(c.node.witness && !c.manager.balance);
	assert_int_equal(load("node.name = \"a\";\nnode = { name = \"b\"; };", &c, why),
			 -XBD_ECONFIG);
}

static void times_may_have_units(void **state)
{
	struct xbd_conf c;
	char why[CONF_WHY_MAX];

	assert_int_equal(load("manager.replace_after_s = 30 min\nexport.lag_ms = 1.5s;\n"
			      "node.scrub_hours = \"2w\";",
			      &c, why),
			 0);
	assert_int_equal(c.manager.replace_after_s, 1800);
	assert_int_equal(c.export.lag_ms, 1500);
	assert_int_equal(c.node.scrub_hours, 336);
	refused("node.scrub_hours = 90min;", 1, "node.scrub_hours", "whole hours");
}

static void a_released_file_loads_but_its_check_names_what_is_ignored(void **state)
{
	static const char *const rows[][2] = {
		{"notify.mail_to = \"ops@\";", "notify.mail_to: \"ops@\""},
		{"metrics.page_hosts = \"*\";", "metrics.page_hosts: \"*\""},
		{"metrics.page_hosts = http://host1/\n", "in quotes"},
		{"notify.command = \" \";", "notify.command: has only blanks"},
		{"export.lease_every_ms = 600;", "less than export.lease_ms"},
		{"spin_us = 1;\n/* off\nnode.allow = \"10.0.0.1\";\n", ":2 hides the rest"},
	};
	struct xbd_conf c;
	char why[CONF_WHY_MAX];

	assert_int_equal(load("/* a */ spin_us = 1; # /*\n", &c, why)
				 ?: conf_check(&c, why, sizeof(why)),
			 0);
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		assert_int_equal(load(rows[i][0], &c, why), 0);
		assert_int_equal(conf_check(&c, why, sizeof(why)), -XBD_ECONFIG);
		if (!strstr(why, rows[i][1]))
			fail_msg("%s: %s", rows[i][0], why);
	}
}

static void only_a_changed_setting_counts_as_overridden(void **state)
{
	const struct conf_key *k;
	struct xbd_conf c;
	char why[CONF_WHY_MAX];
	size_t n;

	assert_int_equal(
		load("node.transport = udp; export = { transport = udp; tls = off; fan_out = false;"
		     "volume_key_command = a; }; node.scrub_rate = 0; notify.command = a;",
		     &c, why),
		0);
	for (k = conf_keys(&n); n--; k++)
		assert_null(conf_find_override(&c, k));
	c.export.no_quorum_ms = 5000;
	k = conf_find("export.no_quorum_ms");
	assert_string_equal(conf_find_override(&c, k), "export.on_no_quorum is suspend");
	c.export.on_no_quorum = CONF_IO_ERROR;
	assert_null(conf_find_override(&c, k));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_defaults),
		cmocka_unit_test(test_file),
		cmocka_unit_test(test_bad_files),
		cmocka_unit_test(test_bad_paths),
		cmocka_unit_test(test_set),
		cmocka_unit_test(test_show_is_a_file),
		cmocka_unit_test(files_as_typed_mean_what_they_say),
		cmocka_unit_test(correct_files_keep_their_meaning),
		cmocka_unit_test(mistakes_of_form_are_named),
		cmocka_unit_test(other_encodings_are_named),
		cmocka_unit_test(dotted_names_are_settings_of_their_group),
		cmocka_unit_test(times_may_have_units),
		cmocka_unit_test(a_released_file_loads_but_its_check_names_what_is_ignored),
		cmocka_unit_test(only_a_changed_setting_counts_as_overridden),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
