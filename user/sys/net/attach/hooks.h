/* SPDX-License-Identifier: BSD-2-Clause */
/* One program of an export on each interface that leads to a node, for each port in use. */
#ifndef XBD_NET_HOOKS_H
#define XBD_NET_HOOKS_H

#include "sys/net/attach/attach.h"

struct hooks {
	enum exports_hook hook;
	int prog;
	unsigned n;
	struct {
		unsigned ifindex;
		struct attachment a;
	} at[IFACES_MAX];
};

/*
 * Makes them match cfg; if that has no interface, they stay. A program that somebody has detached
 * is not attached again to the same interface. 0, or the last error with its `why`.
 */
int hooks_follow(struct hooks *h, const struct offload_config *cfg, struct reason *why);
/* The same for the loopback interface, if a node is on this host and cfg lacks that. Best effort.
 */
void hooks_follow_loopback(struct hooks *h, const struct offload_config *cfg);
void hooks_close(struct hooks *h);
bool hooks_are_active(const struct hooks *h);
/* False if no tcx program runs before this one; else `text` names the first, and its interface. */
bool hooks_find_ahead(const struct hooks *h, char *text, size_t size);

#endif
