/* SPDX-License-Identifier: BSD-2-Clause */
/* The command line against its tables, and the tables themselves. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "cmd/doc.h"
#include "cmd/ignored.h"

static struct cmd_line line;
static char why[CMD_WHY_MAX];
static char words[256];

/* "volume create v --size 1G", split at spaces. */
static int parse(const char *text)
{
	static char *argv[32];
	int argc = 0;
	char *save;

	snprintf(words, sizeof(words), "xbd %s", text);
	for (char *w = strtok_r(words, " ", &save); w; w = strtok_r(NULL, " ", &save))
		argv[argc++] = w;
	argv[argc] = NULL;
	why[0] = 0;
	return cmd_parse(argc, argv, &line, why, sizeof(why));
}

static void refused(const char *text, const char *want)
{
	if (!parse(text))
		fail_msg("\"%s\" was taken", text);
	if (!strstr(why, want))
		fail_msg("\"%s\": wanted \"%s\", got \"%s\"", text, want, why);
	assert_null(strchr(why, '\n'));
}

static void test_good(void **state)
{
	assert_int_equal(parse("volume create v1 --size 1G"), 0);
	assert_int_equal(line.cmd->id, CMD_volume_create);
	assert_string_equal(line.arg[0], "v1");
	assert_int_equal(cmd_opt_size(&line, "size", 0), 1 << 30);
	assert_int_equal(cmd_opt_number(&line, "replicas", 3), 3);
	assert_false(line.json);

	assert_int_equal(parse("--size=64M --json volume --replicas 2 create --size 2G v1"), 0);
	assert_int_equal(line.cmd->id, CMD_volume_create);
	assert_int_equal(cmd_opt_size(&line, "size", 0), 2ull << 30);
	assert_int_equal(cmd_opt_number(&line, "replicas", 3), 2);
	assert_true(line.json);

	assert_int_equal(parse("volume move v a --no-wait b"), 0);
	assert_int_equal(line.nargs, 3);
	assert_string_equal(line.arg[2], "b");
	assert_non_null(cmd_opt(&line, "no-wait"));

	assert_int_equal(parse("node add a 10.0.0.1:9"), 0);
	assert_int_equal(line.nargs, 2);
	assert_int_equal(parse("stats"), 0);
	assert_int_equal(line.nargs, 0);
	assert_int_equal(parse("export v --read-only --run-dir /r --config x.conf"), 0);
	assert_string_equal(cmd_opt(&line, "read-only"), "");
	assert_null(cmd_opt(&line, "unix"));
	assert_string_equal(line.config, "x.conf");
	assert_int_equal(parse("volume info -- --json"), 0);
	assert_string_equal(line.arg[0], "--json");
	assert_int_equal(parse(""), 0);
	assert_null(line.cmd);
	assert_int_equal(parse("volume create --help"), 0);
	assert_true(line.help);
}

static void test_bad(void **state)
{
	refused("frobnicate", "no command \"frobnicate\"");
	refused("stauts", "did you mean \"status\"");
	refused("volume",
		"create, list, info, resize, set, clone, flatten, discard-lost, rekey, prune-keys, "
		"rename, move, standby, handover, publish, unpublish, probe, delete");
	refused("volume crate v --size 1G", "did you mean \"volume create\"");
	refused("snap", "did you mean \"snapshot\"");
	refused("ls", "did you mean \"volume list\"");
	refused("disk add /dev/sdb", "no command \"disk add\"; did you mean \"node join\"");
	refused("volume remove v", "did you mean \"volume delete\"");
	refused("volume frobnicate", "create, list");
	refused("volume create --size 1G", "NAME is missing");
	refused("volume create v", "--size SIZE is missing");
	refused("volume create v w --size 1G", "unexpected argument \"w\"");
	refused("volume create v --size", "--size needs a value: SIZE");
	refused("volume create v --size 12Q", "--size: \"12Q\" is not a size");
	refused("volume create v --size 1G --replicas 6", "--replicas: 6 is out of range: 1 to 5");
	refused("volume create v --size 1G --replicas x", "--replicas: \"x\" is not a number");
	refused("export v --tlx", "did you mean \"--tls\"");
	refused("volume delete v --tlx", "no option \"--tlx\"");
	assert_null(strstr(why, "did you mean"));
	refused("volume create v --sise 1G", "did you mean \"--size\"");
	refused("volume create v --size 1G --frobnicate", "no option \"--frobnicate\"");
	refused("volume create v --size 1G -s", "two dashes");
	refused("volume list --size 1G", "\"volume list\" has no option --size");
	refused("volume list --json=1", "--json takes no value");
	refused("node run --transport pigeon", "--transport: \"pigeon\" is not one of");
	refused("node run --listen 1.2.3", "--listen: \"1.2.3\" is not a numeric");
	refused("store format p --cluster 12", "--cluster: \"12\" is not a UUID");
	refused("node add a", "ADDR[:PORT][,ADDR...] is missing");
	refused("export v --tcp 1.2.3.4:x", "--tcp:");
}

static void test_apply(void **state)
{
	struct xbd_conf c;

	conf_defaults(&c);
	assert_int_equal(parse("export v --tcp 127.0.0.1:1 --unix sock --run-dir /r"), 0);
	assert_int_equal(cmd_apply(&line, &c, why, sizeof(why)), 0);
	assert_string_equal(c.export.tcp, "127.0.0.1:1");
	assert_string_equal(c.run_dir, "/r");
	/* a path of the command line is relative to where it was typed */
	assert_int_equal(c.export.unix_socket[0], '/');
	assert_string_equal(strrchr(c.export.unix_socket, '/'), "/sock");
	assert_false(c.node.witness);
	assert_int_equal(parse("node run --vote-only"), 0);
	assert_int_equal(cmd_apply(&line, &c, why, sizeof(why)), 0);
	assert_true(c.node.witness);
}

static void check_opts(const struct cmd_opt *o)
{
	unsigned n = 0;

	for (; o && o->name; o++, n++) {
		assert_int_equal(o->kind == OPT_FLAG, o->arg == NULL);
		assert_true(o->kind != OPT_CONF || o->conf);
		if (o->conf) {
			assert_non_null(conf_find(o->conf));
			assert_int_equal(o->kind, conf_find(o->conf)->kind == CONF_BOOL ? OPT_FLAG
											: OPT_CONF);
		}
		assert_true(strlen(o->text) > 5);
		/* whether an option takes a value must not depend on the command */
		for (unsigned i = 0; i < CMD_ID_END; i++)
			for (const struct cmd_opt *p = cmd_table[i].opts; p && p->name; p++)
				assert_false(!strcmp(o->name, p->name) && !o->arg != !p->arg);
	}
	assert_true(n <= CMD_OPTS_MAX);
}

static void test_table(void **state)
{
	check_opts(cmd_global_opts);
	check_opts(cmd_xbdd_opts);
	for (unsigned i = 0; i < CMD_ID_END; i++) {
		assert_int_equal(cmd_table[i].id, i);
		assert_ptr_equal(cmd_find(cmd_table[i].words), &cmd_table[i]);
		check_opts(cmd_table[i].opts);
	}
}

/* Every example of every command is a command line that is understood. */
static void test_examples(void **state)
{
	for (unsigned i = 0; i < CMD_ID_END; i++) {
		FOR_EXAMPLES (p, i) {
			char text[200];

			assert_memory_equal(p - strlen(EXAMPLE_INDENT), EXAMPLE_INDENT,
					    strlen(EXAMPLE_INDENT));
			if (strncmp(p, "xbd ", 4))
				continue;
			snprintf(text, sizeof(text), "%.*s", (int)strcspn(p, "\n&|<>") - 4, p + 4);
			if (parse(text))
				fail_msg("%s: %s", text, why);
			assert_ptr_equal(line.cmd, &cmd_table[i]);
		}
	}
}

/* Every command, option and setting is in some manual page. */
static void test_pages(void **state)
{
	char *text;
	size_t len;
	FILE *f = open_memstream(&text, &len);
	char want[80];
	size_t n;
	const struct conf_key *k = conf_keys(&n);

	for (unsigned i = 0; doc_page(i); i++)
		assert_true(doc_man(f, doc_page(i)));
	assert_false(doc_man(f, "xbd-nonesuch.1"));
	fclose(f);
	for (unsigned i = 0; i < CMD_ID_END; i++) {
		snprintf(want, sizeof(want), ".It Cm %s\n", cmd_table[i].words);
		assert_non_null(strstr(text, want));
	}
	for (size_t i = 0; i < n; i++) {
		snprintf(want, sizeof(want), ".It Va %s ", k[i].name);
		assert_non_null(strstr(text, want));
	}
	free(text);
}

/* The command lists of "xbd help" and "xbd help GROUP" show every argument. */
static void test_command_lists_show_all_arguments(void **state)
{
	char *text;
	size_t len;
	FILE *f = open_memstream(&text, &len);

	doc_overview(f);
	fclose(f);
	assert_non_null(strstr(text, "\n  node add NAME ADDR[:PORT][,ADDR...]\n"));
	assert_non_null(strstr(text, "\n  meta copy FROM TO "));
	assert_non_null(strstr(text, "\n  status [NAME] "));
	free(text);

	f = open_memstream(&text, &len);
	assert_true(doc_group(f, "volume"));
	fclose(f);
	assert_non_null(strstr(text, "\n  volume move NAME FROM-NODE TO-NODE\n"));
	assert_non_null(strstr(text, "\n  volume standby NAME [HOST,...]\n"));
	free(text);
}

static void help_lists_each_command_once_and_status_first(void **state)
{
	const struct cmd *list[CMD_ID_END];
	unsigned times[CMD_ID_END] = {0};

	for (const struct cmd_topic *t = cmd_topics; t->title; t++)
		for (unsigned n = cmd_list_topic(t, list); n-- > 0;)
			times[list[n]->id]++;
	for (unsigned i = 0; i < CMD_ID_END; i++)
		if (times[i] != 1)
			fail_msg("cmd_topics has %s %u times", cmd_table[i].words, times[i]);
	assert_in_range(cmd_list_topic(cmd_topics, list), 1, 12);
	assert_int_equal(list[0]->id, CMD_status);
}

static void an_action_as_a_flag_is_refused_and_leads_to_its_verb(void **state)
{
	static const char *const rows[][2] = {
		{"host apply --undo", "host undo"},
		{"manager --dry-run", "manager status"},
		{"manager --pause", "manager pause"},
		{"manager --resume", "manager resume"},
		{"node drain --undo n --limit 1M", "node undrain"},
		{"node init p --size 1G", "store format"},
		{"node maintenance n --end", "node end-maintenance"},
		{"rebalance --undo", "rebalance cancel"},
		{"receive v --offset", "receive offset"},
		{"receive v --abort --quiet", "receive abort"},
		{"snapshot schedule v --off", "snapshot unschedule"},
	};
	char want[64];

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		snprintf(want, sizeof(want), "did you mean \"%s\"", rows[i][1]);
		refused(rows[i][0], want);
		assert_non_null(cmd_find(rows[i][1]));
	}
	refused("--undo node drain n", "no option \"--undo\"");
	refused("manager puase", "did you mean \"manager pause\"");
	refused("manager pause --resume", "no option \"--resume\"");
	refused("receive abrot v", "did you mean \"receive abort\"");
}

static void a_volume_may_be_named_like_a_verb(void **state)
{
	assert_int_equal(parse("receive abort --replicas 2"), 0);
	assert_int_equal(line.cmd->id, CMD_receive);
	assert_string_equal(line.arg[0], "abort");

	assert_int_equal(parse("receive offset --quiet"), 0);
	assert_int_equal(line.cmd->id, CMD_receive);
	assert_string_equal(line.arg[0], "offset");

	assert_int_equal(parse("receive abort abort"), 0);
	assert_int_equal(line.cmd->id, CMD_receive_abort);
	assert_string_equal(line.arg[0], "abort");

	assert_int_equal(parse("receive abort --help"), 0);
	assert_int_equal(line.cmd->id, CMD_receive_abort);
}

static void values_are_taken_as_people_type_them(void **state)
{
	char list[] = " a, b;c ", *argv[] = {(char *)"xbd", (char *)"df", (char *)"--nodes", list};

	assert_int_equal(cmd_parse(4, argv, &line, why, sizeof(why)), 0);
	assert_string_equal(cmd_opt(&line, "nodes"), "a,b,c");
	assert_int_equal(parse("volume standby v a;b"), 0);
	assert_string_equal(line.arg[1], "a,b");
	assert_int_equal(parse("cluster set h --rack="), 0);
	assert_string_equal(cmd_opt(&line, "rack"), "");
	assert_int_equal(parse("cluster invite --expires 1h30m"), 0);
	assert_int_equal(cmd_opt_number(&line, "expires", 0), 5400);
	refused("cluster invite --expires 8d", "out of range");
	refused("cluster invite --uses 1h", "is not a number");
	refused("metrics --page-hosts *", "--page-hosts: \"*\" is a pattern");
}

static void an_option_without_effect_is_refused_but_stops_no_daemon(void **state)
{
	static const struct {
		const char *text, *cause;
		enum ignored result;
	} rows[] = {
		{"df --nodes a --nodes b", "--nodes is repeated", IGNORED_REFUSE},
		{"df --nodes a --nodes a", "", IGNORED_NONE},
		{"volume rekey v --volume-key k --volume-key-command c",
		 "volume_key_command is set", IGNORED_WARN},
		{"cluster join t --size 1G", "without a DISK", IGNORED_REFUSE},
		{"cluster join t d --size 1G", "", IGNORED_NONE},
		{"map --read-only", "without a volume", IGNORED_REFUSE},
		{"map --json", "", IGNORED_NONE},
		{"metrics --once --listen ::1", "with --once", IGNORED_REFUSE},
		{"export v --allow ::1", "without --tcp", IGNORED_WARN},
		{"export v --allow ::1 --tcp ::1", "", IGNORED_NONE},
		{"node run --allow ::1 --allow ::2", "--allow is repeated", IGNORED_WARN},
	};
	struct xbd_conf c;

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		conf_defaults(&c);
		assert_int_equal(parse(rows[i].text) ?: cmd_apply(&line, &c, why, sizeof(why)), 0);
		if (cmd_find_ignored(&line, &c, why, sizeof(why)) != rows[i].result ||
		    !strstr(why, rows[i].cause))
			fail_msg("%s: \"%s\"", rows[i].text, why);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_good),
		cmocka_unit_test(test_bad),
		cmocka_unit_test(test_apply),
		cmocka_unit_test(test_table),
		cmocka_unit_test(test_examples),
		cmocka_unit_test(test_pages),
		cmocka_unit_test(test_command_lists_show_all_arguments),
		cmocka_unit_test(help_lists_each_command_once_and_status_first),
		cmocka_unit_test(an_action_as_a_flag_is_refused_and_leads_to_its_verb),
		cmocka_unit_test(a_volume_may_be_named_like_a_verb),
		cmocka_unit_test(values_are_taken_as_people_type_them),
		cmocka_unit_test(an_option_without_effect_is_refused_but_stops_no_daemon),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
