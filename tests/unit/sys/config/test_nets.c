/* SPDX-License-Identifier: BSD-2-Clause */
/* Ranges of addresses, and other settings about who may connect. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#include "sys/config/config.h"
#include "sys/config/nets.h"

static bool in(const char *ranges, const char *addr)
{
	struct sockaddr_storage ss;
	struct nets nets;
	char why[200];

	if (nets_parse(ranges, &nets, why, sizeof(why)))
		fail_msg("%s", why);
	assert_int_equal(text_addr(addr, 1, &ss, NULL, why, sizeof(why)), 0);
	return nets_have(&nets, (struct sockaddr *)&ss);
}

static void ranges_hold_what_they_say(void **state)
{
	assert_true(in("10.0.0.0/24", "10.0.0.255"));
	assert_false(in("10.0.0.0/24", "10.0.1.0"));
	assert_true(in("192.168.7.1, 10.0.0.0/13", "10.7.255.255"));
	assert_false(in("10.0.0.0/13", "10.8.0.0"));
	assert_true(in("192.168.7.1", "192.168.7.1"));
	assert_false(in("192.168.7.1", "192.168.7.2"));
	assert_true(in("0.0.0.0/0", "1.2.3.4"));
	assert_false(in("0.0.0.0/0", "fd00::1"));
	assert_true(in("fd00:0:0:8::/61", "fd00:0:0:f::1"));
	assert_false(in("fd00:0:0:8::/61", "fd00:0:0:10::1"));
	assert_false(in("", "1.2.3.4"));
}

static void an_ipv4_client_of_an_ipv6_socket_is_an_ipv4_client(void **state)
{
	assert_true(in("10.0.0.0/8", "::ffff:10.1.2.3"));
	assert_false(in("10.0.0.0/8", "::ffff:11.1.2.3"));
	assert_false(in("::/0", "::ffff:10.1.2.3"));
	assert_true(in("::/0", "fd00::1"));
}

static void refused(const char *key, const char *value, const char *what)
{
	struct xbd_conf c;
	char why[CONF_WHY_MAX] = "";

	conf_defaults(&c);
	assert_true(conf_set(&c, key, value, why, sizeof(why)) < 0);
	if (!strstr(why, what))
		fail_msg("wanted \"%s\", got \"%s\"", what, why);
}

static void mistakes_are_named(void **state)
{
	refused("export.allow", "10.0.0.0/33", "0 to 32");
	refused("export.allow", "10.0.0.0/24 fd00::/129", "0 to 128");
	refused("export.allow", "10.0.0", "\"10.0.0\" is not an IPv4 or IPv6 address");
	refused("export.allow", "10.0.0.0/24, web1", "\"web1\"");
	refused("export.allow", "10.0.0.0/", "0 to 32");
	refused("node.queues", "64", "\"64\" is not a receive queue: use 0 to 63");
	refused("node.queues", "1, 7-4", "\"7-4\"");
	refused("node.queues", "3-", "\"3-\"");
	refused("node.queues", "rx1", "\"rx1\"");
	refused("node.listen", "10.0.0.1,10.0.0.1", "twice");
	refused("node.listen", "10.0.0.1,fd00::1", "all IPv4 or all IPv6");
	refused("node.listen", "10.0.0.1:7118,10.0.1.1:7119", "one port");
	refused("node.listen", "0.0.0.0,10.0.1.1", "wildcard");
	refused("node.listen", "10.0.0.1,10.0.1.1,10.0.2.1,10.0.3.1,10.0.4.1", "at most 4");
	refused("node.listen", "10.0.0.1,web1", "web1");
	refused("export.unix_mode", "rw-rw----", "octal");
	refused("export.unix_mode", "0888", "octal");
	refused("export.unix_mode", "1777", "octal");
}

/* An empty list allows every address. */
static void a_list_of_only_separators_is_not_the_empty_list(void **state)
{
	refused("export.allow", ",", "only separators");
	refused("node.allow", " , ,", "only separators");
	refused("node.allow", " ", "only separators");
	refused("node.queues", ",", "only separators");
	assert_true(in(", 10.0.0.0/8,", "10.1.2.3"));
}

static void values_come_back_as_they_were_written(void **state)
{
	static const char *const text[][2] = {{"export.allow", "10.0.0.0/24, fd00::/64"},
					      {"export.unix_mode", "0600"},
					      {"node.listen", "[fd00::1]:7118,fd01::1,fd02::1"},
					      {"node.listen", "10.0.0.1"},
					      {"node.queues", ""},
					      {"node.queues", "0"},
					      {"node.queues", "2,4-7,63"},
					      {"node.queues", "0-63"}};
	struct xbd_conf c;
	char buf[600];

	conf_defaults(&c);
	assert_int_equal(c.export.unix_mode, 0660);
	for (unsigned i = 0; i < sizeof(text) / sizeof(*text); i++) {
		assert_int_equal(conf_set(&c, text[i][0], text[i][1], NULL, 0), 0);
		conf_value_text(&c, conf_find(text[i][0]), buf, sizeof(buf));
		assert_string_equal(buf, text[i][1]);
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(ranges_hold_what_they_say),
		cmocka_unit_test(an_ipv4_client_of_an_ipv6_socket_is_an_ipv4_client),
		cmocka_unit_test(mistakes_are_named),
		cmocka_unit_test(a_list_of_only_separators_is_not_the_empty_list),
		cmocka_unit_test(values_come_back_as_they_were_written),
	};

	return cmocka_run_group_tests(tests, NULL, NULL) != 0;
}
