/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * How a network card distributes packets over its receive queues: by a table that the hash of a
 * packet's addresses points into (RSS), and before that by flow rules. This is what `ethtool -x`
 * and `ethtool -n` show. It goes through ethtool's ioctl: netlink has no flow rules.
 */
#ifndef XBD_NET_STEERING_H
#define XBD_NET_STEERING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define STEERING_RULES_MAX 1024u
#define STEERING_TABLE_MAX 4096u

/* A rule "UDP packets to this port go to that queue". */
struct steering_rule {
	uint32_t location; /* its number on the card */
	uint16_t port;	   /* 0 = a rule of another kind */
	bool ipv6;
	uint32_t queue;
};

struct steering {
	bool rules_on; /* ethtool -k: ntuple-filters */
	struct steering_rule rule[STEERING_RULES_MAX];
	uint32_t rules;
	uint32_t table[STEERING_TABLE_MAX]; /* queues */
	uint32_t table_len;		    /* 0 = the card has none that could be changed */
	uint32_t table_queues;		    /* it can name only so many: 16 on ixgbe; 0 = unknown */
};

/* 0, -EOPNOTSUPP: the driver has no flow rules (the table is there all the same), or another
 * negative errno. */
int steering_read(const char *card, struct steering *out);
int steering_turn_rules(const char *card, bool on);
/* The driver, or this function if the driver leaves it to us, chooses the location. */
int steering_add_rule(const char *card, const struct steering_rule *rule);
int steering_delete_rule(const char *card, uint32_t location);
/* len 0: the driver's own table, which spreads packets over all queues. */
int steering_set_table(const char *card, const uint32_t *table, uint32_t len);

/* The driver's name; "" if it is not known. */
void steering_driver(const char *card, char *buf, size_t size);

#endif
