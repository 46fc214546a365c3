/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/netlink/steering.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/ethtool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "sys/net/netlink/iface.h"

void steering_driver(const char *card, char *buf, size_t size)
{
	struct ethtool_drvinfo info = {.cmd = ETHTOOL_GDRVINFO};

	snprintf(buf, size, "%s", iface_ethtool(card, &info) ? "" : info.driver);
}

/* ---- the table ------------------------------------------------------------------------------- */

static struct ethtool_rxfh_indir *new_table(uint32_t cmd, uint32_t len)
{
	struct ethtool_rxfh_indir *t = calloc(1, sizeof(*t) + len * sizeof(t->ring_index[0]));

	if (t) {
		t->cmd = cmd;
		t->size = len;
	}
	return t;
}

/* With the hash key: ice fails a request for the table alone. */
static int read_table_and_key(const char *card, struct steering *out)
{
	struct ethtool_rxfh ask = {.cmd = ETHTOOL_GRSSH}, *t;
	int err = iface_ethtool(card, &ask);

	if (err || !ask.indir_size || ask.indir_size > STEERING_TABLE_MAX)
		return err;
	t = calloc(1, sizeof(*t) + ask.indir_size * sizeof(t->rss_config[0]) + ask.key_size);
	if (!t)
		return -ENOMEM;
	t->cmd = ETHTOOL_GRSSH;
	t->indir_size = ask.indir_size;
	t->key_size = ask.key_size;
	err = iface_ethtool(card, t);
	if (!err) {
		out->table_len = ask.indir_size;
		memcpy(out->table, t->rss_config, ask.indir_size * sizeof(out->table[0]));
	}
	free(t);
	return err;
}

static void read_table_alone(const char *card, struct steering *out)
{
	struct ethtool_rxfh_indir ask = {.cmd = ETHTOOL_GRXFHINDIR}, *t;

	if (iface_ethtool(card, &ask) || !ask.size || ask.size > STEERING_TABLE_MAX)
		return;
	t = new_table(ETHTOOL_GRXFHINDIR, ask.size);
	if (t && !iface_ethtool(card, t)) {
		out->table_len = ask.size;
		memcpy(out->table, t->ring_index, ask.size * sizeof(out->table[0]));
	}
	free(t);
}

/* A table that cannot be read is left alone; flow rules work without it. */
static void read_table(const char *card, struct steering *out)
{
	struct ethtool_rxnfc rings = {.cmd = ETHTOOL_GRXRINGS};

	if (read_table_and_key(card, out))
		read_table_alone(card, out);
	if (!iface_ethtool(card, &rings))
		out->table_queues = (uint32_t)rings.data;
}

int steering_set_table(const char *card, const uint32_t *table, uint32_t len)
{
	struct ethtool_rxfh_indir *t = new_table(ETHTOOL_SRXFHINDIR, len);
	int err;

	if (!t)
		return -ENOMEM;
	if (len)
		memcpy(t->ring_index, table, len * sizeof(table[0]));
	err = iface_ethtool(card, t);
	free(t);
	return err;
}

/* ---- flow rules ------------------------------------------------------------------------------ */

/* The type of a rule, without the flags of extensions that match everything: ixgbe sets FLOW_EXT in
 * each rule that it reports. */
static uint32_t plain_flow_type(const struct ethtool_rx_flow_spec *fs)
{
	static const uint8_t any_mac[ETH_ALEN];
	const struct ethtool_flow_ext *mask = &fs->m_ext;
	uint32_t type = fs->flow_type;

	if (!mask->vlan_etype && !mask->vlan_tci && !mask->data[0] && !mask->data[1])
		type &= ~(uint32_t)FLOW_EXT;
	if (!memcmp(mask->h_dest, any_mac, ETH_ALEN))
		type &= ~(uint32_t)FLOW_MAC_EXT;
	return type;
}

/* Does the mask of a rule ask for the destination port and nothing else? */
static bool is_port_only(const struct ethtool_rx_flow_spec *fs)
{
	union ethtool_flow_union port = {0};

	if (fs->flow_type == UDP_V4_FLOW)
		port.udp_ip4_spec.pdst = 0xffff;
	else if (fs->flow_type == UDP_V6_FLOW)
		port.udp_ip6_spec.pdst = 0xffff;
	else
		return false;
	return !memcmp(fs->m_u.hdata, port.hdata, sizeof(port.hdata));
}

static int read_rule(const char *card, uint32_t location, struct steering_rule *out)
{
	struct ethtool_rxnfc get = {.cmd = ETHTOOL_GRXCLSRULE, .fs.location = location};
	int err = iface_ethtool(card, &get);

	if (err)
		return err;
	*out = (struct steering_rule){.location = location};
	get.fs.flow_type = plain_flow_type(&get.fs);
	if (is_port_only(&get.fs) && get.fs.ring_cookie <= UINT32_MAX) {
		out->ipv6 = get.fs.flow_type == UDP_V6_FLOW;
		out->port = ntohs(out->ipv6 ? get.fs.h_u.udp_ip6_spec.pdst
					    : get.fs.h_u.udp_ip4_spec.pdst);
		out->queue = (uint32_t)get.fs.ring_cookie;
	}
	return 0;
}

/* The locations of all rules; r->data is how many places there are. To be freed. */
static int list_rules(const char *card, struct ethtool_rxnfc **out)
{
	struct ethtool_rxnfc count = {.cmd = ETHTOOL_GRXCLSRLCNT};
	int err = iface_ethtool(card, &count);

	if (err)
		return err;
	if (count.rule_cnt > STEERING_RULES_MAX)
		return -E2BIG;
	*out = calloc(1, sizeof(count) + count.rule_cnt * sizeof(count.rule_locs[0]));
	if (!*out)
		return -ENOMEM;
	(*out)->cmd = ETHTOOL_GRXCLSRLALL;
	(*out)->rule_cnt = count.rule_cnt;
	err = iface_ethtool(card, *out);
	if (err)
		free(*out);
	return err;
}

static int read_rules(const char *card, struct steering *out)
{
	struct ethtool_rxnfc *r;
	int err = list_rules(card, &r);

	if (err)
		return err;
	for (uint32_t i = 0; i < r->rule_cnt && !err; i++)
		err = read_rule(card, r->rule_locs[i], &out->rule[out->rules++]);
	free(r);
	return err;
}

int steering_delete_rule(const char *card, uint32_t location)
{
	struct ethtool_rxnfc del = {.cmd = ETHTOOL_SRXCLSRLDEL, .fs.location = location};

	return iface_ethtool(card, &del);
}

/* Some drivers choose a place for a rule themselves, for others it has to be a free one. */
static int choose_location(const char *card, uint32_t *location)
{
	struct ethtool_rxnfc count = {.cmd = ETHTOOL_GRXCLSRLCNT}, *r;
	uint32_t at;
	int err = iface_ethtool(card, &count);

	*location = RX_CLS_LOC_ANY;
	if (err || count.data & RX_CLS_LOC_SPECIAL)
		return err;
	err = list_rules(card, &r);
	if (err)
		return err;
	for (at = (uint32_t)r->data; at > 0; at--) {
		bool taken = false;

		for (uint32_t i = 0; i < r->rule_cnt; i++)
			taken |= r->rule_locs[i] == at - 1;
		if (!taken)
			break;
	}
	free(r);
	*location = at - 1;
	return at ? 0 : -ENOSPC;
}

int steering_add_rule(const char *card, const struct steering_rule *rule)
{
	struct ethtool_rxnfc add = {
		.cmd = ETHTOOL_SRXCLSRLINS,
		.fs = {.flow_type = rule->ipv6 ? UDP_V6_FLOW : UDP_V4_FLOW,
		       .ring_cookie = rule->queue},
	};
	int err = choose_location(card, &add.fs.location);

	if (rule->ipv6) {
		add.fs.h_u.udp_ip6_spec.pdst = htons(rule->port);
		add.fs.m_u.udp_ip6_spec.pdst = 0xffff;
	} else {
		add.fs.h_u.udp_ip4_spec.pdst = htons(rule->port);
		add.fs.m_u.udp_ip4_spec.pdst = 0xffff;
	}
	return err ? err : iface_ethtool(card, &add);
}

/* ---- both ------------------------------------------------------------------------------------ */

int steering_turn_rules(const char *card, bool on)
{
	return iface_set_flag(card, ETH_FLAG_NTUPLE, on);
}

int steering_read(const char *card, struct steering *out)
{
	struct ethtool_value flags = {.cmd = ETHTOOL_GFLAGS};

	memset(out, 0, sizeof(*out));
	out->rules_on = !iface_ethtool(card, &flags) && flags.data & ETH_FLAG_NTUPLE;
	read_table(card, out);
	return read_rules(card, out);
}
