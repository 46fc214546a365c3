/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * How a daemon gets the XDP program of a port from the owner, `xbd host serve`. The owner replies
 * at once with what it has; a request for another port makes it attach there.
 *
 * Owner and daemon may be of different versions, so the messages must stay as they are.
 */
#ifndef XBD_NET_PORT_OWNER_H
#define XBD_NET_PORT_OWNER_H

#include "sys/net/af_xdp/xdp_prog.h"
#include "sys/net/attach/fd_offer.h"

#define XDP_NO_OWNER   (-ESRCH)
#define XDP_UNANSWERED (-ETIMEDOUT)

/* As xdp_prog_attach(), or one of the results above. */
int port_owner_request(struct xdp_prog **out, const struct xdp_wish *wish, struct reason *why);
bool port_owner_runs(void);

/* For the owner, on the thread of its service. Only iface.index is set in *wish. */
struct fd_offer *port_owner_open(fd_serve_fn *serve, void *ctx);
bool port_owner_receive(int connection, struct xdp_wish *wish);
/* x: NULL unless err is 0. */
void port_owner_reply(int connection, int err, const struct reason *why, const struct xdp_prog *x);

#endif
