/* SPDX-License-Identifier: BSD-2-Clause */
/* Flow rules as drivers report them. The driver is an ioctl() with room for one rule. */
#include <errno.h>
#include <linux/ethtool.h>
#include <net/if.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "sys/net/netlink/steering.h"

static struct ethtool_rx_flow_spec rule;

int __wrap_ioctl(int fd, unsigned long request, struct ifreq *req);

int __wrap_ioctl(int fd, unsigned long request, struct ifreq *req)
{
	struct ethtool_rxnfc *r = (void *)req->ifr_data;

	switch (r->cmd) {
	case ETHTOOL_SRXCLSRLINS:
		rule = r->fs;
		return 0;
	case ETHTOOL_GRXCLSRULE:
		r->fs = rule;
		return 0;
	case ETHTOOL_GRXCLSRLCNT:
	case ETHTOOL_GRXCLSRLALL:
		r->rule_cnt = 1;
		r->data = RX_CLS_LOC_SPECIAL;
		return 0;
	default:
		errno = EOPNOTSUPP;
		return -1;
	}
}

static void add_rule(bool ipv6, uint32_t reported_flags)
{
	struct steering_rule ours = {.port = 7118, .ipv6 = ipv6, .queue = 3};

	assert_int_equal(steering_add_rule("nic0", &ours), 0);
	rule.flow_type |= reported_flags;
}

static struct steering_rule read_rule(void)
{
	static struct steering s;

	assert_int_equal(steering_read("nic0", &s), 0);
	assert_int_equal(s.rules, 1);
	return s.rule[0];
}

static void extensions_that_match_everything_are_ignored(void **state)
{
	static const uint32_t flags[] = {0, FLOW_EXT, FLOW_MAC_EXT, FLOW_EXT | FLOW_MAC_EXT};

	for (unsigned i = 0; i < 8; i++) {
		add_rule(i & 1, flags[i / 2]);
		assert_int_equal(read_rule().port, 7118);
		assert_int_equal(read_rule().ipv6, i & 1);
		assert_int_equal(read_rule().queue, 3);
	}
}

static void rules_that_match_more_than_the_port_are_foreign(void **state)
{
	add_rule(false, FLOW_EXT);
	rule.m_ext.vlan_tci = 0xff0f;
	assert_int_equal(read_rule().port, 0);
	add_rule(false, FLOW_EXT);
	rule.m_ext.data[1] = 0xff;
	assert_int_equal(read_rule().port, 0);
	add_rule(false, FLOW_EXT | FLOW_MAC_EXT);
	rule.m_ext.h_dest[5] = 0xff;
	assert_int_equal(read_rule().port, 0);
	add_rule(false, FLOW_EXT | FLOW_RSS);
	assert_int_equal(read_rule().port, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(extensions_that_match_everything_are_ignored),
		cmocka_unit_test(rules_that_match_more_than_the_port_are_foreign),
	};

	return cmocka_run_group_tests_name("flow-rules", tests, NULL, NULL);
}
