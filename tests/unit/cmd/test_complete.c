/* SPDX-License-Identifier: BSD-2-Clause */
/* What the shell offers behind the words of an unfinished command line. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "cmd/complete.h"

#define WORDS_MAX 12

static struct completion comp;

static void offer_kind(void *ctx, const char *kind)
{
	fprintf(comp.f, "<%s>\n", kind);
}

/* `line`: the words behind "xbd", separated by blanks; what is offered first, and what is not. */
static void offers(const char *line, const char *want, const char *not)
{
	static char copy[200]; /* the completion points into it */
	char *words[WORDS_MAX], *text, *at = copy;
	size_t len;
	int n = 0;

	snprintf(copy, sizeof(copy), "%s", line);
	while (at) {
		assert_true(n < WORDS_MAX);
		words[n++] = strsep(&at, " ");
	}
	comp = (struct completion){.f = open_memstream(&text, &len), .names = offer_kind};
	complete_line(&comp, n, words);
	fclose(comp.f);
	if (strncmp(text, want, strlen(want)))
		fail_msg("\"%s\": wanted\n%sgot\n%s", line, want, text);
	if (not && strstr(text, not))
		fail_msg("\"%s\": %s is offered", line, not);
	free(text);
}

static void words_follow_each_other(void **state)
{
	offers("vol", "volume\n", "node");
	offers("volume cr", "create\n", "delete");
	offers("key ", "new\nrotate\nload\nstatus\n--config\n", "volume");
	offers("help volume ", "create\nlist\n", "rebalance");
	offers("stat", "status\nstats\n", NULL);
	offers("no such command ", "--config\n", "create");
}

static void verbs_are_offered_in_place_of_their_former_flags(void **state)
{
	offers("man", "manager\n", "manager\nmanager");
	offers("manager ", "status\npause\nresume\n--limit\n", "--pause");
	offers("receive ", "offset\nabort\n<volume>\n", "--abort");
	offers("receive abort ", "<volume>\n--force\n", "offset");
	offers("receive db ", "--replicas\n", "abort");
}

static void arguments_are_what_the_command_takes(void **state)
{
	offers("volume move ", "<volume>\n", "<node>");
	offers("volume move db ", "<node>\n", "<volume>");
	offers("volume move db a ", "<node>\n", "<volume>");
	offers("volume move db a b ", "--limit\n", "<node>");
	offers("status ", "<daemon>\n--check\n", NULL);
	offers("store check ", ":files\n", NULL);
}

static void values_are_those_of_the_option(void **state)
{
	offers("export db --transport ", "auto\nxdp\nudp\n", "--");
	offers("export db --transport = x", "xdp\n", "udp"); /* as bash cuts --transport=x */
	offers("volume create v --mode in", "in-sync\n", "majority");
	offers("--config /etc/x volume create v --witness ", "<node>\n", "--");
	offers("export db --tls-certificates ", ":dirs\n", "--");
	offers("volume create v --size ", "", "--");
	offers("trace --only ", "read\nwrite\n", "--");
	offers("xbdd --interface ", "<interface>\n", "--");
	offers("volume create --thin v --si", "--size\n", NULL); /* a flag takes no value */
}

static void offer_two_nodes(void *ctx, const char *kind)
{
	complete_offer(&comp, "north", 5);
	complete_offer(&comp, "south", 5);
}

static void the_last_name_of_a_list_is_completed(void **state)
{
	char *words[] = {"volume", "create", "v", "--nodes", "north,s"}, *text;
	size_t len;

	comp = (struct completion){.f = open_memstream(&text, &len), .names = offer_two_nodes};
	complete_line(&comp, 5, words);
	fclose(comp.f);
	assert_string_equal(text, "north,south\n");
	free(text);
}

static void the_line_says_where_the_records_are(void **state)
{
	offers("--config /a --meta=/b volume info ", "<volume>\n", NULL);
	assert_string_equal(comp.config, "/a");
	offers("--meta = /b volume info ", "<volume>\n", NULL);
	assert_string_equal(comp.meta, "/b");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(words_follow_each_other),
		cmocka_unit_test(verbs_are_offered_in_place_of_their_former_flags),
		cmocka_unit_test(arguments_are_what_the_command_takes),
		cmocka_unit_test(values_are_those_of_the_option),
		cmocka_unit_test(the_last_name_of_a_list_is_completed),
		cmocka_unit_test(the_line_says_where_the_records_are),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
