/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Runs core/path_choice.h on the sockets and peers of an exporting host. A node keeps one handle,
 * whose key is always the address in use. Its other addresses have handles of their own: aliases.
 */
#ifndef XBD_NET_PATH_SWITCH_H
#define XBD_NET_PATH_SWITCH_H

#include "sys/net/private.h"

struct peer_paths {
	struct path_choice choice;
	uint32_t peer;
	uint32_t handle[XBD_ADDRESSES_MAX]; /* that has the key of each address */
	struct xbd_uuid store;		    /* zero = not known */
};

void path_switch_open(struct net *n, const struct net_config *cfg);
void path_switch_close(struct net *n);
/* Without memory the peer keeps its first path. */
void path_switch_add(struct net *n, uint32_t peer);
void path_switch_remove(struct net *n, uint32_t peer);

/* Other writes are not counted: TC may drop their ACKs. */
static inline void path_switch_note_sent(struct net *n, uint32_t peer, const struct xbd_send *s)
{
	if ((s->type != XBD_T_WRITE || s->flags & XBD_F_RETRY) && peer < n->peers.count &&
	    n->peers.peer[peer].paths)
		path_note_request(&n->peers.peer[peer].paths->choice, loop_now(n->l));
}

/* `ver` of probes, which nodes return. */
#define PROBE_VER 0x68746170u

bool path_switch_take_unusual(struct net *n, struct xbd_msg *m, uint8_t socket);

/* These arrive even if the node cannot hear this host: writes may be relayed. */
static inline bool path_switch_is_reply(uint8_t type)
{
	return type != XBD_T_ACK && type != XBD_T_WANTED;
}

/* Gives m->from the node's handle. True = the message ends here. */
static inline bool path_switch_take_message(struct net *n, struct xbd_msg *m, uint8_t socket)
{
	const struct peer *p = &n->peers.peer[m->from];

	if (!p->paths || m->h.ver == PROBE_VER) /* an alias has no paths */
		return path_switch_take_unusual(n, m, socket);
	if (path_switch_is_reply(m->h.type))
		path_note_reply(&p->paths->choice, (struct path){socket, p->address});
	return p->paths->choice.address[p->address].is_foreign;
}

/* The node's handle for that of any of its addresses. */
uint32_t path_switch_find_node(const struct net *n, uint32_t handle);

#endif
