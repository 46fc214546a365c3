/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What a host remembers of one network port: the verdict on its levels of AF_XDP, and what was done
 * to it in this boot. nic_record.c has the rules, which are pure; nic_file.c keeps it in a file.
 */
#ifndef XBD_HOST_NIC_RECORD_H
#define XBD_HOST_NIC_RECORD_H

#include "sys/net/net.h"
#include "sys/net/netlink/link.h"

/* A verdict holds while these stay the same. */
struct nic_identity {
	char driver[32], firmware[32], kernel[65];
	uint32_t mtu;
	/* These void only a refusal. */
	uint32_t queues;
	bool has_lro;
};

struct nic_identity nic_read_identity(const char *name, uint32_t mtu);

bool nic_is_same_model(const struct nic_identity *a, const struct nic_identity *b);

/* Levels are those of enum net_level; NET_LEVEL_UDP stands for none. */
struct nic_record {
	struct nic_identity identity;
	uint32_t best; /* better ones have failed ... */
	char evidence[160];
	uint32_t checked;  /* enum xbd_checked */
	uint32_t proven;   /* the host has run at this level for a minute */
	uint32_t trying;   /* it runs at this level, and may crash */
	char refusal[160]; /* of native XDP, by the driver; "" = none */
	bool must_strip;   /* the driver has refused to keep VLAN tags */

	char boot[40]; /* the rest holds for this boot ... */
	uint32_t attaches;
	uint64_t attaches_ns; /* since then */
	unsigned index;	      /* ... and these two for this interface */
	bool is_held;	      /* it is not changed again unless a command requests that */
	bool was_stripping;   /* it stripped VLAN tags before */
};
#define NIC_RECORD_NEW ((struct nic_record){.proven = NET_LEVEL_UDP, .trying = NET_LEVEL_UDP})

/* Forgets what no longer holds, and judges a level that the last boot was trying. */
void nic_record_update(struct nic_record *r, const struct nic_identity *now, const char *boot,
		       unsigned index);
struct trial_result;
/* Takes the results of `xbd host check`. A test that was cut short changes nothing. */
void nic_record_judge(struct nic_record *r, const struct trial_result *zerocopy,
		      const struct trial_result *copy);
/* The best level that a node with default settings may use. */
enum net_level nic_record_level(const struct nic_record *r);
/* Notes that `level` is about to be used. */
void nic_record_try(struct nic_record *r, enum net_level level);
/* Notes a change that may reset the port. False = make none: it is held, or keeps returning. */
bool nic_record_change(struct nic_record *r, bool is_requested, uint64_t now_ns);

/* The verdict, to and from the map that the daemons read. True = *r has changed. */
void nic_record_publish(const struct nic_record *r, struct xbd_port *state);
bool nic_record_collect(struct nic_record *r, const struct xbd_port *state);

/* The record of a port, updated. One that is missing is new; one that is unreadable is also held.
 */
void nic_file_load(const char *dir, const struct link_info *link, struct nic_record *out);
/* Durable. 0 or negative errno. */
int nic_file_save(const char *dir, const struct link_info *link, const struct nic_record *r);

#endif
