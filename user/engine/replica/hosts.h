/* SPDX-License-Identifier: BSD-2-Clause */
/* The hosts that use a store, and those that are shutting down. Kept in memory only. */
#ifndef XBD_REPLICA_HOSTS_H
#define XBD_REPLICA_HOSTS_H

#include "engine/core/host_state.h"

#define REPLICA_HOSTS_MAX 256u

struct replica;

struct replica_host {
	uint8_t address[16], address_len;
	char name[HOST_NOTICE_NAME + 1]; /* as the host sent it; "" for HOST_USES_NODE */
	enum host_state state;
	uint64_t heard_at;
};

/* The last notice of each host, and one entry for each address that uses the store. */
struct replica_hosts {
	struct replica_host at[REPLICA_HOSTS_MAX];
	unsigned n;
};

/* The list is empty if the store holds no shard, as no host needs it then. */
void replica_list_hosts(const struct replica *r, uint64_t now_ns, struct replica_hosts *out);

#endif
