/* SPDX-License-Identifier: BSD-2-Clause */
/* Questions to nodes with the keys of this machine, and what it means if these do not fit. */
#ifndef XBD_CLUSTER_ASK_H
#define XBD_CLUSTER_ASK_H

#include "cluster/cluster.h"
#include "cluster/wire_call.h"

/*
 * wire_call_run() with the keys that the configuration names. Nodes that do not answer are asked
 * whether their keys are others: -EKEYREJECTED. Those that have the same ones stay with -ETIMEDOUT,
 * and ask_late as the reason. A reason lives until the next call of ask_run.
 */
void ask_run(struct cluster *cl, struct wire_call *calls, unsigned n, unsigned timeout_ms);

/* The same in under half a second. Nodes that have just failed to respond are not asked again. */
void ask_quickly(struct cluster *cl, struct wire_call *calls, unsigned n);

/* Why a node with our keys is silent. */
extern const char ask_late[];
/*
 * For each address: does a node answer there that has none of our keys? The reason then; ask_late
 * if it has them; NULL if nobody answers. n <= WIRE_CALLS_MAX.
 */
void ask_compare_keys(const struct xbd_keyring *ours, const struct sockaddr_storage *addr,
		      const char **why, unsigned n);

#endif
