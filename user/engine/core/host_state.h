/* SPDX-License-Identifier: BSD-2-Clause */
/* What a node knows of a host. See "Shutdown notices" in proto/wire.md. */
#ifndef XBD_CORE_HOST_STATE_H
#define XBD_CORE_HOST_STATE_H

#include <string.h>

#include "base/assert.h"
#include "engine/core/codec.h"

#define HOST_NOTICE_NAME 24u /* bytes of a host's name in a notice */

/* Except for the first, the values are `block` of an INFO. */
enum host_state {
	HOST_USES_NODE = 0,    /* it owns a shard, or has read a snapshot */
	HOST_STOPPING = 3,     /* it shuts down, and has no export; libxbd may be in use */
	HOST_STOPPING_CLIENTS, /* it shuts down, and the clients of its exports may still run */
	HOST_RELEASED,	       /* it shuts down, and its clients have ended */
};

static inline bool host_is_notice(uint32_t state)
{
	return state >= HOST_STOPPING && state <= HOST_RELEASED;
}

/* An INFO has no body, so the name is in the header, where the tag also covers it. */
static inline struct xbd_send host_encode_notice(enum host_state state, const char *name)
{
	uint64_t words[HOST_NOTICE_NAME / 8] = {0};

	XBD_ASSERT(host_is_notice(state));
	memcpy(words, name, strnlen(name, sizeof(words)));
	return (struct xbd_send){.type = XBD_T_INFO,
				 .sender = XBD_SLOT_NONE,
				 .block = state,
				 .ver = words[0],
				 .ver2 = words[1],
				 .commit = words[2]};
}

static inline void host_decode_name(const struct xbd_hdr *h, char name[HOST_NOTICE_NAME + 1])
{
	const uint64_t words[HOST_NOTICE_NAME / 8] = {h->ver, h->ver2, h->commit};

	memcpy(name, words, sizeof(words));
	name[HOST_NOTICE_NAME] = 0;
}

#endif
